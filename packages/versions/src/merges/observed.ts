/**
 * The state shared by the set and the map. Each addition has a unique tag, and a removal records the
 * tags that it observed. A version vector cannot replace those tombstones, because a client may
 * read a state that lacks its own earlier change.
 */
import { type ChangeOptions, createTag, currentTime } from "./tag.js";

/** Tagged items and the tombstones of removed ones, both sorted by tag. */
export interface Observed<T> {
  readonly items: readonly (readonly [tag: string, item: T])[];
  readonly removed: readonly (readonly [tag: string, removedAtMs: number])[];
}

function byTag([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number {
  return a < b ? -1 : Number(a > b);
}

/** Treats `undefined` as empty, and refuses a value of another type. */
export function stateOf<T>(state: Observed<T> | undefined): Observed<T> {
  if (state === undefined) return { items: [], removed: [] };
  if (state !== null && Array.isArray(state.items) && Array.isArray(state.removed)) return state;
  throw new TypeError("the value was not created by ORSet or ORMap");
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
  return { items, removed: removed.sort(byTag) };
}

export function replaceItems<T>(
  state: Observed<T> | undefined,
  matches: (item: T) => boolean,
  item: T,
  options?: ChangeOptions,
): Observed<T> {
  const tag = createTag(stateOf(state).items.at(-1)?.[0], options);
  const { items, removed } = removeItems(state, matches, options);
  return { items: [...items, [tag, item]], removed };
}

export function mergeObserved<T>(a: Observed<T>, b: Observed<T>): Observed<T> {
  const [first, second] = [stateOf(a), stateOf(b)];
  const removed = new Map(first.removed);
  for (const [tag, time] of second.removed) removed.set(tag, Math.max(time, removed.get(tag) ?? 0));
  const items = new Map([...first.items, ...second.items].filter(([tag]) => !removed.has(tag)));
  return { items: [...items].sort(byTag), removed: [...removed].sort(byTag) };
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
