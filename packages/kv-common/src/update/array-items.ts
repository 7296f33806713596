/**
 * Follows the items of an array from its stored form to the function of an `update`, and from there
 * to the function's result. `json-merge.ts` needs this to restore each item's *hidden fields*, the
 * stored fields that the schema strips.
 */
import { contentOf, hasFields, hasParts, isSameJson } from "../values/value-parts.js";

const ID_FIELDS = ["id", "_id", "uuid"];

/** For each item of an array, the index of the item in an earlier version that it comes from. */
type Origins = (number | undefined)[];

export interface ItemMatch {
  readonly origins: Readonly<Origins>;
  /** Old items without a match, which may have been removed, or changed into a new item. */
  readonly doubtful: readonly number[];
}

/**
 * Matches the items of a function's result to those of its argument, by equal content or by ID.
 * @param storedAt gives the stored form of an old item. Only a stored ID proves a removal, since a
 *   schema may generate IDs.
 * @param known the origins that object identity has settled
 */
export function matchItems(
  before: readonly unknown[],
  after: readonly unknown[],
  storedAt: (index: number) => unknown,
  known: Readonly<Origins>,
): ItemMatch {
  const origins = [...known];
  matchBy(contentOf, before, after, origins, storedAt);
  const [oldIds, newIds] = [indexesBy(before, idOf), indexesBy(after, idOf)];
  const uniqueIdOf = (item: unknown): string | undefined => {
    const id = idOf(item);
    return [oldIds, newIds].some((ids) => (ids.get(id)?.length ?? 0) > 1) ? undefined : id;
  };
  matchBy(uniqueIdOf, before, after, origins);
  const unmatched = unmatchedIn(before, origins);
  const added = after.filter((_, at) => origins[at] === undefined);
  if (added.length === 0) return { origins, doubtful: [] };
  const haveIds = added.every((item) => uniqueIdOf(item) !== undefined);
  const doubtful = unmatched.filter((index) => !haveIds || idOf(storedAt(index)) === undefined);
  if (!areCopiesOfTwins(before, doubtful, added, storedAt)) return { origins, doubtful };
  return { origins: origins.map((origin) => origin ?? doubtful.shift()), doubtful: [] };
}

/**
 * Whether the `lost` items are all the items of one stored form, and `added` has the same changed
 * copy for each. It then makes no difference which copy comes from which. An item that has none of
 * their strings is no copy.
 */
function areCopiesOfTwins(
  before: readonly unknown[],
  lost: readonly number[],
  added: readonly unknown[],
  storedAt: (index: number) => unknown,
): boolean {
  const [first = -1] = lost;
  const original = before[first];
  if (lost.length < 2 || lost.length !== added.length || !hasFields(original)) return false;
  const stored = before.map((_, index) => contentOf(storedAt(index)));
  const isTwin = (index: number): boolean => stored[index] === stored[first];
  if (!lost.every(isTwin) || [...before.keys()].filter(isTwin).length > lost.length) return false;
  const texts = Object.keys(original).filter((name) => typeof original[name] === "string");
  return added.every(
    (item) =>
      hasFields(item) &&
      isSameJson(item, added[0]) &&
      idOf(item) === idOf(original) &&
      (texts.length === 0 || texts.some((name) => item[name] === original[name])),
  );
}

/**
 * Finds the items of `seen` in the stored array, which the schema may have sorted or filtered. An
 * item is found by its content, by its ID, by the values that the schema has left as they are, and
 * otherwise by its order.
 * @returns in `sources` the stored index of each seen item, or -1, and in `omitted` the indexes of
 *   the stored items that were not seen, from last to first
 */
export function findStored(
  stored: readonly unknown[],
  seen: readonly unknown[],
): { sources: number[]; omitted: number[] } {
  const origins: Origins = seen.map(() => undefined);
  matchBy(contentOf, stored, seen, origins);
  matchBy(idOf, stored, seen, origins);
  const open = seen.filter((_, at) => origins[at] === undefined);
  const candidates = unmatchedIn(stored, origins).map((index) => stored[index]);
  const converted = convertedPlaces(candidates, open);
  const shown = new Set(open.flatMap((item) => leavesOf(item)).map(([place]) => place));
  const unconverted = (item: unknown): string =>
    contentOf(
      Object.fromEntries(
        leavesOf(item).filter(([place]) => shown.has(place) && !converted.has(place)),
      ),
    );
  matchBy(unconverted, stored, seen, origins);
  const omitted = unmatchedIn(stored, origins).reverse();
  return { sources: origins.map((source) => source ?? omitted.pop() ?? -1), omitted };
}

/** The places within the items of `seen` that have a value which the stored items lack there. */
function convertedPlaces(stored: readonly unknown[], seen: readonly unknown[]): Set<string> {
  const leavesIn = (items: readonly unknown[]) => items.flatMap((item) => leavesOf(item));
  const available = indexesBy(leavesIn(stored), contentOf);
  const missing = leavesIn(seen).filter(
    (leaf) => available.get(contentOf(leaf))?.pop() === undefined,
  );
  return new Set(missing.map(([place]) => place));
}

function leavesOf(value: unknown, place = ""): [place: string, value: unknown][] {
  if (!hasParts(value)) return [[place, value]];
  return Object.entries(value).flatMap(([name, part]) => leavesOf(part, `${place}.${name}`));
}

/**
 * Adds to `origins` the unmatched items that have the same name. Items of one name keep their order.
 * @param storedAt if given, items that differ in the store are not taken for each other
 */
function matchBy(
  nameOf: (item: unknown) => string | undefined,
  before: readonly unknown[],
  after: readonly unknown[],
  origins: Origins,
  storedAt?: (index: number) => unknown,
): void {
  const taken = new Set(origins);
  const old = indexesBy(before, (item, at) => (taken.has(at) ? undefined : nameOf(item)));
  const open = indexesBy(after, (item, at) =>
    origins[at] === undefined ? nameOf(item) : undefined,
  );
  for (const [name, places] of open) {
    const equal = new Set(old.get(name));
    // Some of several equal-looking objects were removed. If their stored forms differ, nothing
    // tells which of them remain, so they stay unmatched.
    const isThinned = equal.size > places.length && hasFields(after[places[0] ?? -1]);
    if (storedAt && isThinned && new Set([...equal].map((at) => contentOf(storedAt(at)))).size > 1)
      continue;
    // If only some of several equal items remain, prefer those that are still at the same index.
    const stayed = new Set(
      equal.size === places.length ? [] : places.filter((at) => equal.delete(at)),
    );
    const others = equal.values();
    for (const at of places) origins[at] = stayed.has(at) ? at : others.next().value;
  }
}

function unmatchedIn(before: readonly unknown[], origins: Readonly<Origins>): number[] {
  const taken = new Set(origins);
  return [...before.keys()].filter((index) => !taken.has(index));
}

function indexesBy<T>(
  items: readonly T[],
  nameOf: (item: T, index: number) => string | undefined,
): Map<string | undefined, number[]> {
  const found = new Map<string | undefined, number[]>();
  for (const [index, item] of items.entries()) {
    const name = nameOf(item, index);
    if (name !== undefined && found.get(name)?.push(index) === undefined) found.set(name, [index]);
  }
  return found;
}

/** The content of an item's ID field, if it has one. */
export function idOf(item: unknown): string | undefined {
  if (!hasFields(item)) return undefined;
  const field = ID_FIELDS.find((name) => Object.hasOwn(item, name));
  const id = field && item[field];
  return id === undefined || id === null ? undefined : contentOf(id);
}
