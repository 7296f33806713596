/** Reports backups to the cluster, for metrics and `doctor`. A failure to report is ignored. */

import { reasonOf, waitFor } from "@titan/platform";
import type { GetStatusResponse, ReportBackupRequest } from "@titan/proto";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { hasCode, isBackupError, kindOf } from "../model/errors.js";
import type { FollowProgress } from "../model/feed-options.js";

type FeedReport = NonNullable<ReportBackupRequest["feed"]>;

const TIMEOUT_MS = 3_000;
const INTERVAL_MS = 30_000;
const LOOK_MS = 2_500;
const MAX_TARGET_LENGTH = 200;

/** @param momentMs when the backup began, by this client's clock */
export async function reportBackup(calls: ClusterCalls, momentMs: number): Promise<void> {
  await send(calls, { backupAgeMs: ageOf(calls, momentMs) });
}

export type FeedState = Pick<
  FollowProgress,
  "id" | "location" | "lagMs" | "isRestorable" | "gaps" | "lastGapMs"
> & {
  /** The last restorable time. It is used while the latest saved state is not restorable. */
  readonly protectedMs: number | undefined;
  /** How much older the quorum keyspaces are than the saved state. */
  readonly quorumLagMs: number;
  /**
   * Why nothing restorable is being saved, or else a warning that an earlier copy of the cluster is
   * running.
   */
  readonly problem: string | undefined;
};

/**
 * Reports a follower's state every 30 s, and soon after a gap or a new problem, until `signal` fires.
 * @param start `excusedMs` is how much of the lag is due to a long interval
 */
export async function reportFeed(
  calls: ClusterCalls,
  read: () => FeedState,
  start: { readonly excusedMs: number; readonly replacedId: string | undefined },
  signal: AbortSignal,
): Promise<void> {
  const { clock } = calls;
  let restorableMs = clock.monotonicMs() - read().lagMs;
  let last = { dueMs: restorableMs, news: "" };
  let { replacedId } = start;
  for (;;) {
    await waitFor(clock, LOOK_MS, signal);
    if (signal.aborted) return;
    const nowMs = clock.monotonicMs();
    const state = read();
    const { id, lagMs, isRestorable, gaps, protectedMs, quorumLagMs, problem } = state;
    // Deltas count as protection only once there is a base to apply them to.
    if (isRestorable) restorableMs = nowMs - lagMs - quorumLagMs;
    else if (protectedMs !== undefined) restorableMs = nowMs - ageOf(calls, protectedMs);
    const news = `${gaps} ${isRestorable} ${problem}`;
    if (nowMs < last.dueMs && news === last.news) continue;
    const feed = {
      ...statusOf(calls, state),
      lagMs: Math.max(0, Math.round(nowMs - restorableMs - start.excusedMs)),
      ...(!isRestorable && { needsBase: true }),
      id,
      problem,
      replacedId,
    };
    if (!(await send(calls, { feed }, signal))) continue;
    last = { dueMs: nowMs + INTERVAL_MS, news };
    // This is reported once. The cluster keeps it until an operator removes it.
    replacedId = undefined;
  }
}

type Saved = Pick<FeedState, "location" | "lagMs" | "gaps" | "lastGapMs">;

/** Says why a follower is exiting. */
export async function reportFailure(
  calls: ClusterCalls,
  saved: Saved,
  error: unknown,
): Promise<void> {
  await send(calls, {
    feed: { ...statusOf(calls, saved), problem: reasonOf(error), failed: true },
  });
}

/**
 * Reports why a follower is exiting before its first cut. It reports nothing for a target that was
 * never used, which may be a typo.
 * @param hasRun whether this machine has used the target before, which a rebuilt cluster would not
 *   know
 */
export async function reportFailedStart(
  calls: ClusterCalls,
  location: string,
  hasRun: boolean,
  error: unknown,
): Promise<void> {
  if (!isBackupError(error)) return;
  const status = await calls.read("getStatus", {}, { timeoutMs: TIMEOUT_MS }).catch(() => {});
  const before = status ? reportedFeed(status, location) : undefined;
  if (status === undefined || (before === undefined && !hasRun)) return;
  // Another follower may be running, and its report must stay.
  if (before !== undefined && !before.silent && !before.failed) return;
  if (hasCode(error, "BACKUP_NOT_EMPTY") && !before?.silent) return;
  // The cluster raises the lag only while no report arrives. A follower that keeps restarting must
  // not prevent that by repeating its report.
  const isKnown =
    before?.failed && kindOf(reasonOf(error)).startsWith(kindOf(before.problem ?? ""));
  if (isKnown && !before.silent) return;
  const { lagMs = 0, gaps = 0, lastGapAgeMs } = before ?? {};
  const lastGapMs = lastGapAgeMs === undefined ? undefined : calls.wallMs() - lastGapAgeMs;
  await reportFailure(calls, { location, lagMs, gaps, lastGapMs }, error);
}

/** What the cluster remembers of the continuous backup at `location`. */
export function reportedFeed({ cluster }: GetStatusResponse, location: string) {
  const target = location.slice(-MAX_TARGET_LENGTH);
  return cluster?.backups?.continuous.find((feed) => feed.target === target);
}

function statusOf(calls: ClusterCalls, { location, lagMs, gaps, lastGapMs }: Saved): FeedReport {
  const lastGapAgeMs = lastGapMs === undefined ? undefined : ageOf(calls, lastGapMs);
  return { target: location.slice(-MAX_TARGET_LENGTH), lagMs, gaps, lastGapAgeMs };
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
