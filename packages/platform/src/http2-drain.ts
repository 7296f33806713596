import type { Http2Session } from "node:http2";

/**
 * After a GOAWAY, Node cancels every ping of the session. grpc-js takes that for a dead peer, so its
 * next keepalive would drop the calls that the GOAWAY allows to finish. This keeps pings working
 * while the session drains, so a peer that really is gone is still detected. Idempotent.
 */
export function allowPingsWhileDraining(session: Http2Session | undefined): void {
  if (session === undefined || Object.hasOwn(session, "ping")) return;
  session.ping = session.ping.bind(Object.create(session, { closed: { value: false } }));
}
