/** The share of a client's timeout that is reserved for the response to travel back. */
const RETURN_SHARE = 0.1;
const MAX_RETURN_MS = 100;

/** Returns the server's timeout: the client's remaining time minus a reserve, and at most `maxMs`. */
export function timeoutWithin(leftMs: number | undefined, maxMs: number): number {
  if (leftMs === undefined) return maxMs;
  return Math.max(0, Math.min(maxMs, leftMs - Math.min(leftMs * RETURN_SHARE, MAX_RETURN_MS)));
}
