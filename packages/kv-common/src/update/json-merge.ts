/**
 * The three-way merge behind an `update` under a schema. It compares these JSON values:
 *
 * - `stored`: the value in the store, such as `{ n: 1, extra: true }`.
 * - `seen`: the schema's output for it, which the update's function received: `{ n: 1 }`.
 * - `next`: the schema's output for the function's result: `{ n: 2 }`.
 *
 * Each difference between `stored` and `seen` is an *effect* of the schema; here it has stripped
 * `extra`. To *undo* an effect is to restore the stored state there, which gives
 * `{ n: 2, extra: true }`. `merge-update.ts` decides which effects are undone.
 */
import type { JsonPath } from "../values/json-path.js";
import { contentOf, hasFields, hasParts, isSameJson, mapParts } from "../values/value-parts.js";
import { findStored, matchItems } from "./array-items.js";

/**
 * A difference from the stored value that was caused by the schema, not by the update's function.
 */
export interface Effect {
  /** The schema has stripped a field, omitted an array item, replaced a value or added a field. */
  readonly kind: "stripped" | "omitted" | "replaced" | "added";
  /** The place in the stored value. */
  readonly path: JsonPath;
  /** What is stored there or, for an added field, what was added. */
  readonly value: unknown;
  /** What the schema has put in the place of a replaced value. */
  readonly seen?: unknown;
  /**
   * The path of the enclosing array item, if `next` has no match for that item. Such an effect
   * cannot be undone.
   */
  readonly lostItem?: JsonPath;
  /** Whether the enclosing item is now in another array, which may have another schema. */
  readonly hasMoved?: boolean;
  /** Whether the function saw a stripped value under another name, or an omitted item's duplicate. */
  readonly isShown?: boolean;
}

type Undoes = (effect: Effect) => boolean;
type Versions<T> = readonly [stored: T, seen: T, next: T];

/** An array item that the schema reads differently from how it is stored. */
interface StoredItem {
  readonly stored: unknown;
  readonly path: JsonPath;
}

/** The origin of an item that comes from another array. */
const ELSEWHERE = -1;

interface Merging {
  readonly undoes: Undoes;
  /** For items of `next`, the item of `seen` that was the same object. */
  readonly identities: ReadonlyMap<unknown, unknown> | undefined;
  /** The items of `seen` that keep their stored form if they move to another array. */
  readonly movable: ReadonlyMap<unknown, StoredItem> | undefined;
  /** Called for each replaced value whose stored form the result does not keep. */
  readonly onOverwritten?: ((effect: Effect) => void) | undefined;
}

/** The places at which two values differ, such as `.items[].sku`. */
export function differences(a: unknown, b: unknown, place = ""): string[] {
  if (Array.isArray(a) && Array.isArray(b) && a.length === b.length)
    return [...new Set(a.flatMap((item, at) => differences(item, b[at], `${place}[]`)))];
  if (!hasFields(a) || !hasFields(b)) return isSameJson(a, b) ? [] : [place];
  return Object.keys({ ...a, ...b }).flatMap((one) =>
    differences(a[one], b[one], `${place}.${one}`),
  );
}

/** `next` without the effects that `undoes` selects. It changes none of the versions. */
export function mergeJson(versions: Versions<unknown>, path: JsonPath, merging: Merging): unknown {
  const [stored, seen, next] = versions;
  if (isSameJson(stored, seen)) return mergeNew(next, merging);
  if (versions.every(hasFields)) return mergeFields(versions as Versions<never>, path, merging);
  if (versions.every(Array.isArray)) return mergeItems(versions as Versions<never>, path, merging);
  const effect: Effect = { kind: "replaced", path, value: stored, seen };
  if (isSameJson(seen, next) && merging.undoes(effect)) return stored;
  merging.onOverwritten?.(effect);
  return hasParts(next) ? mapParts(next, (part) => mergeNew(part, merging)) : next;
}

/** Finds the stored form of the items of `seen` that occur exactly once in the next version. */
export function movableItems(
  stored: unknown,
  seen: unknown,
  identities: ReadonlyMap<unknown, unknown>,
): Map<unknown, StoredItem> {
  const counts = new Map<unknown, number>();
  for (const origin of identities.values()) counts.set(origin, (counts.get(origin) ?? 0) + 1);
  const items = new Map<unknown, StoredItem>();
  const visit = (part: unknown, read: unknown, path: JsonPath): void => {
    if (isSameJson(part, read)) return;
    if (counts.get(read) === 1 && typeof path.at(-1) === "number")
      items.set(read, { stored: part, path });
    if (Array.isArray(part) && Array.isArray(read)) {
      for (const [index, source] of findStored(part, read).sources.entries())
        if (source >= 0) visit(part[source], read[index], [...path, source]);
    } else if (hasFields(part) && hasFields(read)) {
      for (const field of Object.keys(read)) visit(part[field], read[field], [...path, field]);
    }
  };
  if (counts.size > 0) visit(stored, seen, []);
  return items;
}

