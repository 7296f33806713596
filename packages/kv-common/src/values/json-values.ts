/** JSON encoding that refuses what `JSON.stringify` would silently drop or change. */

import { TextDecoder, types } from "node:util";
import { escapeControls } from "@titan/platform";
import { formatPath, type JsonPath } from "./json-path.js";
import { checkJson } from "./json-syntax.js";
import { hasMethods } from "./value-parts.js";

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const MAX_PLAIN_DEPTH = 32;
const SHORT_ARRAY = 8;
/** Kinds of objects whose contents are not in their fields, even if they have some. */
const BUILT_INS: readonly ((value: object) => boolean)[] = [
  types.isMap,
  types.isSet,
  types.isWeakMap,
  types.isWeakSet,
  types.isPromise,
  types.isRegExp,
  types.isDate,
  types.isNativeError,
  types.isBoxedPrimitive,
  types.isAnyArrayBuffer,
  types.isArrayBufferView,
  types.isArgumentsObject,
];
const warnedTypes = new Set<string>();

export function decodeJson(bytes: Uint8Array): unknown {
  return JSON.parse(decoder.decode(bytes));
}

/** @returns undefined unless {@link decodeJson} accepts the bytes */
export function jsonText(bytes: Uint8Array): string | undefined {
  try {
    const text = decoder.decode(bytes);
    return checkJson(text).faultAt === undefined ? text : undefined;
  } catch {
    return undefined;
  }
}

/**
 * As in `JSON.stringify`, `toJSON` is applied and fields that are `undefined` are omitted.
 * @param warns whether to report the first `Date` and `Buffer`, since nothing will convert them back
 * @throws TypeError with the path of the first part that would not read back
 */
export function stringifyJson(value: unknown, warns = false): string {
  if (isScalar(value) || isPlain(value, 0)) return JSON.stringify(value);
  const check = new JsonCheck();
  check.visit(value, "", false);
  if (warns) for (const [type, path] of check.converted) warnOfConversion(type, path);
  const text = JSON.stringify(value);
  return check.hasNegativeZero ? withNegativeZeros(value, text) : text;
}

export function encodeJson(value: unknown): Uint8Array {
  return Buffer.from(stringifyJson(value), "utf8");
}

function warnOfConversion(type: string, path: string): void {
  warnedTypes.add(type);
  const message =
    `${path && `${path}: `}a ${type} is stored as JSON and reads back as ` +
    `${type === "Date" ? "a string" : "a plain object"}; to keep it, set values to a serializer ` +
    `such as ${type === "Date" ? "superjson or devalue" : "devalue"}, or to a schema that converts it`;
  process.emitWarning(escapeControls(message), "TitanValueWarning");
}

function isScalar(value: unknown): boolean {
  if (typeof value === "number") return Number.isFinite(value) && !Object.is(value, -0);
  return typeof value === "string" || typeof value === "boolean" || value === null;
}

/** The fast path: whether `value` is a plain object or array. Anything else needs a {@link JsonCheck}. */
function isPlain(value: unknown, depth: number): boolean {
  if (typeof value !== "object" || depth > MAX_PLAIN_DEPTH) return false;
  if ((value as { toJSON?: unknown }).toJSON !== undefined) return false;
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++) {
      const item: unknown = value[index];
      if (!isScalar(item) && !isPlain(item, depth + 1)) return false;
    }
    return fieldCount(value) <= value.length;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false;
  for (const field in value) {
    const part = (value as Record<string, unknown>)[field];
    if (!isScalar(part) && part !== undefined && !isPlain(part, depth + 1)) return false;
  }
  return true;
}

/**
 * Counts the items and named fields of an array. `Object.keys` is faster only for a short array,
 * since it converts each index to a string.
 */
function fieldCount(array: readonly unknown[]): number {
  return (array.length <= SHORT_ARRAY ? Object.keys(array) : Object.values(array)).length;
}

/**
 * Walks a value, and throws at the first part that JSON cannot represent. It is a separate pass,
 * because a replacer would take `JSON.stringify` off its fast path.
 */
