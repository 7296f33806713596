/**
 * The encoder of values, records and jobs. It copies a value as *data* (see `typed-json.ts`), and
 * refuses each part that would not read back as it was written. It runs in browsers too.
 */
import { kindOf } from "@titan/platform/portable-checks";
import { formatPath, type JsonPath } from "./json-path.js";
import { isPlaceholder, isUnavailable, type KeptType, keptTypeOf } from "./kept-types.js";
import { writeData } from "./typed-json.js";
import { hasMethods, isPlainObject, MAX_DEPTH, typeNameOf } from "./value-parts.js";

/** A value is searched for a cycle at each multiple of this depth, which few values reach. */
const CYCLE_DEPTH = 32;
const SHORT_ARRAY = 8;

/**
 * What becomes of the objects that JSON lacks. To *convert* one is to store what its `toJSON` gives,
 * or else its fields. That is for schemas, which may convert it back.
 *
 * - `exact`: those of kept types are kept, and others refused.
 * - `converted`: those of kept types are kept, and others converted.
 * - `plain`: all are converted.
 * - `standard`: as `plain`, but refuses an instance whose methods would be lost.
 */
export type JsonForm = "exact" | "converted" | "plain" | "standard";

export interface Json {
  /** It shares nothing with the value that can be changed. */
  readonly data: unknown;
  readonly text: string;
  /** Whether the value had only what JSON has. */
  readonly isPlain: boolean;
}

/**
 * Encodes a value. Fields that are `undefined` are omitted.
 * @throws TypeError with the path of the first part that would not read back
 */
export function toJson(value: unknown, form: JsonForm = "exact"): Json {
  const copier = new Copier(value, form);
  const data = copier.copy(value);
  const text = copier.fitsStringify ? JSON.stringify(data) : writeData(data);
  return { data, text, isPlain: copier.isPlain };
}

/** As {@link toJson}, without the text. */
export function toJsonData(value: unknown, form: JsonForm = "exact"): unknown {
  return new Copier(value, form).copy(value);
}

/** As {@link toJson}, for only the text. Plain JSON is then not copied. */
export function stringifyJson(value: unknown): string {
  return isScalar(value) || isPlain(value, 0) ? JSON.stringify(value) : toJson(value).text;
}

function isScalar(value: unknown): boolean {
  if (typeof value === "number") return Number.isFinite(value) && !Object.is(value, -0);
  return typeof value === "string" || typeof value === "boolean" || value === null;
}

/** A quick, conservative test of whether `value` is an object or array of plain JSON. */
function isPlain(value: unknown, depth: number): boolean {
  if (typeof value !== "object" || depth > CYCLE_DEPTH) return false;
  if ((value as { toJSON?: unknown }).toJSON !== undefined) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++) {
      const item: unknown = value[index];
      if (!isScalar(item) && !isPlain(item, depth + 1)) return false;
    }
    return prototype === Array.prototype && fieldCount(value) <= value.length;
  }
  if (prototype !== Object.prototype) return false;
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

class Copier {
  isPlain = true;
  /** Whether `JSON.stringify` writes the copy exactly. */
  fitsStringify = true;
  readonly #root: unknown;
  readonly #form: JsonForm;
  readonly #path: JsonPath = [];

  constructor(root: unknown, form: JsonForm) {
    this.#root = root;
    this.#form = form;
  }

  copy(value: unknown): unknown {
    if (isScalar(value)) return value;
    if (Object.is(value, -0)) {
      this.fitsStringify = false;
      return value;
    }
    if (typeof value === "number") return this.#refuse(`JSON cannot represent ${value}`);
    const keeps = this.#form === "exact" || this.#form === "converted";
    if (typeof value !== "object" && (typeof value !== "bigint" || !keeps))
      return this.#refuse(`JSON cannot represent ${typeof value}`);
    if (isPlainObject(value) && typeof value["toJSON"] !== "function") return this.#parts(value);
    this.isPlain = false;
    const type = keptTypeOf(value);
    if (type !== undefined) this.#checkNoFields(value as object, type);
    return keeps && type !== undefined ? this.#keep(value, type) : this.#convert(value as object);
  }

