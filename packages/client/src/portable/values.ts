/** The type checks and the deep comparison of `node:util`. */
import { Bytes } from "./bytes.js";

function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/** Tags work across realms, where `instanceof` does not. */
function tagged(...tags: readonly string[]): (value: unknown) => boolean {
  return (value) => typeof value === "object" && tags.includes(tagOf(value));
}

export const types = {
  isAnyArrayBuffer: tagged("ArrayBuffer", "SharedArrayBuffer"),
  isBoxedPrimitive: tagged("Number", "String", "Boolean", "BigInt", "Symbol"),
  isDate: tagged("Date"),
  isMap: tagged("Map"),
  isNativeError: tagged("Error"),
  isRegExp: tagged("RegExp"),
  isSet: tagged("Set"),
  isUint8Array: (value: unknown): boolean =>
    ArrayBuffer.isView(value) && tagOf(value) === "Uint8Array",
};

type Pair = readonly [object, object];

export function isDeepStrictEqual(left: unknown, right: unknown): boolean {
  return isEqual(left, right, []);
}

/** @param open the pairs being compared, which count as equal when a cycle returns to them */
function isEqual(a: unknown, b: unknown, open: readonly Pair[]): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Object.getPrototypeOf(a) !== Object.getPrototypeOf(b) || tagOf(a) !== tagOf(b)) return false;
  if (open.some((pair) => pair[0] === a && pair[1] === b)) return true;
  const within = [...open, [a, b] as const];
  if (ArrayBuffer.isView(a) || types.isAnyArrayBuffer(a)) return bytesOf(a).equals(bytesOf(b));
  if (types.isMap(a) || types.isSet(a)) {
    if (!hasSameItems(a as Set<unknown>, b as Set<unknown>, within)) return false;
  } else if (contentOf(a) !== undefined && !Object.is(contentOf(a), contentOf(b))) return false;
  const [keys, others] = [keysOf(a), keysOf(b)];
  const isSame = (key: PropertyKey): boolean =>
    Object.hasOwn(b, key) && isEqual(Reflect.get(a, key), Reflect.get(b, key), within);
  return keys.length === others.length && keys.every(isSame);
}

/** What a built-in object holds outside its enumerable fields. */
function contentOf(value: object): unknown {
  if (Array.isArray(value)) return value.length;
  if (types.isDate(value) || types.isBoxedPrimitive(value)) return value.valueOf();
  const isText = types.isRegExp(value) || types.isNativeError(value) || value instanceof URL;
  return isText ? (value as RegExp).toString() : undefined;
}

function hasSameItems(a: Set<unknown>, b: Set<unknown>, open: readonly Pair[]): boolean {
  const unmatched = [...b];
  for (const item of a) {
    const at = unmatched.findIndex((other) => isEqual(item, other, open));
    if (at < 0) return false;
    unmatched.splice(at, 1);
  }
  return unmatched.length === 0;
}

function keysOf(value: object): PropertyKey[] {
  return Reflect.ownKeys(value).filter((key) => ({}).propertyIsEnumerable.call(value, key));
}

function bytesOf(value: object): Bytes {
  if (!ArrayBuffer.isView(value)) return Bytes.from(value as ArrayBuffer);
  return Bytes.from(value.buffer as ArrayBuffer, value.byteOffset, value.byteLength);
}
