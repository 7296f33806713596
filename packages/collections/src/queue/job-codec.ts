/** Turns jobs into JSON and back. The schema's output is stored, so defaults are set once. */
import {
  attempt,
  hasNotes,
  readJson,
  readWithSchema,
  SchemaEncoder,
  type StandardSchema,
  stringifyJson,
} from "@titan/kv-common";
import { CollectionError } from "../model/errors.js";
import { addedPaths, valueAt } from "../records/codec/added-values.js";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true });

export class JobCodec {
  readonly #schema: StandardSchema | undefined;
  readonly #encoder: SchemaEncoder | undefined;

  constructor(schema: StandardSchema | undefined) {
    this.#schema = schema;
    this.#encoder = schema && new SchemaEncoder(schema, "the job");
  }

  /** @throws TypeError if the job does not fit the schema, or would not read back */
  encode(job: unknown): Uint8Array {
    this.#encoder?.checkCodecs(job);
    const text =
      this.#encoder === undefined
        ? stringifyJson(job)
        : this.#encoder.encode(this.#encoder.parse(job)).json.text;
    return encoder.encode(text);
  }

  /** @throws CollectionError `COLLECTION_DECODE_FAILED` */
  decode(value: Uint8Array): unknown {
    try {
      const text = decoder.decode(value);
      const data = readJson(text);
      return this.#schema === undefined ? data : readWithSchema(this.#schema, data, hasNotes(text));
    } catch (cause) {
      const message = `the job cannot be read: ${String(cause)}`;
      throw new CollectionError("COLLECTION_DECODE_FAILED", message, { cause });
    }
  }

  /**
   * Adds the defaults that a job of an older schema lacks, and keeps its other fields.
   * @returns `undefined` if it lacks none, or cannot be read
   */
  withDefaults(value: Uint8Array): Uint8Array | undefined {
    const schemaEncoder = this.#encoder;
    if (schemaEncoder === undefined) return undefined;
    return attempt(() => {
      const data = readJson(decoder.decode(value));
      const job = this.decode(value);
      if (addedPaths(data, job).length === 0) return undefined;
      const output = schemaEncoder.encode(job).json.data;
      const added = addedPaths(data, output);
      for (const path of added) {
        const parent = valueAt(data, path.slice(0, -1)) as object;
        Reflect.set(parent, path.at(-1) as string, valueAt(output, path));
      }
      const completed = encoder.encode(stringifyJson(data));
      this.decode(completed);
      return added.length === 0 ? undefined : completed;
    });
  }
}
