/** Inspects values that may hold more than JSON data, such as a schema's output. It runs in browsers too. */
import { isRecord } from "@titan/platform/portable-checks";

export type Parts = Record<string, unknown>;

/** The depth at which a walk stops, so that a circular reference cannot make it endless. */
const MAX_DEPTH = 256;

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
 * Serializes a value for comparison. The text ignores the order of fields, and supports bigints,
 * maps and sets.
 */
export function contentOf(value: unknown): string {
  return JSON.stringify(value, (_, part: unknown) => {
    if (typeof part === "bigint") return { bigint: String(part) };
    if (part instanceof Map || part instanceof Set) return [...part];
    if (!hasParts(part) || Array.isArray(part)) return part;
    return Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
}

/** Compares two JSON values, and ignores the order of their fields. */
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
