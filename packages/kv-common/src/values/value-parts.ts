/** Inspects values that may hold more than JSON data, such as a schema's output. It runs in browsers too. */
import { kindOf } from "@titan/platform/portable-checks";
import { formatPath, type JsonPath } from "./json-path.js";
import { keptTypeOf, untyped } from "./kept-types.js";

export type Parts = Record<string, unknown>;

/** The most levels of a value. Walks stop there, so that a circular reference cannot make them endless. */
export const MAX_DEPTH = 1000;

/** The result of `run`, or `undefined` if it throws. */
export function attempt<T>(run: () => T): T | undefined {
  try {
    return run();
  } catch {
    return undefined;
  }
}

/** Whether `value` is an array or object that JSON stores part by part, unlike a date or a map. */
export function hasParts(value: unknown): value is Parts {
  if (typeof value !== "object" || value === null) return false;
  if (typeof (value as { toJSON?: unknown }).toJSON === "function") return false;
  if (Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype) return true;
  return Object.prototype.toString.call(value) === "[object Object]";
}

/** As {@link hasParts}, but not for an array. */
export function hasFields(value: unknown): value is Parts {
  return hasParts(value) && !Array.isArray(value);
}

/** Whether `value` is an array or object without a class of its own, in any realm. */
export function isPlainObject(value: unknown): value is Parts {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return true;
  // Each realm's `Array.prototype` is an array, and its `Object.prototype` has no prototype.
  if (Array.isArray(value)) return Array.isArray(prototype);
  return (
    Object.getPrototypeOf(prototype) === null &&
    Object.keys(prototype as object).length === 0 &&
    kindOf(value) === "Object"
  );
}

/** Names the type of a value for a message. */
export function typeNameOf(value: unknown): string {
  if (typeof value !== "object") return typeof value;
  return value === null ? "null" : value.constructor?.name || "object";
}

/** Whether `value` holds nothing that needs a conversion, such as a date or a bigint. */
export function isPlainData(value: unknown, depth: number = 0): boolean {
  if (typeof value !== "object" || value === null) return typeof value !== "bigint";
  if (!hasParts(value) || depth > MAX_DEPTH) return false;
  return Object.values(value).every((part) => isPlainData(part, depth + 1));
}

export function hasSymbol(value: unknown): boolean {
  const found = new Set([value]);
  for (const one of found) {
    for (const part of hasParts(one) ? Object.values(one) : []) {
      if (typeof part === "symbol") return true;
      if (typeof part === "object") found.add(part);
    }
  }
  return false;
}

/** Replaces the items or fields of `value` in a copy. If none changes, it returns `value` itself. */
export function mapParts(value: Parts, map: (part: unknown, name: string) => unknown): unknown {
  const parts = Object.entries(value).map(([name, part]) => [name, map(part, name)] as const);
  if (parts.every(([name, part]) => part === value[name])) return value;
  const fields = Object.fromEntries(parts);
  return Array.isArray(value) ? Object.assign([...value], fields) : fields;
}

/**
 * Serializes a value for comparison. The text ignores the order of fields, and supports kept types,
 * maps and sets.
 */
export function contentOf(value: unknown): string {
  return JSON.stringify(value, function (this: Parts, name, json: unknown) {
    // `JSON.stringify` has already applied `toJSON`.
    const type = keptTypeOf(this[name]);
    if (type !== undefined) return { [`#${type.name}`]: untyped(this[name]) ?? null };
    if (json instanceof Map || json instanceof Set) return [...json];
    if (!hasParts(json) || Array.isArray(json)) return json;
    return Object.fromEntries(Object.entries(json).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
}

/** Compares stored data, including its kept types, and ignores the order of its fields. */
export function isSameJson(a: unknown, b: unknown): boolean {
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return a === b;
  if (Array.isArray(a) || Array.isArray(b)) {
    const isSameLength = Array.isArray(a) && Array.isArray(b) && a.length === b.length;
    return isSameLength && a.every((item, at) => isSameJson(item, b[at]));
  }
  if (!hasParts(a) || !hasParts(b))
    return (
      keptTypeOf(a) === keptTypeOf(b) && JSON.stringify(untyped(a)) === JSON.stringify(untyped(b))
    );
  const fields = Object.keys(a);
  const isShared = (field: string): boolean =>
    Object.hasOwn(b, field) && isSameJson(a[field], b[field]);
  return fields.length === Object.keys(b).length && fields.every(isShared);
}

/**
 * Describes the first part of `given` that has another type in `read`, among those that JSON lacks.
 * A `Buffer` may become a `Uint8Array`. Parts that `read` lacks do not count.
 * @param isContainer whether only the parts of an object count, and not its own type
 */
export function findChangedType(
  given: unknown,
  read: unknown,
  isContainer: (part: unknown) => boolean = (part) => isPlainObject(part) && hasParts(part),
): string | undefined {
  const path: JsonPath = [];
  const visited = new Set<unknown>();
  const find = (part: unknown, other: unknown): string | undefined => {
    if (isJsonScalar(part) || other === undefined || Object.is(part, other)) return undefined;
    if (!isContainer(part) && !hasSameType(part, other)) {
      const result = isPlainObject(other) ? "plain data" : typeNameOf(other);
      return `${formatPath(path) || "the value"}: this ${typeNameOf(part)} would read back as ${result}`;
    }
    if (typeof part !== "object" || visited.has(part)) return undefined;
    visited.add(part);
    const [parts, others] = [partsOf(part), partsOf(other)];
    for (const name of Object.keys(parts)) {
      path.push(Array.isArray(parts) ? Number(name) : name);
      const change = find(parts[name], others[name]);
      if (change !== undefined) return change;
      path.pop();
    }
    return undefined;
  };
  return find(given, read);
}

function isJsonScalar(value: unknown): boolean {
  if (typeof value === "number") return Number.isFinite(value);
  return value === null || (typeof value !== "object" && typeof value !== "bigint");
}

function hasSameType(a: unknown, b: unknown): boolean {
  const nameOf = (one: unknown): string =>
    keptTypeOf(one)?.name.replace("Buffer", "Uint8Array") ?? typeNameOf(one);
  return nameOf(a) === nameOf(b) && hasParts(a) === hasParts(b);
}

function partsOf(value: unknown): Parts {
  if (value instanceof Map || value instanceof Set) return [...value] as never;
  return hasParts(value) ? value : {};
}

const classes = new WeakMap<object, boolean>();

/** Whether the class with this prototype has methods or accessors, which JSON drops. */
export function hasMethods(prototype: object): boolean {
  const known = classes.get(prototype);
  if (known !== undefined) return known;
  let found = false;
  // The last prototype of the chain is the `Object.prototype` of some realm.
  for (let at = prototype; Object.getPrototypeOf(at) !== null; at = Object.getPrototypeOf(at)) {
    for (const [field, member] of Object.entries(Object.getOwnPropertyDescriptors(at)))
      found ||= "get" in member || (typeof member.value === "function" && field !== "constructor");
  }
  classes.set(prototype, found);
  return found;
}
