/**
 * Hides *foreign* keys from scans: those that a split has given to another shard, but that are not yet
 * deleted (trimmed) from this store. A key's *token*, the hash of its hash tag, decides its shard.
 */

import { routingKey, TOKEN_SPACE, TokenRanges, toToken } from "@titan/ring";
import { fromStoreKey, keyspaceOf, SYSTEM_KEYSPACE } from "../../model/kv/keyspace.js";
import { derivedView } from "../store/overlay-view.js";
import type { KeyRange, StoreView } from "../store/shard-store.js";
import type { ReplicaLayout } from "./layout-record.js";

/** Whether a store key belongs to the shard. Internal records always do. */
export type KeyFilter = (storeKey: Uint8Array) => boolean;

/** After this many foreign keys in a row, a walk tries to seek past their hash tag. */
const SEEK_AFTER = 32;

/** @returns undefined if the store holds no foreign keys */
export function filterOf(layout: ReplicaLayout | undefined): KeyFilter | undefined {
  if (layout?.trim === undefined) return undefined;
  const starts = [...new Set([0n, layout.start, layout.end])].filter((at) => at < TOKEN_SPACE);
  const ranges = new TokenRanges(starts.map((start) => toToken(start)));
  const own = starts.indexOf(layout.start);
  return (storeKey) =>
    keyspaceOf(storeKey) === SYSTEM_KEYSPACE || ranges.rangeOf(fromStoreKey(storeKey)) === own;
}

/** The rows of a range that pass the filter. Every call of `scan` must show the same state. */
export function* ownedRows<Row extends Uint8Array | { readonly key: Uint8Array }>(
  owns: KeyFilter,
  range: KeyRange,
  scan: (part: KeyRange) => Iterable<Row>,
): Generator<Row, void, undefined> {
  let rest: KeyRange | undefined = range;
  while (rest !== undefined) {
    const part: KeyRange = rest;
    let skipped = 0;
    rest = undefined;
    for (const row of scan(part)) {
      const key: Uint8Array = row instanceof Uint8Array ? row : row.key;
      skipped = owns(key) ? 0 : skipped + 1;
      if (skipped === 0) yield row;
      else if (skipped >= SEEK_AFTER) rest = pastHashTag(key, part);
      if (rest !== undefined) break;
    }
  }
}

/**
 * Returns the rest of `range` after all keys that match `storeKey` up to the end of its hash tag,
 * since they all have the same token. It returns undefined if the key has no tag.
 */
function pastHashTag(storeKey: Uint8Array, range: KeyRange): KeyRange | undefined {
  const key = fromStoreKey(storeKey);
  const tag = routingKey(key);
  if (tag.length === key.length) return undefined;
  const brace = tag.byteOffset - storeKey.byteOffset + tag.length;
  const bound = Buffer.from(storeKey.subarray(0, brace + 1));
  if (range.reverse === true) return { ...range, lt: bound };
  bound[brace] = (bound[brace] as number) + 1;
  return { ...range, gt: undefined, gte: bound };
}

/** Filters the walks of a view. Releasing the result releases `view`. */
export function ownedView(view: StoreView, owns: KeyFilter | undefined): StoreView {
  if (owns === undefined) return view;
  return derivedView(view, {
    keysSync: (range) => ownedRows(owns, range, (part) => view.keysSync(part)),
    entriesSync: (range) => ownedRows(owns, range, (part) => view.entriesSync(part)),
  });
}
