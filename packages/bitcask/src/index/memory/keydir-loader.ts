// Bulk-loads the *keydir*, the in-memory key index, when a store is opened. It fills the hash table
// first, and then builds the *order*, which divides the records by key range into arrays called
// *leaves*. A *run* is a series of records that arrived in ascending key order.

import type { BulkLoad, IdRange } from "../key-index.js";
import { KeySlice } from "../keys/key-probe.js";
import { compareKeyWords, type KeyWords, shortestBetween } from "../keys/key-words.js";
import { checkLocation, createLocation, type Location } from "../location.js";
import type { KeydirTables } from "./keydir-tables.js";
import { LEAF_RECORDS, Leaf } from "./leaf.js";
import { BYTES_PER_KEY, type RecordTable, TOMBSTONE } from "./record-table.js";

/** Entries are collected in batches of this size, whose hash slots fit the first-level cache. */
const BATCH = 256;
const FIELDS = 6;
/** Shorter ascending runs are not worth remembering. */
const MIN_RUN = 256;
/** Most bytes per key of a hash table that is sized for a number of keys. */
const SLOT_BYTES = 32;
/** Leaves start three quarters full, so that the first new keys do not split them. */
const FILL = (LEAF_RECORDS * 3) / 4;
/** The records ordered in one step, which takes a fraction of a millisecond. */
const RECORDS_PER_STEP = 256;
/** Samples per leaf, evenly spaced over the runs. */
const SAMPLES = 8;

/**
 * Fills an empty keydir from the records of all files, which may come in any order. For each key
 * the highest sequence number wins, and on a tie the record added last.
 *
 * A run of ascending keys, as in a hint file sorted by key, is placed with a few binary searches.
 * Only unordered keys are placed one by one.
 *
 * Entries are processed in batches, so that their cache misses overlap. After `BITCASK_INDEX_FULL`
 * it is unknown which of them were inserted, so the keydir must be discarded.
 */
export class KeydirLoader implements BulkLoad {
  readonly #tables: KeydirTables;
  readonly #onDead: ((location: Location) => void) | undefined;
  readonly #onFinish: (lastSequence: number) => void;
  /** A range of record numbers that includes every record that has been a tombstone. */
  readonly #tombstones = { from: Number.POSITIVE_INFINITY, to: 0 };
  /** The long ascending runs of records. */
  readonly #runs: IdRange[] = [];
  #runStart = 1;
  #lastId = 0;
  #lastSequence = 0;
  #isFinished = false;
  readonly #location = createLocation();
  readonly #loser = createLocation();
  readonly #slice = new KeySlice();
  #pending = 0;
  readonly #buffers: Uint8Array[] = [];
  readonly #starts = new Float64Array(BATCH);
  readonly #lengths = new Int32Array(BATCH);
  readonly #hashes = new Int32Array(BATCH);
  readonly #states = new Int32Array(BATCH);
  readonly #fields = new Float64Array(BATCH * FIELDS);

  constructor(
    tables: KeydirTables,
    onDead: ((location: Location) => void) | undefined,
    onFinish: (lastSequence: number) => void,
  ) {
    this.#tables = tables;
    this.#onDead = onDead;
    this.#onFinish = onFinish;
  }

  *expecting(keys: number): Generator<void> {
    const { hash, budget } = this.#tables;
    if (budget.allows((hash.size + keys) * SLOT_BYTES)) yield* hash.reserving(hash.size + keys);
  }

  allowForTransient(keys: number, keyBytes: number): void {
    this.#tables.budget.transientBytes = keys * BYTES_PER_KEY + keyBytes;
  }

  add(key: KeySlice, location: Location): void {
    this.#take(key, location, 0);
  }

  addTombstone(key: KeySlice, location: Location): void {
    this.#take(key, location, TOMBSTONE);
  }

