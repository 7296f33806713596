/** Decides when a shard's leader must propose an `expire` command, which also logs the current time. */

import type { ShardClock } from "./shard-clock.js";
import type { ShardMachine } from "./shard-machine.js";

/**
 * A shard's clock is further ahead of the cluster's than this only if it had a leader of an older
 * release.
 */
const MAX_AHEAD_MS = 5_000;
const RECORD_TIME_MS = 60_000;

/**
 * Returns the shard time of the next `expire` command, which is normally the next expiry. If the
 * shard's clock is ahead of the cluster's, a restart could not recover it from the cluster's, so the
 * command also runs periodically to log the time.
 */
export function nextMaintenanceMs(
  { earliestDueMs, nowMs }: ShardMachine,
  clock: ShardClock,
): number {
  const isAhead = earliestDueMs !== Infinity && clock.aheadMs > MAX_AHEAD_MS;
  return isAhead ? Math.min(earliestDueMs, nowMs + RECORD_TIME_MS) : earliestDueMs;
}
