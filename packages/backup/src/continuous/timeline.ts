/** Finds the moments that a feed can restore. It reads a few records for each run, not all. */

import type { BaseEntry } from "../format/feed-names.js";
import { BackupError, mismatch } from "../model/errors.js";
import type { FeedInterval } from "../model/feed-options.js";
import { type CutRecord, type FeedStore, isDamage } from "./feed-store.js";
import type { FeedCut, FeedPlan } from "./types.js";

/** A run of cuts without a gap, from its first base on. */
interface Span {
  readonly bases: readonly BaseEntry[];
  readonly fromMs: number;
  readonly toMs: number;
  /** Undefined if the cut of its newest base is unreadable. */
  readonly last: CutRecord | undefined;
  /** Whether the cut after `last` is missing or damaged. */
  readonly isBroken: boolean;
}

export function isoOf(timeMs: number): string {
  return new Date(timeMs).toISOString();
}

export async function intervalsOf(store: FeedStore): Promise<FeedInterval[]> {
  return (await spansOf(store)).map(({ fromMs, toMs }) => ({
    from: isoOf(fromMs),
    to: isoOf(toMs),
  }));
}

/** The last restorable time, or else that of the first cut; undefined for a new feed. */
export async function protectedThrough(store: FeedStore): Promise<number | undefined> {
  return (await spansOf(store)).at(-1)?.toMs ?? (await store.readableCut(1))?.cut.timeMs;
}

export async function planFor(store: FeedStore, at: number | "latest"): Promise<FeedPlan> {
  const spans = await spansOf(store);
  const span = spans.findLast(
    ({ fromMs, toMs }) => at === "latest" || (fromMs <= at && at <= toMs),
  );
  const atMs = at === "latest" ? Infinity : at;
  const entry = span?.bases.findLast(({ readyMs }) => readyMs <= atMs);
  if (span === undefined || entry === undefined) throw await notCovered(store, spans, atMs);
  const first = await store.cutRecord(entry.ready);
  // The search stays below the next base, so damage after that cannot mislead it.
  const end = span.bases.find(({ readyMs }) => readyMs > atMs)?.ready ?? span.last?.cut.sequence;
  const record = await store.lastWhere(first, end ?? entry.ready, ({ timeMs }) => timeMs <= atMs);
  const { cut } = record;
  const isLast = cut.sequence === span.last?.cut.sequence;
  let throughMs = isLast ? span.toMs : cut.timeMs;
  // If the next cut is unreadable, it may be the one that was asked for.
  if (atMs > throughMs && (!isLast || span.isBroken)) {
    const { previous } = await cutAfter(store, cut);
    throughMs = previous?.throughMs ?? throughMs;
  }
  const [catalog, base] = [await store.catalogOf(record), await store.base(entry)];
  return { cut, throughMs, asOfMs: record.asOfMs, catalog, base };
}

/** Adds the last time that works to an error about damage. */
export function withLastMoment(cause: unknown, goodMs: number): unknown {
  if (!isDamage(cause)) return cause;
  const message = `${cause.message}. The last moment before the damage is ${isoOf(goodMs)}`;
  return new BackupError(cause.code, message, { cause });
}

/** @throws BackupError if the cut after `cut` is missing or damaged */
export function cutAfter(store: FeedStore, cut: FeedCut): Promise<CutRecord> {
  return store.cutRecord(cut.sequence + 1).catch((error: unknown) => {
    throw withLastMoment(error, cut.timeMs);
  });
}

async function spansOf(store: FeedStore): Promise<Span[]> {
  const runs = new Map<number, BaseEntry[]>();
  for (const entry of await store.entries()) {
    if (entry.run === 0) continue;
    const bases = runs.get(entry.run) ?? [];
    bases.push(entry);
    runs.set(entry.run, bases);
  }
  const head = await store.head();
  const starts = [...runs.keys()];
  const spans: Span[] = [];
  for (const [at, bases] of [...runs.values()].entries()) {
    spans.push(await spanOf(store, bases, (starts[at + 1] ?? head + 1) - 1, head));
  }
  return spans;
}

/** @param limit the run ends at this cut or earlier */
async function spanOf(
  store: FeedStore,
  bases: readonly BaseEntry[],
  limit: number,
  head: number,
): Promise<Span> {
  const fromMs = (bases[0] as BaseEntry).readyMs;
  const { ready, readyMs, run } = bases.at(-1) as BaseEntry;
  const first = await store.readableCut(ready);
  if (first === undefined) return { bases, fromMs, toMs: readyMs, last: undefined, isBroken: true };
  const last = await store.lastWhere(first, limit, (cut) => cut.run === run);
  if (last.cut.sequence >= head) {
    return { bases, fromMs, toMs: await store.idleThrough(last), last, isBroken: false };
  }
  const next = await store.readableCut(last.cut.sequence + 1);
  const toMs = next?.previous?.throughMs ?? last.cut.timeMs;
  return { bases, fromMs, toMs, last, isBroken: next === undefined };
}

async function notCovered(store: FeedStore, spans: readonly Span[], atMs: number): Promise<Error> {
  const { location } = store.storage;
  if (spans.length === 0) {
    const message = `${location} has no moment to restore yet: its first full backup is unfinished`;
    return new BackupError("BACKUP_INCOMPLETE", message);
  }
  const before = spans.findLast(({ toMs }) => toMs < atMs);
  const after = spans.find(({ fromMs }) => fromMs > atMs);
  if (before?.isBroken === true && before.last !== undefined) {
    await cutAfter(store, before.last.cut);
  }
  const [from, to] = [before && isoOf(before.toMs), after && isoOf(after.fromMs)];
  const time = isoOf(atMs);
  if (to === undefined) {
    return mismatch(
      `${time} is after the end of ${location}: the latest time that works is ${from}`,
    );
  }
  if (from === undefined) {
    return mismatch(
      `${time} is before the start of ${location}: the earliest time that works is ${to}`,
    );
  }
  return mismatch(
    `${time} is in a gap of ${location}: the nearest times that work are ${from} and ${to}`,
  );
}
