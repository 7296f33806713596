/** Plain values as JSON that a schema checks on every write and read. */
import { isDeepStrictEqual } from "node:util";
import { decodeJson, stringifyJson } from "./json-values.js";
import { type JsonWriter, SchemaEncoder } from "./schema-encoder.js";
import { conform, type StandardSchema } from "./standard-schema.js";
import { attempt } from "./value-parts.js";

export function decodeWithSchema(schema: StandardSchema, bytes: Uint8Array): unknown {
  return conform(schema, decodeJson(bytes));
}

/** The function throws a `TypeError` if a value does not fit, or would not read back. */
export function encodingWithSchema(schema: StandardSchema): (value: unknown) => Uint8Array {
  const writer: JsonWriter<{ text: string }> = {
    toData: (value) => JSON.parse(stringifyJson(value)),
    write: (value) => ({ text: stringifyJson(value) }),
    // The schema may rebuild what JSON cannot hold, such as an instance of a class.
    writeExact: (output) =>
      attempt(() => {
        const text = JSON.stringify(output);
        return isDeepStrictEqual(conform(schema, JSON.parse(text)), output) ? { text } : undefined;
      }),
  };
  const encoder = new SchemaEncoder(schema, writer, "it");
  return (value) => {
    const parsed = encoder.parse(value);
    const { json, output } = encoder.encode(parsed.output, value);
    // If reading converts nothing, the value was no output of a transform, but an invalid input.
    if (parsed.refusal && isDeepStrictEqual(output, JSON.parse(json.text))) throw parsed.refusal;
    return Buffer.from(json.text, "utf8");
  };
}
