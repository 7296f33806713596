/**
 * Combines a frozen view of a store with changes that are not in the store, such as buffered writes.
 */

import { countBefore } from "../../model/collections.js";
import { toMapKey } from "../../model/kv/keyspace.js";
import type { KeyRange, PartialCount, StoreChange, StoreView } from "./shard-store.js";
import { probeWithChanges, rangeOfProbe } from "./store-probes.js";

/** A view that behaves as `base`, except for the methods in `overrides`, `countPart` and `probe`. */
export function derivedView(base: StoreView, overrides: Partial<StoreView>): StoreView {
  return {
    getSync: (key) => base.getSync(key),
    has: (key) => base.has(key),
    keysSync: (range) => base.keysSync(range),
    entriesSync: (range) => base.entriesSync(range),
    get isOpen() {
      return base.isOpen;
    },
    release: () => base.release(),
    [Symbol.dispose]() {
      this.release();
    },
    ...overrides,
  };
}

/** @param changes at most one for each key. Releasing the result releases `base`. */
export function overlayView(base: StoreView, changes: readonly StoreChange[]): StoreView {
  if (changes.length === 0) return base;
  // Every replica makes a view for each cut, but most are never read. So the changes are indexed late.
  let byName: ReadonlyMap<string, StoreChange> | undefined;
  const changeOf = (key: Uint8Array): StoreChange | undefined => {
    byName ??= new Map(changes.map((change) => [toMapKey(change.key), change]));
    return byName.get(toMapKey(key));
  };
  let inOrder: readonly StoreChange[] | undefined;
  const sorted = () => (inOrder ??= changes.toSorted((a, b) => Buffer.compare(a.key, b.key)));
  const getSync = (key: Uint8Array): Uint8Array | undefined => {
    const change = changeOf(key);
    return change === undefined ? base.getSync(key) : change.value;
  };
  function* walk<Row>(
    range: KeyRange,
    scan: (part: KeyRange) => Iterable<Row>,
    toRow: (key: Uint8Array, value: Uint8Array) => Row,
  ): Generator<Row> {
    const inside = sorted().filter(({ key }) => isInside(key, range));
    const [start, end] = range.reverse === true ? ["lt", "gt"] : ["gt", "lt"];
    let rest = range;
    for (const { key, value } of range.reverse === true ? inside.reverse() : inside) {
      yield* scan({ ...rest, [end]: key });
      if (value !== undefined) yield toRow(key, value);
      rest = { ...range, [start]: key };
    }
    yield* scan(rest);
  }
  const withChanges = (range: KeyRange, { count, last }: PartialCount): PartialCount => {
    let added = 0;
    for (const { key, value } of sorted()) {
      if (last !== undefined && Buffer.compare(key, last) > 0) break;
      if (isInside(key, range)) added += Number(value !== undefined) - Number(base.has(key));
    }
    return { count: count + added, last };
  };
  const countBase = base.countPart?.bind(base);
  return derivedView(base, {
    getSync,
    has(key) {
      const change = changeOf(key);
      return change === undefined ? base.has(key) : change.value !== undefined;
    },
    keysSync: (range) =>
      walk(
        range,
        (part) => base.keysSync(part),
        (key) => key,
      ),
    entriesSync: (range) =>
      walk(
        range,
        (part) => base.entriesSync(part),
        (key, value) => ({ key, value }),
      ),
    probe(probe, reverse) {
      const { gte, lt } = rangeOfProbe(probe, reverse);
      const indexOf = (bound: Uint8Array | undefined): number =>
        countBefore(sorted(), ({ key }) => Buffer.compare(key, bound as Uint8Array) < 0);
      const inside = sorted().slice(indexOf(gte), indexOf(lt));
      return probeWithChanges(base, reverse ? inside.reverse() : inside, probe, reverse);
    },
    ...(countBase && { countPart: async (range) => withChanges(range, await countBase(range)) }),
  });
}

export function isInside(key: Uint8Array, { gt, gte, lt, prefix }: KeyRange): boolean {
  return (
    (gt === undefined || Buffer.compare(key, gt) > 0) &&
    (gte === undefined || Buffer.compare(key, gte) >= 0) &&
    (lt === undefined || Buffer.compare(key, lt) < 0) &&
    (prefix === undefined || Buffer.compare(key.subarray(0, prefix.length), prefix) === 0)
  );
}
