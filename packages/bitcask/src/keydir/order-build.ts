import type { KeyOrder } from "./key-order.js";
import { compareKeyWords, type KeyWords, shortestBetween } from "./key-words.js";
import { LEAF_RECORDS, Leaf } from "./leaf.js";
import type { MemoryBudget } from "./memory-budget.js";
import type { IdRange } from "./record-batch.js";
import type { RecordTable } from "./record-table.js";

interface Tables {
  readonly records: RecordTable;
  readonly order: KeyOrder;
  readonly budget: MemoryBudget;
}

/** Leaves begin three quarters full, so that the first fresh keys divide none. */
const FILL = (LEAF_RECORDS * 3) / 4;
/** Put into order one by one; some tenths of a millisecond. */
const RECORDS_PER_STEP = 256;
/** Samples per leaf, evenly spaced over the runs. */
const SAMPLES = 8;

/**
 * Builds the order over records 1 to `lastId`. `runs` are the long ascending runs among them.
 *
 * Bounds come from a sample; each long run is then cut at the bounds by binary search and its pieces
 * are appended, so a store of sorted hint files costs little more than writing the record numbers
 * down. Pieces of several runs in one leaf are sorted by the first scan that comes there. In steps.
 */
export function* buildOrder(
  tables: Tables,
  runs: readonly IdRange[],
  lastId: number,
): Generator<void> {
  if (lastId === 0) return;
  const bounds = yield* chooseBounds(tables.records, lastId);
  const leaves = [new Leaf(LEAF_RECORDS, tables.budget)];
  while (leaves.length <= bounds.length) leaves.push(new Leaf(LEAF_RECORDS, tables.budget));
  tables.order.adopt(leaves, bounds);
  // Ranges, because growing an array of millions of numbers blocks the event loop.
  const stragglers: IdRange[] = [];
  let next = 1;
  for (const { from, to } of runs) {
    if (to - from < 4 * leaves.length) continue;
    stragglers.push({ from: next, to: from });
    yield* cutRun(tables.records, { leaves, bounds, stragglers }, from, to);
    next = to;
  }
  stragglers.push({ from: next, to: lastId + 1 });
  // Otherwise the first few thousand records would allocate all leaves in one step.
  for (const leaf of leaves) {
    leaf.read();
    yield;
  }
  let count = 0;
  for (const { from, to } of stragglers) {
    for (let id = from; id < to; id++) {
      tables.order.insert(id);
      if (++count % RECORDS_PER_STEP !== 0) continue;
      tables.order.settle();
      yield;
    }
  }
  tables.order.settle();
}

function* cutRun(
  records: RecordTable,
  into: {
    readonly leaves: readonly Leaf[];
    readonly bounds: readonly KeyWords[];
    readonly stragglers: IdRange[];
  },
  from: number,
  to: number,
): Generator<void> {
  let start = from;
  for (let index = 0; index < into.leaves.length; index++) {
    const bound = into.bounds[index];
    const end = bound === undefined ? to : firstNotBefore(records, bound, start, to);
    const leaf = into.leaves[index] as Leaf;
    if (leaf.count + end - start > LEAF_RECORDS) {
      // The sample misjudged this range; the leaf will be divided.
      into.stragglers.push({ from: start, to: end });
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
  for (let taken = 0; merged.length < keys.length; ) {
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
