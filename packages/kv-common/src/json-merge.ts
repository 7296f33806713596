/** Merges three JSON values: the stored one, a schema's reading of it, and that reading's next version. */
import { isRecord } from "@titan/platform";
import { matchItems } from "./guesses/array-items.js";
import type { JsonPath } from "./json-path.js";

/** A difference that the schema has made, and the function of the `update` has not. */
export interface Effect {
  /** The schema has stripped a field, omitted an array item, replaced a value or added a field. */
  readonly kind: "stripped" | "omitted" | "replaced" | "added";
  /** The place in the stored value. */
  readonly path: JsonPath;
  /** What is stored there or, for an added field, what was added. */
  readonly value: unknown;
  /** The enclosing array item, if it was not found again. Such an effect cannot be undone. */
  readonly lostItem?: JsonPath;
}

type Undoes = (effect: Effect) => boolean;
type Versions<T> = readonly [stored: T, seen: T, next: T];

interface Merging {
  readonly undoes: Undoes;
  /** For items of `next`, the item of `seen` that was the same object. */
  readonly identities: ReadonlyMap<unknown, unknown> | undefined;
}

/** Ignores the order of fields. */
export function isSameJson(a: unknown, b: unknown): boolean {
  if (Array.isArray(a) && Array.isArray(b)) {
    return a.length === b.length && a.every((item, at) => isSameJson(item, b[at]));
  }
  if (!isRecord(a) || !isRecord(b)) return a === b;
  const fields = Object.keys(a);
  const isShared = (field: string): boolean =>
    Object.hasOwn(b, field) && isSameJson(a[field], b[field]);
  return fields.length === Object.keys(b).length && fields.every(isShared);
}

/** The places at which two values differ. */
export function differences(a: unknown, b: unknown, place = ""): string[] {
  if (Array.isArray(a) && Array.isArray(b) && a.length === b.length)
    return [...new Set(a.flatMap((item, at) => differences(item, b[at], `${place}[]`)))];
  if (!isRecord(a) || !isRecord(b)) return a === b ? [] : [place];
  return Object.keys({ ...a, ...b }).flatMap((one) =>
    differences(a[one], b[one], `${place}.${one}`),
  );
}

/** `next` without the effects that `undoes` selects. It changes none of the versions. */
export function mergeJson(versions: Versions<unknown>, path: JsonPath, merging: Merging): unknown {
  const [stored, seen, next] = versions;
  if (isSameJson(stored, seen)) return next;
  if (versions.every(isRecord)) return mergeFields(versions as Versions<never>, path, merging);
  if (versions.every(Array.isArray)) return mergeItems(versions as Versions<never>, path, merging);
  const isKept =
    isSameJson(seen, next) && merging.undoes({ kind: "replaced", path, value: stored });
  return isKept ? stored : next;
}

function mergeFields(
  [stored, seen, next]: Versions<Record<string, unknown>>,
  path: JsonPath,
  merging: Merging,
): unknown {
  const { undoes } = merging;
  const fields = new Map(Object.entries(next));
  for (const [field, value] of fields) {
    if (!Object.hasOwn(seen, field)) continue;
    const at = [...path, field];
    if (Object.hasOwn(stored, field)) {
      fields.set(field, mergeJson([stored[field], seen[field], value], at, merging));
    } else if (isSameJson(seen[field], value) && undoes({ kind: "added", path: at, value })) {
      fields.delete(field);
    }
  }
  for (const [field, value] of Object.entries(stored)) {
    if (Object.hasOwn(seen, field) || Object.hasOwn(next, field)) continue;
    if (undoes({ kind: "stripped", path: [...path, field], value })) fields.set(field, value);
  }
  return Object.fromEntries(fields);
}

function mergeItems(
  [stored, seen, next]: Versions<unknown[]>,
  path: JsonPath,
  merging: Merging,
): unknown {
  const { undoes } = merging;
  // A schema may sort or filter, so the items that were seen are first found in the stored array.
  const found = matchItems(stored.map(narrowingTo(seen)), seen).origins;
  const taken = new Set(found);
  const omitted = [...stored.keys()].filter((index) => !taken.has(index)).reverse();
  const sources = found.map((source) => source ?? omitted.pop() ?? -1);
  const isMoved = omitted.length > 0 || sources.some((source, index) => source !== index);
  if (isMoved && isSameJson(seen, next) && undoes({ kind: "replaced", path, value: stored })) {
    return stored;
  }
  const mergeItem = (index: number | undefined, item: unknown, choose: Undoes): unknown => {
    const source = sources[index ?? -1] ?? -1;
    if (index === undefined || source < 0) return item;
    return mergeJson([stored[source], seen[index], item], [...path, source], {
      ...merging,
      undoes: choose,
    });
  };
  const storedAt = (index: number): unknown => stored[sources[index] ?? -1];
  const { origins, doubtful } = matchItems(seen, next, storedAt, sameObjects(seen, next, merging));
  for (const index of doubtful) {
    const successor = index < next.length && origins[index] === undefined ? next : seen;
    const report: Undoes = (effect) => undoes({ ...effect, lostItem: [...path, index] });
    if (typeof seen[index] === "object") mergeItem(index, successor[index], report);
  }
  const items = next.map((item, at) => [mergeItem(origins[at], item, undoes)]);
  const places = new Map(origins.map((index, at) => [sources[index ?? -1], at]));
  items.push([]);
  // An omitted item goes before the one that followed it, or else as near its index as possible.
  const end = origins.findLastIndex((index) => index !== undefined) + 1;
  const isOmitted = new Set(omitted);
  let before: number | undefined;
  for (let source = stored.length - 1; source >= 0; source--) {
    before = places.get(source) ?? before;
    const value = stored[source];
    if (isOmitted.has(source) && undoes({ kind: "omitted", path: [...path, source], value })) {
      items[before ?? Math.min(Math.max(end, source), next.length)]?.unshift(value);
    }
  }
  return items.flat();
}

/** For each item of `next`, the index in `seen` of the same object. A repeated object counts once. */
function sameObjects(
  seen: readonly unknown[],
  next: readonly unknown[],
  { identities }: Merging,
): (number | undefined)[] {
  const indexes = new Map(seen.map((item, index) => [item, index]));
  return next.map((item) => {
    const origin = identities?.get(item);
    const index = indexes.get(origin);
    indexes.delete(origin);
    return index;
  });
}

/** Makes a function that reduces a value to the fields that any of `samples` has, in their order. */
function narrowingTo(samples: readonly unknown[]): (value: unknown) => unknown {
  if (samples.length === 0) return (value) => value;
  const parts = new Map<string, unknown[]>();
  for (const [field, part] of samples.filter(isRecord).flatMap(Object.entries)) {
    const known = parts.get(field) ?? [];
    known.push(part);
    parts.set(field, known);
  }
  const fields = [...parts].map(([field, known]) => [field, narrowingTo(known)] as const);
  const narrowItem = narrowingTo(samples.filter(Array.isArray).flat());
  return (value) => {
    if (!isRecord(value)) return Array.isArray(value) ? value.map(narrowItem) : value;
    const present = fields.filter(([field]) => Object.hasOwn(value, field));
    return Object.fromEntries(present.map(([field, narrow]) => [field, narrow(value[field])]));
  };
}
