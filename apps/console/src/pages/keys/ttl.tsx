import type { VNode } from "preact";
import { formatDuration } from "../../model/quantities.js";
import { elapsedSince } from "../../state/browser.js";

/** Counts down from the time of reading, so the browser's clock need not match the cluster's. */
export function Ttl({ ttlMs, readAtMs }: { ttlMs: number | undefined; readAtMs: number }): VNode {
  if (ttlMs === undefined) return <>No expiry</>;
  const leftMs = ttlMs - elapsedSince(readAtMs);
  return <>{leftMs > 0 ? formatDuration(leftMs) : "Expired"}</>;
}
