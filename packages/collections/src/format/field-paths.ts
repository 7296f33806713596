/**
 * Finds the values of indexed fields in a record's JSON data.
 *
 * A path such as `address.city` names one value, and `items[].sku` one for each element of an
 * array. `key-values.ts` encodes the values as parts of keys.
 */
import { hasParts } from "@titan/kv-common";
import type { IndexOptions } from "../model/api.js";
import {
  encodeBound,
  encodeLookup,
  encodePart,
  kindOf,
  NULL_PART,
  notIndexable,
} from "./key-values.js";

const EACH = "[]";
const PATH = /^[^.[\]]+(\[\])*(\.[^.[\]]+(\[\])*)*$/;
const MAX_ELEMENTS = 1000;

export function isFieldPath(path: unknown): path is string {
  return typeof path === "string" && PATH.test(path);
}

export function isArrayPath(path: string): boolean {
  return path.includes(EACH);
}

type FieldOptions = Pick<IndexOptions, "includeMissing" | "ignoreCase">;

export class Field {
  /** Names the field in errors. */
  readonly subject: string;
  readonly isArray: boolean;
  readonly includesMissing: boolean;
  readonly #ignoresCase: boolean;
  readonly #steps: readonly string[];

  constructor(path: string, subject: string, options: FieldOptions = {}) {
    this.includesMissing = options.includeMissing === true;
    this.#ignoresCase = options.ignoreCase === true;
    this.subject = subject;
    this.isArray = isArrayPath(path);
    this.#steps = path.match(/\[\]|[^.[\]]+/g) ?? [];
  }

  /** A value of a record, as a part of a key. */
  partOf(value: unknown): string {
    if (value === null && this.includesMissing) return NULL_PART;
    return encodePart(value, this.subject, this.#ignoresCase);
  }

  /** An exact value of a query, as a part of a key. */
  lookupOf(value: unknown): string {
    if (value === null) return this.partOf(value);
    return encodeLookup(value, this.subject, this.#ignoresCase);
  }

  /** A bound of a query, as a part of a key. */
  boundOf(value: unknown): string {
    if (value === null) return this.partOf(value);
    return encodeBound(value, this.subject, this.#ignoresCase);
  }

  /** The value of a field that is not within an array; `undefined` if it is missing or null. */
  valueIn(data: unknown): unknown {
    let value = data;
    for (const step of this.#steps) value = this.#childOf(value, step);
    return value ?? undefined;
  }

  /** The distinct values of a field within an array, as parts of keys. */
  partsIn(data: unknown): string[] {
    const values = this.valuesIn(data);
    if (values.length === 0 && this.includesMissing) return [NULL_PART];
    const parts = new Set(values.map((value) => this.partOf(value)));
    if (parts.size <= MAX_ELEMENTS) return [...parts];
    throw notIndexable(this.subject, `has ${parts.size} values; the limit is ${MAX_ELEMENTS}`);
  }

  /** All values of the field, except for missing and null ones. */
  valuesIn(data: unknown): unknown[] {
    let values = [data];
    for (const step of this.#steps) {
      // `flatMap` would take several times as long.
      const children: unknown[] = [];
      for (const value of values) {
        for (const child of step === EACH ? this.#elementsOf(value) : [this.#childOf(value, step)])
          if (child !== undefined && child !== null) children.push(child);
      }
      values = children;
    }
    return values;
  }

  #elementsOf(value: unknown): unknown[] {
    if (Array.isArray(value)) return value;
    throw notIndexable(this.subject, `requires an array, not ${kindOf(value)}`);
  }

  #childOf(value: unknown, name: string): unknown {
    if (!Array.isArray(value))
      return hasParts(value) && Object.hasOwn(value, name) ? value[name] : undefined;
    throw notIndexable(this.subject, 'is within an array; add "[]" after the name of the array');
  }
}