/**
 * Merges a part of `next` where the schema has hidden nothing. The part may still contain items
 * that were moved from other arrays, and those get their hidden fields back.
 */
function mergeNew(next: unknown, merging: Merging): unknown {
  const { identities, movable } = merging;
  if (!movable?.size || !hasParts(next)) return next;
  const seen = identities?.get(next);
  const item = movable.get(seen);
  if (item === undefined) return mapParts(next, (part) => mergeNew(part, merging));
  const undoes: Undoes = (effect) => merging.undoes({ ...effect, hasMoved: true });
  return mergeJson([item.stored, seen, next], item.path, { ...merging, undoes });
}

function mergeFields(
  [stored, seen, next]: Versions<Record<string, unknown>>,
  path: JsonPath,
  merging: Merging,
): unknown {
  const { undoes } = merging;
  const fields = new Map(Object.entries(next));
  for (const [field, value] of fields) {
    const wasSeen = Object.hasOwn(seen, field);
    const at = [...path, field];
    if (wasSeen && Object.hasOwn(stored, field)) {
      fields.set(field, mergeJson([stored[field], seen[field], value], at, merging));
    } else if (
      wasSeen &&
      isSameJson(seen[field], value) &&
      undoes({ kind: "added", path: at, value })
    ) {
      fields.delete(field);
    } else {
      fields.set(field, mergeNew(value, merging));
    }
  }
  const added = Object.keys(seen).filter((field) => !Object.hasOwn(stored, field));
  for (const [field, value] of Object.entries(stored)) {
    if (Object.hasOwn(seen, field) || Object.hasOwn(next, field)) continue;
    const isShown = added.some((other) => isSameJson(seen[other], value));
    if (undoes({ kind: "stripped", path: [...path, field], value, isShown }))
      fields.set(field, value);
  }
  return Object.fromEntries(fields);
}

function mergeItems(
  [stored, seen, next]: Versions<unknown[]>,
  path: JsonPath,
  merging: Merging,
): unknown {
  const { undoes } = merging;
  const { sources, omitted } = findStored(stored, seen);
  const isMoved = omitted.length > 0 || sources.some((source, index) => source !== index);
  if (
    isMoved &&
    isSameJson(seen, next) &&
    undoes({ kind: "replaced", path, value: stored, seen })
  ) {
    return stored;
  }
  const mergeItem = (index: number | undefined, item: unknown, how: Merging): unknown => {
    const source = sources[index ?? -1] ?? -1;
    if (index === undefined || source < 0) return mergeNew(item, how);
    return mergeJson([stored[source], seen[index], item], [...path, source], how);
  };
  const storedAt = (index: number): unknown => stored[sources[index] ?? -1];
  const { origins, doubtful } = matchItems(seen, next, storedAt, sameObjects(seen, next, merging));
  for (const index of doubtful) {
    if (merging.movable?.has(seen[index])) continue;
    const successor = index < next.length && origins[index] === undefined ? next : seen;
    const report: Undoes = (effect) => undoes({ ...effect, lostItem: [...path, index] });
    // An item that is no object has no hidden fields, unless it is JSON text.
    const how = hasParts(seen[index]) ? report : () => false;
    mergeItem(index, successor[index], { ...merging, undoes: how, movable: undefined });
  }
  const items = next.map((item, at) => [mergeItem(origins[at], item, merging)]);
  const places = new Map(origins.map((index, at) => [sources[index ?? -1], at]));
  items.push([]);
  // Reinsert an omitted item before the item that followed it, or else as near to its old index as
  // possible.
  const end = origins.findLastIndex((index) => index !== undefined && index !== ELSEWHERE) + 1;
  const isOmitted = new Set(omitted);
  const shown = new Set(omitted.length > 0 ? seen.map(contentOf) : []);
  let before: number | undefined;
  for (let source = stored.length - 1; source >= 0; source--) {
    before = places.get(source) ?? before;
    if (!isOmitted.has(source)) continue;
    const value = stored[source];
    const isShown = shown.has(contentOf(value));
    if (undoes({ kind: "omitted", path: [...path, source], value, isShown })) {
      items[before ?? Math.min(Math.max(end, source), next.length)]?.unshift(value);
    }
  }
  return items.flat();
}

/** For each item of `next`, the index in `seen` of the same object. A repeated object counts once. */
function sameObjects(
  seen: readonly unknown[],
  next: readonly unknown[],
  { identities, movable }: Merging,
): (number | undefined)[] {
  const indexes = new Map(seen.map((item, index) => [item, index]));
  return next.map((item) => {
    const origin = identities?.get(item);
    const index = indexes.get(origin);
    indexes.delete(origin);
    return index ?? (movable?.has(origin) ? ELSEWHERE : undefined);
  });
}
