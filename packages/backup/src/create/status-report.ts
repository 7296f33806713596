/** Tells the cluster about its backups, for metrics and `doctor`. A failed report fails no backup. */

import { waitFor } from "@titan/platform";
import type { ReportBackupRequest } from "@titan/proto";
import type { ClusterCalls } from "../model/cluster-calls.js";
import type { FollowProgress } from "../model/feed-options.js";

const TIMEOUT_MS = 3_000;
const INTERVAL_MS = 30_000;
const LOOK_MS = 2_500;
const MAX_TARGET_LENGTH = 200;

/** @param momentMs when the backup began, by this client's clock */
export async function reportBackup(calls: ClusterCalls, momentMs: number): Promise<void> {
  await send(calls, { backupAgeMs: ageOf(calls, momentMs) });
}

type FeedState = Pick<
  FollowProgress,
  "location" | "lagMs" | "isRestorable" | "gaps" | "lastGapMs"
> & {
  /** The last restorable time, which counts while the saved state is not restorable. */
  readonly protectedMs: number | undefined;
  /** How much older the quorum keyspaces are than the saved state. */
  readonly quorumLagMs: number;
};

/**
 * Reports a follower's state every 30 s, and soon after a gap, until `signal` fires.
 * @param excusedMs how much of the lag is due to a long interval
 */
export async function reportFeed(
  calls: ClusterCalls,
  read: () => FeedState,
  excusedMs: number,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = calls;
  let restorableMs = clock.monotonicMs() - read().lagMs;
  let last = { dueMs: restorableMs, gaps: 0, isRestorable: false };
  for (;;) {
    await waitFor(clock, LOOK_MS, signal);
    if (signal.aborted) return;
    const nowMs = clock.monotonicMs();
    const { location, lagMs, isRestorable, gaps, lastGapMs, protectedMs, quorumLagMs } = read();
    // Deltas that no base leads to protect nothing yet.
    if (isRestorable) restorableMs = nowMs - lagMs - quorumLagMs;
    else if (protectedMs !== undefined) restorableMs = nowMs - ageOf(calls, protectedMs);
    if (nowMs < last.dueMs && gaps === last.gaps && isRestorable === last.isRestorable) continue;
    const feed = {
      target: location.slice(-MAX_TARGET_LENGTH),
      lagMs: Math.max(0, Math.round(nowMs - restorableMs - excusedMs)),
      gaps,
      ...(!isRestorable && { needsBase: true }),
      lastGapAgeMs: lastGapMs === undefined ? undefined : ageOf(calls, lastGapMs),
    };
    if (await send(calls, { feed }, signal))
      last = { dueMs: nowMs + INTERVAL_MS, gaps, isRestorable };
  }
}

function ageOf(calls: ClusterCalls, atMs: number): number {
  return Math.max(0, Math.round(calls.wallMs() - atMs));
}

function send(
  calls: ClusterCalls,
  request: ReportBackupRequest,
  signal = calls.options.signal,
): Promise<boolean> {
  return calls.read("reportBackup", request, { timeoutMs: TIMEOUT_MS, signal }).then(
    () => true,
    () => false,
  );
}
