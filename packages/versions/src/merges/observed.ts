/**
 * The state shared by the set and the map. Each addition has a unique tag, and a removal records the
 * tags that it observed. A version vector cannot replace those tombstones, because a client may
 * read a state that lacks its own earlier change.
 */
import { warnOnce, wrongType } from "@titan/platform/portable-checks";
import { type ChangeOptions, currentTime } from "./tag.js";
import {
  isChained,
  nextTag,
  removedAtOf,
  type Tombstone,
  Tombstones,
  toStored,
} from "./tombstones.js";

/** Tagged items and the tombstones of removed ones, both sorted by tag. */
export interface Observed<T> {
  readonly items: readonly (readonly [tag: string, item: T])[];
  readonly removed: readonly (readonly [tag: string, removedAtMs: number])[];
}

/** About 200 kB, a fifth of the default limit of a value. */
const WARNING_TOMBSTONES = 4_096;

function byTag([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number {
  return a < b ? -1 : Number(a > b);
}

const isTagged = (entry: unknown): boolean => Array.isArray(entry) && typeof entry[0] === "string";
const isTombstone = (entry: Tombstone): boolean => isTagged(entry) && typeof entry[1] === "number";

/**
 * Treats `undefined` as empty, and refuses a value of another type.
 * @param name of the argument, for the message
 */
export function checked<T>(
  name: string,
  state: Observed<T> | undefined,
  isItem?: (item: T) => boolean,
): Observed<T> {
  if (state === undefined) return { items: [], removed: [] };
  const { items, removed }: Observed<T> = state ?? {};
  const isValid =
    Array.isArray(items) &&
    Array.isArray(removed) &&
    items.every((entry: readonly [string, T]) => isTagged(entry) && (isItem?.(entry[1]) ?? true)) &&
    removed.every(isTombstone);
  if (isValid) return state;
  const type = isItem === undefined ? "ORSet" : "ORMap";
  throw new TypeError(
    `${name} was not created by ${type}; pass a result of its functions, or undefined to start`,
  );
}

/** Drops the items that are removed, and the tombstones that others imply. */
function compact<T>(items: Observed<T>["items"], removed: readonly Tombstone[]): Observed<T> {
  const tombstones = new Tombstones(removed);
  return { items: items.filter(([tag]) => !tombstones.cover(tag)), removed: tombstones.needed };
}

/**
 * Returns the state without the removed items that a merge by an older release can leave behind.
 */
export function stateOf<T>({ items, removed }: Observed<T>): Observed<T> {
  return items.some(([tag]) => isChained(tag)) ? compact(items, removed) : { items, removed };
}

export function removeItems<T>(
  state: Observed<T>,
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
  const result = compact(items, removed.sort(byTag));
  if (result.removed.length > WARNING_TOMBSTONES) {
    warnOnce(
      `an ORSet or ORMap has over ${WARNING_TOMBSTONES} tombstones, and grows until it is too large to store; drop old ones with prune()`,
      "TitanValueWarning",
    );
  }
  return result;
}

/** @param key is equal for exactly the items that `matches` accepts */
export function replaceItems<T>(
  state: Observed<T>,
  key: string,
  matches: (item: T) => boolean,
  item: T,
  options?: ChangeOptions,
): Observed<T> {
  const { items, removed } = removeItems(state, matches, options);
  const tag = nextTag(key, state.items.at(-1)?.[0], removed, options);
  return { items: [...items, [tag, item]], removed };
}

export function mergeObserved<T>(first: Observed<T>, second: Observed<T>): Observed<T> {
  const removed = new Map(first.removed.map(toStored));
  for (const [tag, time] of second.removed.map(toStored)) {
    removed.set(tag, Math.max(time, removed.get(tag) ?? 0));
  }
  const items = new Map([...first.items, ...second.items]);
  return compact([...items].sort(byTag), [...removed].sort(byTag));
}

export function pruneObserved<T>(state: Observed<T>, removedBeforeMs: number): Observed<T> {
  if (typeof removedBeforeMs !== "number" || Number.isNaN(removedBeforeMs)) {
    throw wrongType(
      "removedBeforeMs",
      "a number",
      removedBeforeMs,
      "prune() takes a time in milliseconds since 1970",
    );
  }
  const { items, removed } = stateOf(state);
  return { items, removed: removed.filter((one) => removedAtOf(one) >= removedBeforeMs) };
}
