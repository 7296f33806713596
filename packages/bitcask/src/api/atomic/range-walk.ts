/**
 * Iterates over a key range as it will be once all queued writes are applied, by merging the index with
 * the queued puts. `take` uses this, and so does `deleteRange`, which is also implemented here.
 *
 * A *step* reads and queues its writes synchronously. A *held* key is one that a `take` has temporarily
 * hidden from other takes. A *fence* makes later writes wait for a range deletion in progress.
 */

import {
  AFTER_ALL_KEYS,
  BOUNDS,
  checkDeletedRange,
  prefixEnd,
  type TextSpan,
} from "@titan/kv-common";
import type { OptionNames } from "@titan/platform";
import { toSyncMode, WRITE_OPTIONS } from "../../engine/call-arguments.js";
import { limitWrites } from "../../engine/call-deadline.js";
import { toRange } from "../../engine/read/scan-range.js";
import { deleteInBatches } from "../../engine/write/range-deletion.js";
import type { QueuedRecord } from "../../engine/write/write-backlog.js";
import { RECORD_HEADER_BYTES } from "../../files/format/record-format.js";
import { toBytes } from "../../model/bytes.js";
import type { Key } from "../../model/entries.js";
import type { ScanOptions } from "../../model/options.js";
import type { ExpiryJudge } from "../../model/time/store-time.js";
import { WorkSlices } from "../../model/work-slices.js";
import { Holds } from "./holds.js";
import {
  type Decision,
  deletionOf,
  fromKeyText,
  type LatestState,
  toKeyText,
  type Version,
} from "./latest-state.js";
import { openCursor, warmRange } from "./range-reads.js";
import type { DeleteRangeOptions, TakeOptions } from "./requests.js";

/** Size of a batch of `deleteRange`: about a thousand short keys, a few milliseconds of work. */
const BATCH_BYTES = 32 * 1024;
const DISK_BATCH_BYTES = 8 * 1024;
const MAX_HIDDEN_KEYS = 4000;

export interface BoundedRange extends TextSpan {
  readonly reverse: boolean;
}

/** The range of a call that deletes. @throws TypeError as `checkDeletedRange` does */
export function toBoundedRange(options: TakeOptions, known: object, call: string): BoundedRange {
  checkDeletedRange(options, known, call);
  return toTextRange(options);
}

export function toTextRange(options: ScanOptions): BoundedRange {
  const cursor = toRange(options) ?? { lt: "" };
  const { gt, gte, lt, lte, prefix } = cursor;
  const textOf = (bound: Key): string => toKeyText(toBytes(bound, "bound"));
  let from = prefix === undefined ? "" : textOf(prefix);
  let to = (from && toKeyText(prefixEnd(toBytes(prefix as Key, "prefix")))) || AFTER_ALL_KEYS;
  for (const lower of [gt === undefined ? undefined : `${textOf(gt)}\0`, gte && textOf(gte)]) {
    if (lower !== undefined && lower > from) from = lower;
  }
  for (const upper of [lte === undefined ? undefined : `${textOf(lte)}\0`, lt && textOf(lt)]) {
    if (upper !== undefined && upper < to) to = upper;
  }
  return { from, to, reverse: cursor.reverse === true };
}

/** The versions in a range that are not held, in order, for use within one step. */
export function* freeVersions(
  state: LatestState,
  range: BoundedRange,
  holds: Holds,
  time: ExpiryJudge = state.store.time,
): Generator<Version> {
  state.store.keydir.assertOrdered();
  let version: Version | undefined;
  const keys = holds.current().freeKeys(range, range.reverse, {
    keysIn: (span) => keysIn(state, span, range.reverse, time),
    isAbsent(key) {
      version = state.find(fromKeyText(key), key, time);
      return version === undefined;
    },
  });
  for (const _ of keys) yield version as Version;
}

/** The keys of the index and those of queued puts, each once. */
export function* keysIn(
  state: LatestState,
  { from, to }: TextSpan,
  reverse: boolean,
  time?: ExpiryJudge,
): Generator<string> {
  const cursor = openCursor(state, { from, to }, reverse, time);
  try {
    const puts = state.queued.sortedPuts().within(from, to, reverse);
    let queued = puts.next().value;
    while (cursor.next()) {
      const stored = toKeyText(cursor.key());
      while (queued !== undefined && (reverse ? queued >= stored : queued <= stored)) {
        if (queued !== stored) yield queued;
        queued = puts.next().value;
      }
      yield stored;
    }
    if (queued !== undefined) yield queued;
    yield* puts;
  } finally {
    cursor.close();
  }
}

