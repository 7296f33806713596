/**
 * The codec for `values: schema`. It stores JSON that the schema checks on every write and read.
 * `schema-encoder.ts` has the part that collections share.
 *
 * A schema turns an *input*, such as an ISO string, into an *output*, such as a `Date`. A write
 * accepts both, since programs write back what they have read. The stored JSON must *read back*:
 * the schema has to turn it into the same output again.
 */
import { isDeepStrictEqual } from "node:util";
import { decodeJson } from "./json-values.js";
import { featuresOf, reverse } from "./libraries/structure.js";
import { type Encoded, SchemaEncoder, UnstableTransform } from "./schema-encoder.js";
import { asDeclared, declaresKeptTypes, readWithSchema } from "./schema-types.js";
import { conform, type StandardSchema } from "./standard-schema.js";
import { hasNotes, parseJson, readJson } from "./typed-json.js";
import { attempt } from "./value-parts.js";
import { isSame } from "./zod-codecs.js";

/** Only the text is needed here. */
type Stored = { readonly json: Pick<Encoded["json"], "text">; readonly output: unknown };

/**
 * Whether `value` contains a class instance without `toJSON`. The JSON writer may refuse such an
 * instance.
 */
function hasInstance(value: unknown): boolean {
  if (typeof value !== "object" || value === null || "toJSON" in value) return false;
  const isLiteral = Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;
  return !isLiteral || Object.values(value).some(hasInstance);
}

export function decodeWithSchema(schema: StandardSchema, text: string): unknown {
  return readWithSchema(schema, readJson(text), hasNotes(text));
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
  const encoder = new SchemaEncoder(schema, "it");
  // The schema may rebuild what the encoder refuses, such as an instance without public fields.
  const exactly = (output: unknown): Stored | undefined =>
    attempt(() => {
      const { hasCodec, hasFallback } = featuresOf(schema);
      if (declaresKeptTypes(schema) || (hasCodec && hasFallback)) return undefined;
      const text = JSON.stringify(output);
      const isExact = isDeepStrictEqual(conform(schema, JSON.parse(text)), output);
      return isExact ? { json: { text }, output } : undefined;
    });
  const asIs = (output: unknown): Stored => exactly(output) ?? encoder.encodeAsIs(output);
  // Reverses the whole schema at once. Collections reverse field by field because of their indexes,
  // but plain values have no indexes.
  const reversed = (output: unknown): Stored | undefined =>
    attempt(() => encoder.encodeBy(output, (whole) => reverse(schema, whole)));

  /**
   * Encodes a value that the schema does not accept as an input, or whose output `parsed` does not
   * read back as JSON. It tries the output's own JSON first, then reverses the whole schema, and
   * finally reverses the codec of each field.
   */
  function encodeConverted(value: unknown, parsed?: unknown): Stored {
    const exact = attempt(() => hasInstance(value) && exactly(value));
    const output = exact ? value : attempt(() => encoder.parse(value, true));
    return (
      attempt(() => asIs(output)) ??
      reversed(value) ??
      (parsed === undefined ? undefined : reversed(parsed)) ??
      encoder.encode(parsed ?? output ?? encoder.parse(value))
    );
  }

  function encode(value: unknown): Stored {
    if (encoder.holdsOutput(value)) return encodeConverted(value);
    let parsed: unknown;
    try {
      parsed = conform(schema, value);
      return asIs(parsed);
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
      if (featuresOf(schema).hasCodec && !isSame(reverse(schema, value), parseJson(text)))
        encoder.checkCodecs(value);
      return Buffer.from(text, "utf8");
    },
    encodeUntouched(value, old) {
      const encoded = encoder.encodeUntouched(value, asDeclared(schema, decodeJson(old)));
      return encoded && Buffer.from(encoded.json.text, "utf8");
    },
    checkUpdate: (value) => encoder.refuseSymbols(value),
  };
}
