/** Turns records into JSON text and back. The schema's output is stored, so defaults are set once. */
import { conform, restoreHidden, type StandardSchema } from "@titan/kv-common";
import { isRecord } from "@titan/platform";
import { kindOf } from "../format/key-values.js";
import { keyOf, type Layout } from "../format/layout.js";
import { CollectionError } from "../model/errors.js";
import type { AsJson } from "../model/field-types.js";
import { toJsonData } from "./json-data.js";

const UNCHECKED = "titan-unchecked";

/**
 * A `schema` that gives records a type without checking them. Dates read back as strings.
 * @example await openCollection(db, "notes", { schema: unchecked<{ id: number }>(), key: "id" });
 */
export function unchecked<T extends object>(): StandardSchema<T, AsJson<T>> {
  return { "~standard": { version: 1, vendor: UNCHECKED, validate: (value) => ({ value }) } };
}

/** A record that is ready to be stored. It shares no memory with the caller's. */
export interface EncodedRecord {
  readonly id: string;
  readonly text: string;
  readonly data: unknown;
  /** What a read would return. */
  readonly output: unknown;
}

export class RecordCodec {
  readonly #layout: Layout;
  readonly #schema: StandardSchema | undefined;

  constructor(layout: Layout, schema: StandardSchema | undefined) {
    this.#layout = layout;
    this.#schema = schema?.["~standard"].vendor === UNCHECKED ? undefined : schema;
  }

  /**
   * @param replaced the stored text from which to keep the fields that the schema strips
   * @throws TypeError if the record does not fit the schema, or would not read back
   */
  encode(record: unknown, replaced?: string): EncodedRecord {
    const schema = this.#schema;
    const data = toJsonData(schema === undefined ? record : conformEither(schema, record));
    if (!isRecord(data)) throw new TypeError(`a record must be an object, not ${kindOf(data)}`);
    const id = this.#layout.idIn(data);
    const visible = JSON.stringify(data);
    if (schema === undefined) return { id, text: visible, data, output: data };
    if (replaced !== undefined) {
      const seen = toJsonData(conform(schema, JSON.parse(replaced)));
      restoreHidden(JSON.parse(replaced), seen, data, []);
    }
    const text = replaced === undefined ? visible : JSON.stringify(data);
    return { id, text, data, output: readBack(schema, text, visible) };
  }

  /** @param data the parsed text, if the caller has it and does not use it afterwards */
  decode(text: string, id: string, data?: unknown): unknown {
    try {
      const parsed: unknown = data ?? JSON.parse(text);
      if (!isRecord(parsed)) throw new TypeError("it is not a JSON object");
      return this.#schema === undefined ? parsed : conform(this.#schema, parsed);
    } catch (cause) {
      const message = `${this.#layout.describe(id)} cannot be read: ${messageOf(cause)}`;
      throw new CollectionError("COLLECTION_DECODE_FAILED", message, { key: keyOf(id), cause });
    }
  }
}

export function messageOf(error: unknown): string {
  return String((error as Partial<Error> | undefined)?.message ?? error);
}

/** A write may be given an input of the schema, or an output that was read before. */
function conformEither(schema: StandardSchema, record: unknown): unknown {
  try {
    return conform(schema, record);
  } catch (error) {
    try {
      return conform(schema, toJsonData(record));
    } catch {
      throw error;
    }
  }
}

/** Indexes see the stored JSON and queries give the schema's output, so the two must agree. */
function readBack(schema: StandardSchema, text: string, expected: string): unknown {
  let output: unknown;
  try {
    output = conform(schema, JSON.parse(text));
  } catch (cause) {
    const advice = "the schema must accept its own output as JSON, such as a date's ISO string";
    throw new TypeError(`the record would not read back: ${messageOf(cause)}; ${advice}`, {
      cause,
    });
  }
  const again = JSON.stringify(output);
  if (again === expected || inFieldOrder(again) === inFieldOrder(expected)) return output;
  throw new TypeError("the schema would change the record again each time that it is read");
}

function inFieldOrder(text: string): string {
  const sorted = (_: string, value: unknown): unknown =>
    isRecord(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value;
  return JSON.stringify(JSON.parse(text, sorted));
}
