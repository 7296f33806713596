/** Turns jobs into JSON and back. The schema's output is stored, so defaults are set once. */
import {
  attempt,
  conform,
  formatPath,
  type JsonPath,
  SchemaEncoder,
  type StandardSchema,
} from "@titan/kv-common";
import { CollectionError } from "../model/errors.js";
import { addedPaths, valueAt } from "../records/codec/added-values.js";
import { toJsonData } from "../records/codec/json-data.js";

type Json = { readonly text: string };

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true });

export class JobCodec {
  readonly #schema: StandardSchema | undefined;
  readonly #encoder: SchemaEncoder<Json> | undefined;

  constructor(schema: StandardSchema | undefined) {
    const toData = (job: unknown): unknown => toJsonData(job, ["job"]);
    const write = (job: unknown): Json => ({ text: JSON.stringify(toData(job)) });
    this.#schema = schema;
    this.#encoder = schema && new SchemaEncoder(schema, { toData, write }, "the job");
  }

  /** @throws TypeError if the job does not fit the schema, or would not read back */
  encode(job: unknown): Uint8Array {
    this.#encoder?.checkCodecs(job);
    const text =
      this.#encoder === undefined
        ? JSON.stringify(toJsonData(job, ["job"], refuseConversion))
        : this.#encoder.encode(this.#encoder.parse(job)).json.text;
    return encoder.encode(text);
  }

  /** @throws CollectionError `COLLECTION_DECODE_FAILED` */
  decode(value: Uint8Array): unknown {
    try {
      const data: unknown = JSON.parse(decoder.decode(value));
      return this.#schema === undefined ? data : conform(this.#schema, data);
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
      const data: unknown = JSON.parse(decoder.decode(value));
      const job = this.decode(value);
      if (addedPaths(data, job).length === 0) return undefined;
      const output: unknown = JSON.parse(schemaEncoder.encode(job).json.text);
      const added = addedPaths(data, output);
      for (const path of added) {
        const parent = valueAt(data, path.slice(0, -1)) as object;
        Reflect.set(parent, path.at(-1) as string, valueAt(output, path));
      }
      const completed = encoder.encode(JSON.stringify(data));
      this.decode(completed);
      return added.length === 0 ? undefined : completed;
    });
  }
}

function refuseConversion(value: object, path: JsonPath): never {
  throw new TypeError(
    `${formatPath(path)}: this ${value.constructor?.name ?? "object"} would not read back from JSON; convert it, or give the queue a schema that does`,
  );
}
