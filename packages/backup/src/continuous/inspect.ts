/** Lists and verifies a continuous backup. */

import { BASES, type BaseEntry } from "../format/feed-names.js";
import { inspectBackup } from "../format/verify.js";
import { BackupError, corrupt } from "../model/errors.js";
import type { FeedSummary, VerifiedFeed } from "../model/feed-options.js";
import type { VerifyOptions } from "../model/options.js";
import type { BackupStorage } from "../model/storage.js";
import { Feed, openStore } from "./feed.js";
import type { FeedStore } from "./feed-store.js";
import { cutAfter, intervalsOf, isoOf } from "./timeline.js";
import type { FeedBase } from "./types.js";

/**
 * Says which moments of a continuous backup can be restored. It reads little, and so does not find
 * all damage.
 * @throws BackupError
 */
export async function inspectFeed(
  location: string | BackupStorage,
  options: VerifyOptions = {},
): Promise<FeedSummary> {
  const store = await openStore(location, options, "inspectFeed()");
  return summarize(store, await store.entries());
}

/**
 * Checks every byte of a continuous backup that a restore could need. A follower may be running.
 * @throws BackupError
 */
export async function verifyFeed(
  location: string | BackupStorage,
  options: VerifyOptions = {},
): Promise<VerifiedFeed> {
  const store = await openStore(location, options, "verifyFeed()");
  const feed = new Feed(store, options);
  const bases = await feed.bases();
  const summary = await summarize(store, bases);
  const { manifest } = (await feed.plan("latest")).base;
  const head = await store.head();
  let deltas = 0;
  for (const [at, base] of bases.entries()) {
    if (base.run !== 0 && base.run !== bases.slice(0, at).findLast(({ run }) => run !== 0)?.run) {
      deltas += await verifyRun(store, feed, base, head, options);
    }
    await verifyBase(store, base, bases, options);
  }
  return { ...summary, deltas, manifest };
}

async function summarize(store: FeedStore, entries: readonly BaseEntry[]): Promise<FeedSummary> {
  const { id, clusterId, selection } = store.identity;
  const bases = entries.map(({ name, isFull, readyMs }) => ({
    path: BASES + name,
    kind: isFull ? ("full" as const) : ("incremental" as const),
    time: isoOf(readyMs),
  }));
  const intervals = await intervalsOf(store);
  return { id, clusterId, encrypted: store.isEncrypted, selection, intervals, bases };
}

/** @param first the first base of a run. @returns the number of deltas */
async function verifyRun(
  store: FeedStore,
  feed: Feed,
  first: FeedBase,
  head: number,
  { onProgress }: VerifyOptions,
): Promise<number> {
  const start = await store.cutRecord(first.from);
  await store.catalogOf(start);
  const { cut: end } = await store.lastWhere(start, head, ({ run }) => run === first.run);
  const done = { keys: 0, bytes: 0 };
  for await (const { cut } of feed.checkedDeltas(first, end.sequence)) {
    done.keys += cut.changes;
    done.bytes += cut.bytes;
    const fraction = (cut.sequence - first.from) / (end.sequence - first.from);
    await onProgress?.({ phase: "verify", ...done, fraction });
  }
  // The search also ends before a cut that is unreadable.
  if (end.sequence < head) await cutAfter(store, end);
  return end.sequence - first.from;
}

async function verifyBase(
  store: FeedStore,
  { name, parent, manifest }: FeedBase,
  all: readonly FeedBase[],
  options: VerifyOptions,
): Promise<void> {
  const storage = store.baseStorage(name);
  if ((await inspectBackup(storage, options)).manifest.checksum !== manifest.checksum) {
    throw corrupt(storage.location, "it was replaced by another backup");
  }
  if (parent === undefined || all.some((one) => one.manifest.id === manifest.baseId)) return;
  const message = `${storage.location} builds on ${BASES}${parent}, which is missing`;
  throw new BackupError("BACKUP_INCOMPLETE", `${message}: use another copy`);
}