export const RANGE_OPTIONS: OptionNames<DeleteRangeOptions> = {
  ...BOUNDS,
  ...WRITE_OPTIONS,
  allowOvertaking: true,
};

/** `deleteRange` ignores holds, but an empty table of them lets it seek past queued deletions. */
const emptyHolds = new WeakMap<LatestState, Holds>();

/** `deleteRange`: one pass over a range, in batches of bounded size. Later writes wait at its fence. */
export async function deleteRange(
  state: LatestState,
  range: BoundedRange,
  options: DeleteRangeOptions,
): Promise<number> {
  const settings = state.store.options;
  const limit = limitWrites(state.store, options);
  const holds = emptyHolds.getOrInsertComputed(state, () => new Holds(state));
  const sync = toSyncMode(options, settings.sync);
  const batchBytes = state.store.keydir.persistent === undefined ? BATCH_BYTES : DISK_BATCH_BYTES;
  const maxBytes = Math.min(batchBytes, settings.maxBatchBytes);
  const slices = new WorkSlices(settings.clock);
  const { merger, queue, time } = state.store;
  const host = {
    merge: () => merger.mergeAll(false),
    queue,
    maxKeys: Math.ceil(maxBytes / RECORD_HEADER_BYTES),
    describe: (message: string, deleted: number) =>
      `deleteRange() stopped after ${deleted} keys: ${message}`,
  };
  const rest = { ...range, keepsOrder: options.allowOvertaking !== true };
  let isDone = false;
  let deleted = 0;
  const { onDecided } = queue.backlog;
  const batch = async (maxKeys: number): Promise<number> => {
    const decide = (begin: () => void): ReturnType<typeof nextBatch> => {
      begin();
      const end = endOfStep(state, rest);
      const versions = freeVersions(
        state,
        { ...rest, to: end ?? rest.to },
        holds,
        time.ofDeletions,
      );
      const { records, result } = nextBatch(versions, time, { maxBytes, maxKeys }, end);
      if (result.next !== undefined) queue.fences.ranges.add(rest);
      // With the total and the next key, another owner of a shared store can continue.
      return { records, result: { count: deleted + result.count, next: result.next } };
    };
    const reads = warmRange(state, rest, { rows: host.maxKeys + 1, hiddenKeys: MAX_HIDDEN_KEYS });
    if (reads && queue.fences.ranges.has(rest)) await limit(() => reads);
    const needs = { scope: rest, reads };
    const { count, next } = await limit((begin) =>
      queue.backlog.observed(onDecided, () => state.change(0, sync, () => decide(begin), needs)),
    );
    const added = count - deleted;
    [rest.from, isDone, deleted] = [next ?? rest.to, next === undefined, count];
    queue.readmit(queue.fences.advance(rest));
    return added;
  };
  return deleteInBatches(host, async (write) => {
    try {
      for (;;) {
        await write(batch);
        if (isDone) return;
        await slices.pause();
      }
    } finally {
      queue.readmit(queue.fences.remove(rest));
    }
  });
}

/**
 * Returns the key at which a batch must end so that it does not scan too many tombstones of a disk
 * index, or `undefined` if it need not end early.
 */
function endOfStep(state: LatestState, range: BoundedRange): string | undefined {
  if (state.store.keydir.persistent === undefined || range.from >= range.to) return undefined;
  const cursor = openCursor(state, range, false, state.store.time.ofDeletions);
  try {
    for (let keys = 0; keys * RECORD_HEADER_BYTES <= DISK_BATCH_BYTES;) {
      if (!cursor.skip?.()) {
        if (!cursor.next()) break;
        keys += 1;
      }
      if ((cursor.hiddenKeys ?? 0) >= MAX_HIDDEN_KEYS) return toKeyText(cursor.key());
    }
    return undefined;
  } finally {
    cursor.close();
  }
}

/** Its count leaves out the keys that reads already treat as expired. */
function nextBatch(
  versions: Iterable<Version>,
  time: ExpiryJudge,
  { maxBytes, maxKeys }: { readonly maxBytes: number; readonly maxKeys: number },
  next: string | undefined,
): Decision<{ count: number; next: string | undefined }> {
  const records: QueuedRecord[] = [];
  let bytes = 0;
  let count = 0;
  for (const { key, expiresAt } of versions) {
    bytes += RECORD_HEADER_BYTES + key.length;
    if ((bytes > maxBytes && records.length > 0) || records.length === maxKeys) {
      return { records, result: { count, next: toKeyText(key) } };
    }
    records.push(deletionOf(key));
    if (!time.hasExpired(expiresAt)) count += 1;
  }
  return { records, result: { count, next } };
}