class JsonCheck {
  hasNegativeZero = false;
  /**
   * Maps "Date" and "Buffer" to the path of the first such value. A type that has already had its
   * warning is left out.
   */
  readonly converted = new Map<string, string>();
  readonly #ancestors: object[] = [];
  /** The name of each ancestor in its parent. The root's is "". */
  readonly #names: JsonPath = [];

  visit(given: unknown, name: string | number, mayBeOmitted: boolean): void {
    if (typeof given === "string" || typeof given === "boolean" || given === null) return;
    const value = typeof given === "number" ? given : applyToJson(given, name);
    if (value !== given) this.#noteConversion(given, name);
    if (typeof value === "number") {
      if (!Number.isFinite(value)) this.#refuse(String(value), name);
      this.hasNegativeZero ||= Object.is(value, -0);
    } else if (value === null) {
      if (types.isDate(given)) this.#refuse("an invalid Date", name);
    } else if (typeof value === "object") {
      this.#visitObject(value, name);
    } else if (typeof value !== "string" && typeof value !== "boolean") {
      if (value !== undefined || !mayBeOmitted) this.#refuse(typeof value, name);
    }
  }

  #visitObject(value: object, name: string | number): void {
    if (this.#ancestors.includes(value)) this.#refuse("a circular reference", name);
    const problem = Array.isArray(value) ? arrayProblem(value) : objectProblem(value);
    if (problem !== "") this.#refuse(problem, name);
    this.#ancestors.push(value);
    this.#names.push(name);
    if (Array.isArray(value)) {
      for (let index = 0; index < value.length; index++) this.visit(value[index], index, false);
    } else {
      for (const field of Object.keys(value)) {
        this.visit((value as Record<string, unknown>)[field], field, true);
      }
    }
    this.#names.pop();
    this.#ancestors.pop();
  }

  #noteConversion(given: unknown, name: string | number): void {
    const type = types.isDate(given) ? "Date" : types.isUint8Array(given) && "Buffer";
    if (type && !warnedTypes.has(type) && !this.converted.has(type))
      this.converted.set(type, this.#pathOf(name));
  }

  #pathOf(name: string | number): string {
    return formatPath([...this.#names, name].slice(1));
  }

  #refuse(what: string, name: string | number): never {
    const path = this.#pathOf(name);
    throw new TypeError(`${path && `${path}: `}JSON cannot represent ${what}`);
  }
}

function applyToJson(value: unknown, name: string | number): unknown {
  const toJson = (value as { toJSON?: unknown } | undefined)?.toJSON;
  return typeof toJson === "function" ? toJson.call(value, String(name)) : value;
}

function arrayProblem(array: readonly unknown[]): string {
  if (fieldCount(array) <= array.length) return "";
  const named = Object.entries(array).slice(array.length);
  const lost = named.find(([, value]) => value !== undefined);
  return lost === undefined ? "" : `the field ${JSON.stringify(lost[0])} of an array`;
}

/**
 * Describes an object that JSON would damage, or returns "" if it can be stored. An instance of a
 * class is stored as its own fields, unless the class has methods or accessors. Those would be lost,
 * along with any private state that they use.
 */
function objectProblem(value: object): string {
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (prototype === Object.prototype || prototype === null) return "";
  const name = value.constructor?.name || "an object";
  const isTagged = Object.prototype.toString.call(value) !== "[object Object]";
  if (isTagged && (Object.keys(value).length === 0 || BUILT_INS.some((is) => is(value))))
    return name;
  const problem = hasMethods(prototype) ? "methods or accessors" : inheritedField(value);
  if (problem === "") return "";
  return `${name}, which has ${problem}; give it a toJSON method, or store a plain copy`;
}

function inheritedField(instance: object): string {
  for (const field in instance)
    if (!Object.hasOwn(instance, field)) return `the inherited field "${field}"`;
  return "";
}

/**
 * Writes JSON that keeps `-0`, which `JSON.parse` reads but `JSON.stringify` writes as `0`. Each
 * one is first written as a string that occurs nowhere else.
 */
function withNegativeZeros(value: unknown, plainText: string): string {
  let mark = "negative zero";
  while (plainText.includes(mark)) mark += mark;
  const text = JSON.stringify(value, (_, part: unknown) => (Object.is(part, -0) ? mark : part));
  return text.replaceAll(`"${mark}"`, "-0");
}
