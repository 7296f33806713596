/**
 * The state shared by the set and the map. Each addition has a unique tag, and a removal records the
 * tags that it observed. A version vector cannot replace those tombstones, because a client may
 * read a state that lacks its own earlier change.
 */
import { type ChangeOptions, currentTime } from "./tag.js";
import { isChained, nextTag, type Tombstone, Tombstones } from "./tombstones.js";

/** Tagged items and the tombstones of removed ones, both sorted by tag. */
export interface Observed<T> {
  readonly items: readonly (readonly [tag: string, item: T])[];
  readonly removed: readonly (readonly [tag: string, removedAtMs: number])[];
}

function byTag([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number {
  return a < b ? -1 : Number(a > b);
}

function checked<T>(state: Observed<T> | undefined): Observed<T> {
  if (state === undefined) return { items: [], removed: [] };
  if (state !== null && Array.isArray(state.items) && Array.isArray(state.removed)) return state;
  throw new TypeError("the value was not created by ORSet or ORMap");
}

/** Drops the items that are removed, and the tombstones that others imply. */
function compact<T>(items: Observed<T>["items"], removed: readonly Tombstone[]): Observed<T> {
  const tombstones = new Tombstones(removed);
  return { items: items.filter(([tag]) => !tombstones.cover(tag)), removed: tombstones.needed };
}

/**
 * Treats `undefined` as empty, and refuses a value of another type. A merge by an older release
 * can leave removed items behind.
 */
export function stateOf<T>(state: Observed<T> | undefined): Observed<T> {
  const { items, removed } = checked(state);
  return items.some(([tag]) => isChained(tag)) ? compact(items, removed) : { items, removed };
}

export function removeItems<T>(
  state: Observed<T> | undefined,
  matches: (item: T) => boolean,
  options?: ChangeOptions,
): Observed<T> {
  const time = currentTime(options);
  const old = stateOf(state);
  const items: [string, T][] = [];
  const removed = [...old.removed];
  for (const [tag, item] of old.items) {
    if (matches(item)) removed.push([tag, time]);
    else items.push([tag, item]);
  }
  return compact(items, removed.sort(byTag));
}

/** @param key is equal for exactly the items that `matches` accepts */
export function replaceItems<T>(
  state: Observed<T> | undefined,
  key: string,
  matches: (item: T) => boolean,
  item: T,
  options?: ChangeOptions,
): Observed<T> {
  const { items, removed } = removeItems(state, matches, options);
  const tag = nextTag(key, checked(state).items.at(-1)?.[0], removed, options);
  return { items: [...items, [tag, item]], removed };
}

export function mergeObserved<T>(a: Observed<T>, b: Observed<T>): Observed<T> {
  const [first, second] = [checked(a), checked(b)];
  const removed = new Map(first.removed);
  for (const [tag, time] of second.removed) removed.set(tag, Math.max(time, removed.get(tag) ?? 0));
  const items = new Map([...first.items, ...second.items]);
  return compact([...items].sort(byTag), [...removed].sort(byTag));
}

export function pruneObserved<T>(
  state: Observed<T> | undefined,
  removedBeforeMs: number,
): Observed<T> {
  if (typeof removedBeforeMs !== "number" || Number.isNaN(removedBeforeMs)) {
    throw new TypeError("prune() takes a time in milliseconds since 1970");
  }
  const { items, removed } = stateOf(state);
  return { items, removed: removed.filter(([, time]) => time >= removedBeforeMs) };
}
