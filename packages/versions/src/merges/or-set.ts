import { canonicalJson } from "./canonical-json.js";
import {
  checked,
  mergeObserved,
  type Observed,
  pruneObserved,
  removeItems,
  replaceItems,
  stateOf,
} from "./observed.js";
import { type ChangeOptions, checkOptions } from "./tag.js";

/** An observed-remove set of JSON values. An addition wins over a concurrent removal. */
export type ORSet<T> = Observed<T>;

function equalTo(element: unknown): (other: unknown) => boolean {
  const text = canonicalJson(element);
  return (other) => canonicalJson(other) === text;
}

function itemsOf<T>(set: ORSet<T> | undefined): ORSet<T>["items"] {
  return stateOf(checked("set", set)).items;
}

/** Functions on sets. They never modify their arguments, and treat `undefined` as empty. */
export const ORSet = {
  empty: <T>(): ORSet<T> => ({ items: [], removed: [] }),

  add: <T>(set: ORSet<T> | undefined, element: T, options?: ChangeOptions): ORSet<T> => {
    checkOptions(options, "ORSet.add()");
    const state = checked("set", set);
    return replaceItems(state, canonicalJson(element), equalTo(element), element, options);
  },

  /** Cancels the additions of `element` that `set` contains. */
  remove: <T>(set: ORSet<T> | undefined, element: T, options?: ChangeOptions): ORSet<T> => {
    checkOptions(options, "ORSet.remove()");
    return removeItems(checked("set", set), equalTo(element), options);
  },

  has: <T>(set: ORSet<T> | undefined, element: T): boolean => {
    const matches = equalTo(element);
    return itemsOf(set).some(([, item]) => matches(item));
  },

  /** The distinct elements, in order of addition. */
  values: <T>(set: ORSet<T> | undefined): T[] => [
    ...new Map(itemsOf(set).map(([, item]) => [canonicalJson(item), item])).values(),
  ],

  merge: <T>(a: ORSet<T>, b: ORSet<T>): ORSet<T> => mergeObserved(checked("a", a), checked("b", b)),

  /** Forgets old removals. Merging with a copy that missed one of them restores that element. */
  prune: <T>(set: ORSet<T> | undefined, removedBeforeMs: number): ORSet<T> =>
    pruneObserved(checked("set", set), removedBeforeMs),
} as const;
