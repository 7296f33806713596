/** Turns records into JSON text and back. The schema's output is stored, so defaults are set once. */
import {
  conform,
  isSameJson,
  mergeUpdate,
  type StandardSchema,
  type Update,
} from "@titan/kv-common";
import { isRecord } from "@titan/platform";
import { Description } from "../format/defaults.js";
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
  /** Whether it has brought its version from the collection that it was read from. */
  readonly isCopy?: true;
  /** Whether it is the stored record, brought up to date, and no write of the program. */
  readonly isUpgrade?: true;
}

export class RecordCodec {
  readonly #layout: Layout;
  readonly #schema: StandardSchema | undefined;
  #description: Description | undefined;

  constructor(layout: Layout, schema: StandardSchema | undefined) {
    this.#layout = layout;
    this.#schema = schema?.["~standard"].vendor === UNCHECKED ? undefined : schema;
  }

  get description(): Description {
    return (this.#description ??= new Description(this.#schema));
  }

  get schema(): StandardSchema | undefined {
    return this.#schema;
  }

  get hasSchema(): boolean {
    return this.#schema !== undefined;
  }

  /**
   * @param update given if `record` is the next version of the record that is stored as `text`
   * @throws TypeError if the record does not fit the schema, or would not read back
   */
  encode(
    record: unknown,
    update?: { text: string } & Pick<Update, "shown" | "returned" | "indexed">,
  ): EncodedRecord {
    const schema = this.#schema;
    const data = toJsonData(
      schema === undefined ? record : conformEither(schema, record, update !== undefined),
    );
    if (!isRecord(data)) throw new TypeError(`a record must be an object, not ${kindOf(data)}`);
    const id = this.#layout.idIn(data);
    const visible = JSON.stringify(data);
    if (schema === undefined) return { id, text: visible, data, output: data };
    const output = readBack(schema, visible);
    if (update === undefined) return { id, text: visible, data, output };
    const read = (stored: unknown): unknown => toJsonData(conform(schema, toJsonData(stored)));
    const whole = mergeUpdate({ ...update, stored: JSON.parse(update.text), next: data, read });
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

/**
 * A write may be given an input of the schema, or an output that was read before.
 * @param isOutput whether to try that first, since a fallback would replace an output such as a date
 */
function conformEither(schema: StandardSchema, record: unknown, isOutput: boolean): unknown {
  try {
    return conform(schema, isOutput ? toJsonData(record) : record);
  } catch (error) {
    try {
      return conform(schema, isOutput ? record : toJsonData(record));
    } catch (second) {
      throw isOutput ? second : error;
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
  const again = JSON.stringify(output);
  if (again === text || isSameJson(JSON.parse(again), JSON.parse(text))) return output;
  throw new TypeError("the schema would change the record again each time that it is read");
}
