/** Turns records into JSON text and back. The schema's output is stored, so defaults are set once. */
import { conform, restoreHidden, type StandardSchema } from "@titan/kv-common";
import { isRecord } from "@titan/platform";
import { kindOf } from "../format/key-values.js";
import { keyOf, type Layout } from "../format/layout.js";
import { CollectionError, messageOf } from "../model/errors.js";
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
    const output = readBack(schema, visible);
    if (replaced === undefined) return { id, text: visible, data, output };
    const whole = withHiddenFields(schema, replaced, data, visible);
    return { id, text: JSON.stringify(whole), data: whole, output };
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
function readBack(schema: StandardSchema, text: string): unknown {
  let output: unknown;
  try {
    output = conform(schema, JSON.parse(text));
  } catch (cause) {
    const advice = "the schema must accept its own output as JSON, such as a date's ISO string";
    throw new TypeError(`the record would not read back: ${messageOf(cause)}; ${advice}`, {
      cause,
    });
  }
  if (hasJson(output, text)) return output;
  throw new TypeError("the schema would change the record again each time that it is read");
}

/** Adds to `data`, whose text is `visible`, the fields of `replaced` that the schema strips. */
function withHiddenFields(
  schema: StandardSchema,
  replaced: string,
  data: object,
  visible: string,
): object {
  restoreHidden(JSON.parse(replaced), toJsonData(conform(schema, JSON.parse(replaced))), data, []);
  if (JSON.stringify(data) === visible) return data;
  const readsAlike = (other: object): boolean => {
    try {
      return hasJson(conform(schema, toJsonData(other)), visible);
    } catch {
      return false;
    }
  };
  if (readsAlike(data)) return data;
  // A value that affects what is read is not hidden: the schema takes it from an older field name.
  const next = JSON.parse(visible) as object;
  const fields = Object.entries(data).filter(
    ([name, value]) => hasFields(value) || readsAlike({ ...next, [name]: value }),
  );
  if (readsAlike(Object.fromEntries(fields))) return Object.fromEntries(fields);
  throw new TypeError(
    "update() cannot keep the stored fields that the schema strips, as they would change the new record; use put() to replace the whole record",
  );
}

/** Some of these fields could be hidden, even if the schema reads the others. */
function hasFields(value: unknown): boolean {
  return Array.isArray(value) ? value.some(hasFields) : isRecord(value);
}

function hasJson(value: unknown, expected: string): boolean {
  const text = JSON.stringify(value);
  return text === expected || inFieldOrder(text) === inFieldOrder(expected);
}

function inFieldOrder(text: string): string {
  const sorted = (_: string, value: unknown): unknown =>
    isRecord(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value;
  return JSON.stringify(JSON.parse(text, sorted));
}
