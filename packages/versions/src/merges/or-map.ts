import { wrongType } from "@titan/platform/portable-checks";
import { checkFunction, refusePromise } from "../checks.js";
import {
  checked,
  mergeObserved,
  type Observed,
  pruneObserved,
  removeItems,
  replaceItems,
  stateOf,
} from "./observed.js";
import { type ChangeOptions, checkOptions, type Merge } from "./tag.js";

/**
 * An observed-remove map with string keys. An assignment wins over a concurrent removal. Concurrent
 * assignments to one key are all kept until the next one, and are resolved when read.
 */
export type ORMap<V> = Observed<readonly [key: string, value: V]>;

const isEntry = (item: unknown): boolean =>
  Array.isArray(item) && item.length === 2 && typeof item[0] === "string";

function mapOf<V>(map: ORMap<V> | undefined, name = "map"): ORMap<V> {
  return checked(name, map, isEntry);
}

function combine<V>(merge: Merge<V>, a: V, b: V): V {
  const merged = merge(a, b);
  if (merged === undefined) throw new TypeError("merge returned nothing; return the merged value");
  return merge === latest ? merged : refusePromise("merge", merged);
}

function hasKey(key: string): (entry: readonly [string, unknown]) => boolean {
  if (typeof key !== "string") throw wrongType("key", "a string", key);
  return ([other]) => other === key;
}

function valuesOf<V>(map: ORMap<V> | undefined, key: string): V[] {
  const matches = hasKey(key);
  return stateOf(mapOf(map)).items.flatMap(([, entry]) => (matches(entry) ? [entry[1]] : []));
}

/** Whether a value has the form of a set, a map or a counter. */
function isMergeable(value: unknown): boolean {
  const fields = Object(value) as Record<string, unknown>;
  const lists = "shares" in fields ? ["shares"] : ["items", "removed"];
  const hasLists = lists.every((name) => Array.isArray(fields[name]));
  return hasLists && Object.keys(fields).length === lists.length;
}

function latest<V>(earlier: V, later: V): V {
  if (!isMergeable(earlier) || !isMergeable(later)) return later;
  throw new TypeError(
    "a key has concurrent sets, maps or counters, and the latest lacks the changes of the others; " +
      "pass their merge, as in ORMap.get(map, key, ORSet.merge), or (_, later) => later",
  );
}

/** Functions on maps. They never modify their arguments, and treat `undefined` as empty. */
export const ORMap = {
  empty: <V>(): ORMap<V> => mapOf<V>(undefined),

  set: <V>(map: ORMap<V> | undefined, key: string, value: V, options?: ChangeOptions): ORMap<V> => {
    if (value === undefined) throw new TypeError("a value cannot be undefined; use ORMap.remove()");
    checkOptions(options, "ORMap.set()");
    return replaceItems(mapOf(map), key, hasKey(key), [key, value], options);
  },

  /** Cancels the assignments to `key` that `map` contains. */
  remove: <V>(map: ORMap<V> | undefined, key: string, options?: ChangeOptions): ORMap<V> => {
    checkOptions(options, "ORMap.remove()");
    return removeItems(mapOf(map), hasKey(key), options);
  },

  has: <V>(map: ORMap<V> | undefined, key: string): boolean => valuesOf(map, key).length > 0,

  /**
   * The value of `key`. `merge` combines concurrent values; by default the latest is returned.
   * @throws TypeError for concurrent sets, maps or counters without `merge`
   */
  get: <V>(map: ORMap<V> | undefined, key: string, merge: Merge<V> = latest): V | undefined => {
    checkFunction("merge", merge);
    const values = valuesOf(map, key);
    return values.length === 0 ? undefined : values.reduce((a, b) => combine(merge, a, b));
  },

  /** All keys with the value that `get` returns, sorted by key. */
  entries: <V>(map: ORMap<V> | undefined, merge: Merge<V> = latest): [string, V][] => {
    // When this function is passed to `map`, its second argument is an index.
    const resolve = typeof merge === "number" ? latest : merge;
    checkFunction("merge", resolve);
    const entries = new Map<string, V>();
    for (const [, [key, value]] of stateOf(mapOf(map)).items) {
      const earlier = entries.get(key);
      entries.set(key, earlier === undefined ? value : combine(resolve, earlier, value));
    }
    return [...entries].sort(([a], [b]) => (a < b ? -1 : 1));
  },

  merge: <V>(a: ORMap<V>, b: ORMap<V>): ORMap<V> => mergeObserved(mapOf(a, "a"), mapOf(b, "b")),

  /** Forgets old removals and replacements. A copy that missed one of them restores that value. */
  prune: <V>(map: ORMap<V> | undefined, removedBeforeMs: number): ORMap<V> =>
    pruneObserved(mapOf(map), removedBeforeMs),
} as const;