  flush(): void {
    const { hash } = this.#tables;
    const count = this.#pending;
    this.#pending = 0;
    hash.touch(this.#hashes, count);
    for (let index = 0; index < count; index++) this.#put(index);
  }

  *finishing(): Generator<void> {
    if (this.#isFinished) return;
    this.flush();
    this.#endRun();
    yield* buildOrder(this.#tables, this.#runs, this.#lastId);
    this.#isFinished = true;
    this.#buffers.length = 0;
    this.#onFinish(this.#lastSequence);
    yield* this.#forgetTombstones();
  }

  #endRun(): void {
    const to = this.#lastId + 1;
    if (to - this.#runStart >= MIN_RUN) this.#runs.push({ from: this.#runStart, to });
    this.#runStart = to;
  }

  *#forgetTombstones(): Generator<void> {
    const { records, hash, order, probe } = this.#tables;
    for (let id = this.#tombstones.from; id < this.#tombstones.to; id++) {
      if (id % BATCH === 0) yield;
      if (!records.hasState(id, TOMBSTONE)) continue;
      records.clearState(id, TOMBSTONE);
      probe.loadWords(records.keyWords(id));
      hash.find(probe);
      hash.removeFound();
      if (order === undefined) records.free(id, true);
      else order.retire(id, probe);
    }
  }

  #take(key: KeySlice, location: Location, state: number): void {
    if (this.#isFinished) throw new RangeError("the load has finished");
    checkLocation(location);
    const { probe } = this.#tables;
    probe.loadSlice(key.bytes, key.start, key.length);
    const index = this.#pending++;
    this.#buffers[index] = key.bytes;
    this.#starts[index] = key.start;
    this.#lengths[index] = key.length;
    this.#hashes[index] = probe.hash;
    this.#states[index] = state;
    const fields = this.#fields;
    const at = index * FIELDS;
    fields[at] = location.fileId;
    fields[at + 1] = location.position;
    fields[at + 2] = location.size;
    fields[at + 3] = location.sequence;
    fields[at + 4] = location.expiresAt;
    fields[at + 5] = location.flags;
    if (this.#pending === BATCH) this.flush();
  }

  #put(index: number): void {
    const { records, hash, probe } = this.#tables;
    const slice = this.#slice;
    const location = this.#location;
    const fields = this.#fields;
    slice.bytes = this.#buffers[index] as Uint8Array;
    slice.start = this.#starts[index] as number;
    slice.length = this.#lengths[index] as number;
    probe.loadHashed(slice, this.#hashes[index] as number);
    const at = index * FIELDS;
    location.fileId = fields[at] as number;
    location.position = fields[at + 1] as number;
    location.size = fields[at + 2] as number;
    location.sequence = fields[at + 3] as number;
    location.expiresAt = fields[at + 4] as number;
    location.flags = fields[at + 5] as number;
    const state = this.#states[index] as number;
    if (location.sequence > this.#lastSequence) this.#lastSequence = location.sequence;
    let id = hash.find(probe);
    if (id === 0) id = this.#addKey();
    else if (!this.#wins(id, state)) return;
    records.writeLocation(id, location);
    if (state === 0) return;
    records.setState(id, state);
    this.#tombstones.from = Math.min(this.#tombstones.from, id);
    this.#tombstones.to = Math.max(this.#tombstones.to, id + 1);
  }

  #addKey(): number {
    const { records, hash, probe } = this.#tables;
    hash.reserve(probe.hash);
    records.reserve(1, probe.length);
    const id = records.allocate();
    records.writeKey(id, probe);
    hash.insert(probe.hash, id);
    if (this.#lastId !== 0 && records.compareTo(this.#lastId, probe) >= 0) this.#endRun();
    this.#lastId = id;
    return id;
  }

  /** Whether the entry is newer than record `id`. The loser is reported to `onDead`. */
  #wins(id: number, state: number): boolean {
    const { records } = this.#tables;
    const location = this.#location;
    const wins = records.sequenceOf(id) <= location.sequence;
    if (this.#onDead === undefined) return wins;
    if (!wins) {
      if (state === 0) this.#onDead(location);
    } else if (!records.hasState(id, TOMBSTONE)) {
      records.readLocation(id, this.#loser);
      this.#onDead(this.#loser);
    }
    return wins;
  }
}

/**
 * Builds the order over records 1 to `lastId`. `runs` are the long ascending runs among them.
 *
 * The leaves' bounds come from a sample. Each long run is cut at those bounds by binary search, and
 * its pieces are appended to the leaves. With sorted hint files, that costs little more than
 * writing the record numbers. A leaf with pieces of several runs is sorted by the first scan that
 * reaches it.
 */
function* buildOrder(
  { records, order, budget }: KeydirTables,
  runs: readonly IdRange[],
  lastId: number,
): Generator<void> {
  if (order === undefined || lastId === 0) return;
  const bounds = yield* chooseBounds(records, lastId);
  const leaves = [new Leaf(LEAF_RECORDS, budget)];
  while (leaves.length <= bounds.length) leaves.push(new Leaf(LEAF_RECORDS, budget));
  order.adopt(leaves, bounds);
  // These are stored as ranges, because growing an array of millions of numbers would block the
  // event loop.
  const unplaced: IdRange[] = [];
  let next = 1;
  for (const { from, to } of runs) {
    if (to - from < 4 * leaves.length) continue;
    unplaced.push({ from: next, to: from });
    yield* cutRun(records, leaves, bounds, { from, to }, unplaced);
    next = to;
  }
  unplaced.push({ from: next, to: lastId + 1 });
  // Allocate the leaves one per step. Otherwise the first few thousand records would allocate them
  // all at once.
  for (const leaf of leaves) {
    leaf.read();
    yield;
  }
  let count = 0;
  for (const { from, to } of unplaced) {
    for (let id = from; id < to; id++) {
      order.insert(id);
      if (++count % RECORDS_PER_STEP !== 0) continue;
      order.settle();
      yield;
    }
  }
  order.settle();
}

function* cutRun(
  records: RecordTable,
  leaves: readonly Leaf[],
  bounds: readonly KeyWords[],
  { from, to }: IdRange,
  unplaced: IdRange[],
): Generator<void> {
  let start = from;
  for (let index = 0; index < leaves.length; index++) {
    const bound = bounds[index];
    const end = bound === undefined ? to : firstNotBefore(records, bound, start, to);
    const leaf = leaves[index] as Leaf;
    if (leaf.count + end - start > LEAF_RECORDS) {
      // The sample underestimated this range, so insert its records one by one, which will split
      // the leaf.
      unplaced.push({ from: start, to: end });
    } else {
      const isFirst = leaf.count === 0;
      for (let id = start; id < end; id++) leaf.append(id);
      if (isFirst) leaf.sorted = leaf.count;
    }
    start = end;
    yield;
  }
}

/** @returns the first of the ascending records `[from, to)` whose key is not before `bound` */
function firstNotBefore(records: RecordTable, bound: KeyWords, from: number, to: number): number {
  let low = from;
  let high = to;
  while (low < high) {
    const middle = low + ((high - low) >>> 1);
    if (records.compareTo(middle, bound) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** A merge sort in steps. */
function* sorted(keys: KeyWords[]): Generator<void, KeyWords[]> {
  if (keys.length <= RECORDS_PER_STEP) return keys.sort(compareKeyWords);
  const left = yield* sorted(keys.slice(0, keys.length >>> 1));
  const right = yield* sorted(keys.slice(keys.length >>> 1));
  const merged: KeyWords[] = [];
  for (let taken = 0; merged.length < keys.length;) {
    const a = left[taken];
    const b = right[merged.length - taken];
    const isLeft = b === undefined || (a !== undefined && compareKeyWords(a, b) <= 0);
    if (isLeft) taken += 1;
    if (merged.push((isLeft ? a : b) as KeyWords) % RECORDS_PER_STEP === 0) yield;
  }
  return merged;
}

function* chooseBounds(records: RecordTable, lastId: number): Generator<void, KeyWords[]> {
  const leafCount = Math.ceil(lastId / FILL);
  const picked: KeyWords[] = [];
  const step = lastId / (leafCount * SAMPLES);
  for (let pick = 0; pick < leafCount * SAMPLES; pick++) {
    const id = 1 + Math.floor(pick * step);
    if (id <= lastId) picked.push(records.keyWords(id));
    if (pick % RECORDS_PER_STEP === 0) yield;
  }
  const sample = yield* sorted(picked);
  const bounds: KeyWords[] = [];
  for (let leaf = 1; leaf < leafCount; leaf++) {
    const at = leaf * SAMPLES;
    const upTo = sample[at];
    const before = sample[at - 1];
    if (upTo === undefined || before === undefined) break;
    bounds.push(shortestBetween(before, upTo));
    if (leaf % RECORDS_PER_STEP === 0) yield;
  }
  return bounds;
}
