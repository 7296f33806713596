/**
 * Splits a transaction into one *part* per shard. Parts are ordered by their shards' ranges of key
 * hashes (*tokens*), and the last one, the *home*, decides whether the transaction commits.
 */

import { isWithin, type KeySpan } from "@titan/kv-common";
import { countBefore } from "../../model/collections.js";
import type { ConsistentRead, KeyRead, RangeRead } from "../../model/kv/commit.js";
import { toMapKey } from "../../model/kv/keyspace.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { checkRangeCopies } from "../../model/kv/limits.js";
import type { Compare, Txn, TxnOperation } from "../../model/kv/requests.js";
import type { ShardLayout } from "../../model/map/shard-layout.js";
import type { Part, PartRange } from "../../shard/transaction-types.js";
import type { PlannedPart } from "../peer-bodies.js";
import { toKeySpan } from "../scan-range.js";
import { shardsOfRange } from "../shard-table.js";

export interface Plan {
  readonly layout: ShardLayout;
  /**
   * The part that decides the transaction. It is the one with the highest tokens, so that after a
   * split a retry reaches the same home, or a descendant that has inherited its decision.
   */
  readonly home: PlannedPart;
  /** The other parts, in token order, which is also the lock order. */
  readonly others: readonly PlannedPart[];
  readonly isReadOnly: boolean;
  /** Without an `otherwise` branch, one false condition settles the whole transaction. */
  readonly skipIfFalse: boolean;
}

interface DraftPart extends PlannedPart {
  readonly compares: Compare[];
  readonly then: TxnOperation[];
  readonly otherwise: TxnOperation[];
  readonly ranges: PartRange[];
}

const COPY_OVERHEAD_BYTES = 64;

/** @throws KvError `FIELD_INVALID` or `BATCH_TOO_LARGE`, for ranges only */
export function planOf(
  layout: ShardLayout,
  txn: Txn & Pick<Part, "responseBytes">,
  ranges: readonly RangeRead[] = [],
): Plan {
  const parts = new Map<number, DraftPart>();
  const { keyspace, responseBytes } = txn;
  const newPart = (shard: number): DraftPart =>
    emptyPart({ shard, generation: layout.generationOf(shard), keyspace, responseBytes });
  const partOn = (shard: number): DraftPart => parts.getOrInsertComputed(shard, newPart);
  for (const compare of txn.compares) partOn(layout.shardOf(compare.key)).compares.push(compare);
  for (const step of txn.then) partOn(layout.shardOf(step.key)).then.push(step);
  for (const step of txn.otherwise) partOn(layout.shardOf(step.key)).otherwise.push(step);
  let copiedBytes = 0;
  for (const [at, range] of ranges.entries()) {
    const span = toKeySpan(range);
    const sorted = sortedEntries(range, span, `ranges[${at}].entries`);
    if (span === undefined) continue;
    const byShard = new Map<number, KeyRead[]>(
      shardsOfRange(layout, range).map((shard) => [shard, []]),
    );
    copiedBytes += (byShard.size - 1) * (span.from.length + span.to.length + COPY_OVERHEAD_BYTES);
    checkRangeCopies(copiedBytes);
    for (const entry of sorted) byShard.get(layout.shardOf(entry.key))?.push(entry);
    for (const [shard, entries] of byShard) partOn(shard).ranges.push({ ...span, entries });
  }
  const others = [...parts.values()].sort(
    (a, b) => layout.positionOf(a.shard) - layout.positionOf(b.shard),
  );
  return {
    layout,
    home: others.pop() ?? newPart(0),
    others,
    isReadOnly: !hasWrites(txn.then) && !hasWrites(txn.otherwise),
    skipIfFalse: txn.otherwise.length === 0,
  };
}

/**
 * Returns each range with the requested keys that lie within it. Their revision is 0, which matches
 * any revision.
 */
export function expectedRanges({ keys, ranges }: ConsistentRead): RangeRead[] {
  if (ranges.length === 0) return [];
  const unique = new Map(keys.map((key) => [toMapKey(key), { key, revision: 0 }]));
  const sorted = [...unique.values()].sort((a, b) => Buffer.compare(a.key, b.key));
  let copiedBytes = 0;
  return ranges.map((range) => {
    const span = toKeySpan(range);
    const end = span?.to.length ? countBelow(sorted, span.to) : sorted.length;
    const entries = span ? sorted.slice(countBelow(sorted, span.from), end) : [];
    for (const { key } of entries) copiedBytes += key.length + COPY_OVERHEAD_BYTES;
    checkRangeCopies(copiedBytes);
    return { ...range, entries };
  });
}

function countBelow(sorted: readonly KeyRead[], bound: Uint8Array): number {
  return countBefore(sorted, ({ key }) => Buffer.compare(key, bound) < 0);
}

export function emptyPart(
  like: Pick<PlannedPart, "shard" | "generation" | "keyspace" | "responseBytes">,
): DraftPart {
  const { shard, generation, keyspace, responseBytes } = like;
  return {
    shard,
    generation,
    keyspace,
    responseBytes,
    compares: [],
    ranges: [],
    then: [],
    otherwise: [],
  };
}

export function hasWrites(steps: readonly TxnOperation[]): boolean {
  return steps.some(({ type }) => type !== "get");
}

function sortedEntries(range: RangeRead, span: KeySpan | undefined, field: string): KeyRead[] {
  const sorted = range.entries.toSorted((a, b) => Buffer.compare(a.key, b.key));
  let previous: Uint8Array | undefined;
  for (const { key } of sorted) {
    if (!span || !isWithin(span, key)) throw invalidField(field, "has a key outside the range");
    if (previous && Buffer.compare(previous, key) === 0) {
      throw invalidField(field, "has a duplicate key");
    }
    previous = key;
  }
  return sorted;
}
