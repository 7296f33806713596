/** Decides when a shard must log the passing of time, and delays reads until it has. */

import { checkLimits, type RequestScope } from "../model/request-scope.js";
import type { ShardClock } from "./shard-clock.js";
import type { ShardMachine } from "./shard-machine.js";

/** Only a leader of an older release puts a shard's clock further ahead of the cluster's. */
const MAX_AHEAD_MS = 5_000;
const RECORD_TIME_MS = 60_000;
/** An expiry that is overdue by more than this is waiting for a leader. */
const OVERDUE_MS = 200;
/** Bounds a read's wait for an expiry, since an older leader may use a different time. */
const MAX_WAIT_MS = 2_000;

/** A clock ahead of the cluster's cannot be restored from it, so it is logged periodically. */
export function nextUpkeepMs({ earliestDueMs, nowMs }: ShardMachine, clock: ShardClock): number {
  const isAhead = earliestDueMs !== Infinity && clock.aheadMs > MAX_AHEAD_MS;
  return isAhead ? Math.min(earliestDueMs, nowMs + RECORD_TIME_MS) : earliestDueMs;
}

/** Whether a key has expired without the log recording it yet. */
export function isOverdue({ earliestExpiryMs, nowMs }: ShardMachine, clock: ShardClock): boolean {
  if (earliestExpiryMs === Infinity || earliestExpiryMs <= nowMs) return false;
  return earliestExpiryMs + OVERDUE_MS < clock.nowMs();
}

/** Only a leader expires keys. During an election, a read waits rather than return expired ones. */
export async function waitForExpiry(
  machine: ShardMachine,
  clock: ShardClock,
  limits: RequestScope,
): Promise<void> {
  const waitMs = Math.min(limits.timeoutMs / 2, MAX_WAIT_MS);
  await machine.waitUntil(() => !isOverdue(machine, clock), waitMs, limits.signal);
  checkLimits(limits);
}
