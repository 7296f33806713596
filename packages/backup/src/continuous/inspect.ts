/** Lists and verifies a continuous backup. */

import { BASES } from "../format/feed-names.js";
import { quorumThroughMs } from "../format/quorum-state.js";
import { inspectBackup } from "../format/verify.js";
import { BackupError, corrupt } from "../model/errors.js";
import type { FeedSummary, VerifiedFeed } from "../model/feed-options.js";
import type { VerifyOptions } from "../model/options.js";
import type { BackupStorage } from "../model/storage.js";
import { saveFindings, toDamage } from "./damage.js";
import { Feed, openStore } from "./feed.js";
import { type FeedStore, unlessDamaged } from "./feed-store.js";
import type { Planner } from "./planner.js";
import { isoOf } from "./timeline.js";
import type { FeedBase } from "./types.js";

const ATTEMPTS = 3;

/**
 * Says which moments of a continuous backup can be restored. It finds missing files, and knows the
 * damage that {@link verifyFeed} or the follower has found.
 * @throws BackupError
 */
export async function inspectFeed(
  location: string | BackupStorage,
  options: VerifyOptions = {},
): Promise<FeedSummary> {
  const store = await openStore(location, options, "inspectFeed()");
  const read = async () => summarize(store, await new Feed(store, options).planner());
  return (await retryIfPruned(store, read)).summary;
}

/**
 * Checks every byte of a continuous backup that a restore could need. A backup follower may be
 * running. Damage is recorded in the backup, so that listings and the backup follower take it into
 * account.
 * @throws BackupError
 */
export async function verifyFeed(
  location: string | BackupStorage,
  options: VerifyOptions = {},
): Promise<VerifiedFeed> {
  const store = await openStore(location, options, "verifyFeed()");
  const read = () => readAll(store, options);
  const { planner, deltas, summary, cause } = await retryIfPruned(store, read);
  const isSaved = await saveFindings(store, planner.findings);
  if (cause === undefined) {
    return { ...summary, deltas, manifest: (await planner.plan("latest")).base.manifest };
  }
  const left = summary.intervals.map(({ from, to }) => `${from} to ${to}`).join(", ");
  const unsaved = isSaved ? "" : ". The backup is not writable, so its list may show more";
  const message = `${cause.message}. What can be restored: ${left || "nothing"}${unsaved}`;
  throw new BackupError(cause.code, message, { cause });
}

/** Repeats `read` if it found damage while retention removed a base, since that looks the same. */
async function retryIfPruned<Result extends { cause: unknown }>(
  store: FeedStore,
  read: () => Promise<Result>,
): Promise<Result> {
  for (let attempt = 1; attempt < ATTEMPTS; attempt += 1) {
    const before = await store.entries();
    const reading = read();
    if (await reading.then(({ cause }) => !cause).catch(() => false)) return reading;
    const kept = new Set((await store.entries()).map(({ name }) => name));
    if (before.every(({ name }) => kept.has(name))) return reading;
  }
  return read();
}

async function readAll(store: FeedStore, options: VerifyOptions) {
  const planner = await new Feed(store, options).planner(new Map());
  for (const entry of planner.entries) {
    const base = await unlessDamaged(planner.base(entry));
    if (base === undefined) continue;
    await verifyBase(store, base, options).catch((error: unknown) => {
      planner.findings.set(base.name, toDamage(error));
    });
    // This loop misses a parent whose index entry is lost, so it is verified with its child.
    if (planner.isOrphan(base)) await (await planner.readBase(base))?.close();
  }
  const deltas = await planner.readSpans(options);
  return { planner, deltas, ...(await summarize(store, planner)) };
}

/** @returns the summary, and as `cause` the first damage that is known */
async function summarize(store: FeedStore, planner: Planner) {
  const { id, clusterId, selection } = store.identity;
  const bases = planner.entries.map(({ name, isFull, readyMs }) => ({
    path: BASES + name,
    kind: isFull ? ("full" as const) : ("incremental" as const),
    time: isoOf(readyMs),
  }));
  const { intervals, pauses, damage } = await planner.survey();
  const last = intervals.at(-1);
  const plan = last && (await unlessDamaged(planner.plan(Date.parse(last.to))));
  const hasQuorum = plan?.catalog.keyspaces.some(({ quorum }) => quorum !== undefined);
  const summary: FeedSummary = {
    ...{ id, clusterId, encrypted: store.isEncrypted, selection, intervals, bases },
    ...(pauses.length > 0 && { pauses }),
    ...(damage.length > 0 && { damage: damage.map(({ message }) => message) }),
    ...(plan && hasQuorum && { quorumCopiedAt: isoOf(quorumThroughMs(plan)) }),
  };
  return { summary, cause: damage[0] };
}

async function verifyBase(store: FeedStore, base: FeedBase, options: VerifyOptions): Promise<void> {
  const storage = store.baseStorage(base.name);
  if ((await inspectBackup(storage, options)).manifest.checksum !== base.manifest.checksum) {
    throw corrupt(storage.location, "it was replaced by another backup");
  }
}
