/**
 * The codec for `values: schema`. It stores JSON that the schema checks on every write and read.
 * `schema-encoder.ts` has the part that collections share.
 *
 * A schema turns an *input*, such as an ISO string, into an *output*, such as a `Date`. A write
 * accepts both, since programs write back what they have read. The stored JSON must *read back*:
 * the schema has to turn it into the same output again.
 */
import { isDeepStrictEqual } from "node:util";
import { decodeJson, stringifyJson } from "./json-values.js";
import { featuresOf, reverse } from "./libraries/structure.js";
import {
  type Encoded,
  type JsonWriter,
  SchemaEncoder,
  UnstableTransform,
} from "./schema-encoder.js";
import { conform, type StandardSchema } from "./standard-schema.js";
import { attempt } from "./value-parts.js";
import { isSame } from "./zod-codecs.js";

type Json = { readonly text: string };

/**
 * Whether `value` contains a class instance without `toJSON`. The JSON writer may refuse such an
 * instance.
 */
function hasInstance(value: unknown): boolean {
  if (typeof value !== "object" || value === null || "toJSON" in value) return false;
  const isLiteral = Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;
  return !isLiteral || Object.values(value).some(hasInstance);
}

export function decodeWithSchema(schema: StandardSchema, bytes: Uint8Array): unknown {
  return conform(schema, decodeJson(bytes));
}

interface Encoding {
  /**
   * @throws TypeError if the value does not fit, or would not read back, as when a field is valid
   *   both as the input and as the output of its zod codec
   */
  encode(value: unknown): Uint8Array;
  /** @throws TypeError if the result of an update holds a symbol, such as `REMOVE` */
  checkUpdate(value: unknown): void;
  /** Encodes a change of `old` that `encode` has refused, if the reason is a field that is unchanged. */
  encodeUntouched(value: unknown, old: Uint8Array): Uint8Array | undefined;
}

export function encodingWithSchema(schema: StandardSchema): Encoding {
  const writer: JsonWriter<Json> = {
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
  // Reverses the whole schema at once. Collections reverse field by field because of their indexes,
  // but plain values have no indexes.
  const reversed = (output: unknown): Encoded<Json> | undefined =>
    attempt(() => encoder.encodeBy(output, (whole) => reverse(schema, whole)));

  /**
   * Encodes a value that the schema does not accept as an input, or whose output `parsed` does not
   * read back as JSON. It tries the output's own JSON first, then reverses the whole schema, and
   * finally reverses the codec of each field.
   */
  function encodeConverted(value: unknown, parsed?: unknown): Encoded<Json> {
    const exact = attempt(() => hasInstance(value) && writer.writeExact?.(value));
    const output = exact ? value : attempt(() => encoder.parse(value, true));
    return (
      attempt(() => encoder.encodeAsIs(output)) ??
      reversed(value) ??
      (parsed === undefined ? undefined : reversed(parsed)) ??
      encoder.encode(parsed ?? output ?? encoder.parse(value))
    );
  }

  function encode(value: unknown): Encoded<Json> {
    if (encoder.holdsOutput(value)) return encodeConverted(value);
    let parsed: unknown;
    try {
      parsed = conform(schema, value);
      return encoder.encodeAsIs(parsed);
    } catch (error) {
      if (error instanceof UnstableTransform) return encoder.encode(parsed);
      const converted = encodeConverted(value, parsed);
      // The second attempt is meant for outputs of a transform. If the schema reads the JSON
      // unchanged, the value was simply invalid, such as a `Date` given for `z.string()`.
      if (isDeepStrictEqual(converted.output, JSON.parse(converted.json.text))) throw error;
      return converted;
    }
  }

  return {
    encode(value) {
      const { text } = encode(value).json;
      // A value that was stored as a whole output reads back as given, so it is not ambiguous.
      if (featuresOf(schema).hasCodec && !isSame(reverse(schema, value), JSON.parse(text)))
        encoder.checkCodecs(value);
      return Buffer.from(text, "utf8");
    },
    encodeUntouched(value, old) {
      const encoded = encoder.encodeUntouched(value, decodeJson(old));
      return encoded && Buffer.from(encoded.json.text, "utf8");
    },
    checkUpdate: (value) => encoder.refuseSymbols(value),
  };
}