  /** Bytes are not checked, since listing their fields would list each byte. */
  #checkNoFields(value: object, { name }: KeptType): void {
    if (ArrayBuffer.isView(value)) return;
    const [lost] = Object.entries(value).find(([, field]) => field !== undefined) ?? [];
    if (lost !== undefined)
      this.#refuse(`JSON cannot represent the field ${JSON.stringify(lost)} of this ${name}`);
  }

  #keep(value: unknown, type: KeptType): unknown {
    this.fitsStringify = false;
    if (type.name === "Date") {
      const time = (value as Date).getTime();
      if (Number.isNaN(time)) this.#refuse("JSON cannot represent an invalid Date");
      return new Date(time);
    }
    if (ArrayBuffer.isView(value)) return Uint8Array.prototype.slice.call(value);
    if (isUnavailable(type) && !isPlaceholder(value))
      this.#refuse(`a Temporal.${type.name} would not read back without the global Temporal`);
    return value;
  }

  #convert(value: object): unknown {
    const { toJSON } = value as { toJSON?: unknown };
    const hasToJson = typeof toJSON === "function";
    // An instance without public fields may have private ones.
    const showsState = kindOf(value) === "Object" && Object.keys(value).length > 0;
    const name = typeNameOf(value);
    if (!hasToJson && !showsState && !Array.isArray(value))
      this.#refuse(`JSON cannot represent ${name}`);
    const losesMethods = !hasToJson && hasMethods(Object.getPrototypeOf(value));
    if (this.#form === "exact" || (this.#form === "standard" && losesMethods)) {
      const copy = hasToJson ? "what its toJSON() gives" : "a plain copy";
      this.#refuse(
        `this ${name} would not read back with its type; store ${copy}, or use a schema that converts it back`,
      );
    }
    if (!hasToJson) return this.#parts(value);
    const json: unknown = toJSON.call(value, String(this.#path.at(-1) ?? ""));
    if (json === null && kindOf(value) === "Date")
      this.#refuse("JSON cannot represent an invalid Date");
    // As in `JSON.stringify`, `toJSON` is not applied to its own result.
    if (json === value) return this.#parts(value);
    return isPlainObject(json) ? this.#parts(json) : this.copy(json);
  }

  #parts(value: object): unknown {
    const depth = this.#path.length;
    if (depth >= CYCLE_DEPTH) this.#checkDepth(depth);
    if (Array.isArray(value)) return this.#items(value);
    let copy: Record<string, unknown> = {};
    for (const name of Object.keys(value)) {
      const part = (value as Record<string, unknown>)[name];
      if (part === undefined) continue;
      // An assignment would treat "__proto__" specially.
      if (name === "__proto__") copy = { ...copy, [name]: this.#part(part, name) };
      else copy[name] = this.#part(part, name);
    }
    return copy;
  }

  #items(array: readonly unknown[]): unknown[] {
    // V8 tracks the allocation site of a literal. Once a bulk load has kept many of its arrays alive,
    // it would allocate all later ones in the old generation.
    const items: unknown[] = Array.of();
    for (let index = 0; index < array.length; index++) items.push(this.#part(array[index], index));
    if (fieldCount(array) <= array.length) return items;
    const named = Object.entries(array).slice(array.length);
    const [lost] = named.find(([, value]) => value !== undefined) ?? [];
    if (lost === undefined) return items;
    return this.#refuse(`JSON cannot represent the field ${JSON.stringify(lost)} of an array`);
  }

  #part(part: unknown, name: string | number): unknown {
    if (isScalar(part)) return part;
    this.#path.push(name);
    const copy = this.copy(part);
    this.#path.pop();
    return copy;
  }

  #checkDepth(depth: number): void {
    if (depth % CYCLE_DEPTH !== 0 && depth < MAX_DEPTH) return;
    const ancestors = new Set([this.#root]);
    let part = this.#root;
    for (const [at, step] of this.#path.entries()) {
      part = Object(part)[step];
      if (typeof part === "object" && ancestors.has(part))
        this.#refuse("JSON cannot represent a circular reference", at + 1);
      ancestors.add(part);
    }
    if (depth >= MAX_DEPTH) this.#refuse(`it is nested more than ${MAX_DEPTH} levels deep`, 1);
  }

  /** @param steps how much of the path is shown */
  #refuse(problem: string, steps?: number): never {
    const path = formatPath(this.#path.slice(0, steps));
    throw new TypeError(`${path && `${path}: `}${problem}`);
  }
}
