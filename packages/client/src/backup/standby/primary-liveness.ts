/** Tells from a continuous backup whether its cluster is still running. */

import type { ClusterCalls } from "../cluster-calls.js";
import { isBackupError, mismatch } from "../errors.js";
import type { Feed } from "../feed/feed.js";
import { DELTAS, deltaName, IDLE_FILE } from "../feed/names.js";
import { type BackupStorage, readObject } from "../storage/storage.js";
import { pause } from "./follow-restore.js";

/** A follower may still be storing its last cut, so what it writes at first does not count. */
const SETTLE_MS = 500;
const QUIET = { intervals: 2.5, minMs: 2_500, maxMs: 15_000 };
const POLL_MS = 250;
const ADVICE = "stop the primary and its follower first, or use --force";

/**
 * Watches the backup, since the clocks of two sites may differ. Only a follower's interval that is too
 * long to wait for is judged by the clock.
 * @throws BackupError `BACKUP_MISMATCH` if the primary may be running
 */
export async function checkStopped(
  calls: ClusterCalls,
  feed: Feed,
  storage: BackupStorage,
): Promise<void> {
  const plan = await feed.plan("latest").catch((error: unknown) => {
    if (!isBackupError(error) || error.code !== "BACKUP_MISMATCH") throw error;
  });
  const quietMs = Math.max(QUIET.minMs, QUIET.intervals * (plan?.cut.intervalMs ?? 0));
  const isWatchable = quietMs <= QUIET.maxMs;
  if (plan !== undefined && !isWatchable && calls.wallMs() < plan.throughMs + quietMs) {
    const time = new Date(plan.throughMs).toISOString();
    throw mismatch(
      `the primary was running at ${time}, and its next cut is not overdue: ${ADVICE}`,
    );
  }
  let after = plan === undefined ? undefined : deltaName(plan.cut.sequence);
  const look = async (): Promise<string> => {
    for await (const { name } of storage.list({ prefix: DELTAS, after })) after = name;
    const idle = await readObject(storage, IDLE_FILE);
    return `${after} ${idle && Buffer.from(idle).toString("hex")}`;
  };
  await pause(calls, SETTLE_MS);
  const before = await look();
  for (let leftMs = isWatchable ? quietMs : QUIET.minMs; leftMs > 0; leftMs -= POLL_MS) {
    await pause(calls, POLL_MS);
    if ((await look()) === before) continue;
    throw mismatch(
      `the backup is still growing, so the primary is running, and both clusters would accept writes: ${ADVICE}`,
    );
  }
}
