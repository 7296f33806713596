/**
 * Lets a follower that is restarted during an outage keep saving cuts to its spool, a local
 * directory, until the target answers.
 */

import { reasonOf, waitFor } from "@titan/platform";
import { checkEncryption } from "../create/encryption-guard.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { BackupError, hasCode, isStorageOutage, permanent } from "../model/errors.js";
import type { FollowOptions } from "../model/feed-options.js";
import { memoryStorage } from "../storage/memory-storage.js";
import type { Timing } from "./backup-follower.js";
import { CutWriter } from "./cut-writer.js";
import type { FeedStore } from "./feed-store.js";
import { Spool, type SpoolDeps } from "./spool.js";

const ROUND_MS = 1_000;

/**
 * Calls `open`. If the spool has cuts, it retries during an outage and spools new cuts meanwhile.
 * @param deps its `target` is the local copy of the feed's header
 */
export async function openWhileSpooling(
  calls: ClusterCalls,
  deps: SpoolDeps,
  options: FollowOptions & Timing,
  open: () => Promise<FeedStore>,
): Promise<FeedStore> {
  const { clock, signal, warn } = deps;
  const { intervalMs, retryForMs } = options;
  const noAnswerError = () => new BackupError("BACKUP_IO", "the target does not answer");
  // Nothing is uploaded from here, since the target may have another feed by now.
  const offline = memoryStorage({ intercept: () => Promise.reject(permanent(noAnswerError())) });
  const target = deps.target.withStorage(offline);
  const cuts = new CutWriter(calls, target, new Spool({ ...deps, target }), warn, intervalMs);
  if (!(await cuts.resumeOffline().catch(() => false))) return open();
  const endMs = clock.monotonicMs() + retryForMs;
  const state: { store?: FeedStore; error: unknown } = { error: noAnswerError() };
  let opening: Promise<unknown> | undefined;
  for (let round = 0; ; round += 1) {
    opening ??= open().then(
      (store) => (state.store = store),
      (error: unknown) => ([state.error, opening] = [error, undefined]),
    );
    await waitFor(
      clock,
      ROUND_MS,
      signal,
      (wake) => void opening?.then(() => state.store && wake()),
    );
    const { store, error } = state;
    if (store !== undefined) return store;
    if (!isStorageOutage(error) || signal.aborted || clock.monotonicMs() >= endMs) throw error;
    if (round === 0) await warn(`cuts are only being spooled; retrying: ${reasonOf(error)}`);
    try {
      await checkEncryption(calls, options);
      await cuts.advance("regular");
    } catch (failure) {
      // Otherwise the next round retries, and the follower reports a gap if one results.
      if (hasCode(failure, "BACKUP_KEY")) throw failure;
    }
  }
}
