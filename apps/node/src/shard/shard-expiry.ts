/** Decides when a shard must log the passing of time. */

import type { ShardClock } from "./shard-clock.js";
import type { ShardMachine } from "./shard-machine.js";

/** Only a leader of an older release puts a shard's clock further ahead of the cluster's. */
const MAX_AHEAD_MS = 5_000;
const RECORD_TIME_MS = 60_000;

/** A clock ahead of the cluster's cannot be restored from it, so it is logged periodically. */
export function nextMaintenanceMs(
  { earliestDueMs, nowMs }: ShardMachine,
  clock: ShardClock,
): number {
  const isAhead = earliestDueMs !== Infinity && clock.aheadMs > MAX_AHEAD_MS;
  return isAhead ? Math.min(earliestDueMs, nowMs + RECORD_TIME_MS) : earliestDueMs;
}
