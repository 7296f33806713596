/**
 * Removes the bases and deltas that a feed no longer needs.
 *
 * For example, `keep` is 2, and the full bases A, B and C began at cuts 1, 500 and 900. Retention
 * first verifies B and the latest moment. It then removes the index entries of A and its
 * incremental bases, then their files, and last the deltas before 500.
 *
 * Index entries go first, so that a reader never chooses a base whose files are being removed. If a
 * removal is interrupted, the next one completes it.
 */

import { throwIfAborted } from "@titan/platform";
import {
  type BaseEntry,
  DELTAS,
  entryName,
  parseDeltaName,
  pendingName,
  startOfBase,
} from "../format/feed-names.js";
import { DATA_FILE, MANIFEST_FILE } from "../format/sources.js";
import type { VerifyOptions } from "../model/options.js";
import { listNames } from "../model/storage.js";
import { saveFindings } from "./damage.js";
import { Feed } from "./feed.js";
import { type FeedStore, unlessDamaged } from "./feed-store.js";
import type { FeedBase } from "./types.js";

export interface Retention extends VerifyOptions {
  readonly keep: number | undefined;
  /** A base newer than this time does not replace older ones yet, so that readers can catch up. */
  readonly settledMs: number;
  /** Whether this process is writing that base. */
  readonly isInUse: (name: string) => boolean;
}

const DELETES_AT_ONCE = 16;

export async function prune(store: FeedStore, retention: Retention): Promise<void> {
  const { keep, isInUse, signal } = retention;
  const entries = await dropEntries(store, retention);
  const floor = keep === undefined ? 0 : Math.min(...entries.map(({ from }) => from));
  const isKept = new Set(entries.map(({ name }) => name));
  for (const name of await store.baseNames()) {
    const from = startOfBase(name);
    if (from === undefined || isKept.has(name) || isInUse(name)) continue;
    const isOld = entries.length > 0 && from < floor;
    const isFinished = (await listNames(store.baseStorage(name))).includes(MANIFEST_FILE);
    if (isOld || !isFinished) await removeBase(store, name);
  }
  if (entries.length > 0 && floor > 0) await dropDeltas(store, floor, signal);
}

export async function removeBase(store: FeedStore, name: string): Promise<void> {
  const storage = store.baseStorage(name);
  await storage.delete(MANIFEST_FILE);
  await (await storage.openWriter(DATA_FILE)).discard();
  // This also removes the directory.
  await storage.delete(DATA_FILE);
  await store.storage.delete(pendingName(name));
}

/** @returns the entries that are kept */
async function dropEntries(store: FeedStore, retention: Retention): Promise<readonly BaseEntry[]> {
  const { keep, settledMs, encryptionKey, signal } = retention;
  if (keep === undefined) return store.entries();
  const planner = await new Feed(store, { encryptionKey, signal }).planner();
  const { entries } = planner;
  // A base that is missing or damaged replaces no other.
  const bases: FeedBase[] = [];
  for (const entry of entries) {
    const base = await unlessDamaged(planner.base(entry));
    if (base !== undefined) bases.push(base);
  }
  const settled = bases.findLast(({ run, readyMs }) => run !== 0 && readyMs <= settledMs);
  const fulls = bases.filter(({ isFull }) => isFull);
  const oldest = fulls
    .slice(0, Math.max(0, fulls.length - keep + 1))
    .findLast(({ ready }) => ready <= (settled?.ready ?? 0));
  if (oldest === undefined) return entries;
  const needed = new Set([
    ...entries.filter(({ ready }) => ready >= oldest.ready).map(({ name }) => name),
    ...bases.slice(bases.indexOf(oldest)).map(({ parent }) => parent),
  ]);
  const obsolete = entries.filter(({ name }) => !needed.has(name));
  if (obsolete.length === 0) return entries;
  try {
    await (await planner.readBase(oldest))?.close();
    // This throws if `readBase` has found damage.
    await planner.base(oldest);
    const { plan, chain } = await planner.open("latest");
    await chain.close();
    if (plan.base.ready < oldest.ready || plan.damage.length > 0) return entries;
  } finally {
    await saveFindings(store, planner.findings).catch(() => {});
  }
  // An incremental backup is deleted before the one that it builds on.
  for (const entry of obsolete.reverse()) await store.storage.delete(entryName(entry));
  return entries.filter(({ name }) => needed.has(name));
}

async function dropDeltas({ storage }: FeedStore, floor: number, signal?: AbortSignal) {
  const names: string[] = [];
  const flush = () => Promise.all(names.splice(0).map((name) => storage.delete(name)));
  for await (const { name } of storage.list({ prefix: DELTAS })) {
    throwIfAborted(signal);
    const sequence = parseDeltaName(name)?.sequence;
    if (sequence === undefined) continue;
    if (sequence >= floor) break;
    if (names.push(name) === DELETES_AT_ONCE) await flush();
  }
  await flush();
}
