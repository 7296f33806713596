/** Addresses of the form `HOST:PORT`. */

const WILDCARD_HOSTS: ReadonlySet<string> = new Set(["0.0.0.0", "[::]", "[::0]"]);

/** Splits an address into host and port. An IPv6 host keeps its brackets. */
export function splitAddress(address: string): { readonly host: string; readonly port: number } {
  const at = address.lastIndexOf(":");
  return { host: address.slice(0, at), port: Number(address.slice(at + 1)) };
}

/** The host of `HOST:PORT`, without the brackets of IPv6. */
export function hostOf(address: string): string {
  return splitAddress(address).host.replace(/^\[|\]$/g, "");
}

export function isLoopback(address: string): boolean {
  return /^(127(\.\d+){1,3}|localhost|\[::1\])$/i.test(splitAddress(address).host);
}

export function isWildcard(address: string): boolean {
  return WILDCARD_HOSTS.has(splitAddress(address).host);
}

/** The same host with the adjacent port. Port 0 stays 0. */
export function nextPort(address: string): string {
  const { host, port } = splitAddress(address);
  if (port === 0) return `${host}:0`;
  return `${host}:${port === 65_535 ? port - 1 : port + 1}`;
}

/** Whether two listeners would compete for the same connections. */
export function overlap(first: string, second: string): boolean {
  const [one, other] = [splitAddress(first), splitAddress(second)];
  if (one.port === 0 || one.port !== other.port) return false;
  const isSameFamily = first.startsWith("[") === second.startsWith("[");
  return one.host === other.host || (isSameFamily && (isWildcard(first) || isWildcard(second)));
}
