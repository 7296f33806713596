/**
 * The receive window with which connections and streams begin, on which the memory limits rely.
 * Both HTTP/2 servers state it for streams, because Node's default may change.
 */
export const HTTP2_WINDOW_BYTES = 65_535;
