/** Compares the values of a live query, so that an equal one is not delivered again. */
import { isDate } from "@titan/kv-common";

/** A value may have cycles, so those that are nested more deeply count as different. */
const MAX_DEPTH = 64;

/**
 * Compares values deeply. Two instances of a class other than `Date` count as different, since
 * their state may be private.
 */
export function isSameValue(a: unknown, b: unknown, depth: number = 0): boolean {
  if (Object.is(a, b)) return true;
  if (isDate(a) && isDate(b)) return a.getTime() === b.getTime();
  if (!isPlain(a) || !isPlain(b) || depth === MAX_DEPTH) return false;
  const names = Object.keys(a);
  if (Array.isArray(a) !== Array.isArray(b) || names.length !== Object.keys(b).length) return false;
  return names.every((name) => Object.hasOwn(b, name) && isSameValue(a[name], b[name], depth + 1));
}

/** Marks the copy of a built-in object, which no plain value can then equal. */
const BUILT_IN = Symbol("built-in");

/**
 * Copies a value for {@link isSameValue}, because its reader may change it. Maps, sets and the
 * values of `Temporal` become arrays. A cycle or an instance of another class equals nothing.
 */
export function comparable(value: unknown, ancestors: object[] = []): unknown {
  if (isDate(value)) return new Date(value);
  if (typeof value !== "object" || value === null) return value;
  if (ancestors.includes(value) || ancestors.length === MAX_DEPTH) return Symbol("unequal");
  const path = [...ancestors, value];
  const copy = (one: unknown): unknown => comparable(one, path);
  if (Array.isArray(value)) return value.map(copy);
  if (isPlain(value))
    return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, copy(one)]));
  const tag = String(Reflect.get(value, Symbol.toStringTag));
  if (tag === "Map" || tag === "Set")
    return [BUILT_IN, tag, Array.from(value as Iterable<unknown>, copy)];
  return tag.startsWith("Temporal.") ? [BUILT_IN, tag, JSON.stringify(value)] : Symbol("unequal");
}

function isPlain(value: unknown): value is Record<string, unknown> {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return Array.isArray(value) || prototype === Object.prototype || prototype === null;
}
