/**
 * Finds the JSON to store under a schema, for plain values and for the records of collections.
 *
 * A schema turns an *input*, such as an ISO string, into an *output*, such as a `Date`. A write may
 * be given either, since programs write back what they have read, so each field's own schema
 * decides which of the two a value is. The output is stored, so defaults are computed only once. It
 * must *read back*: the schema has to turn the stored JSON into the same output again. Types are
 * noted only if plain JSON would not read back.
 *
 * A *codec* here is a two-way transform of zod (see `zod-codecs.ts`). A *fallback* is what a schema
 * returns in place of an invalid value, as zod's `catch` does.
 */

import { type Json, toJson, toJsonData } from "./json-data.js";
import { featuresOf } from "./libraries/structure.js";
import { mapFields, outputOf } from "./schema-fields.js";
import { SchemaInputs } from "./schema-inputs.js";
import { asDeclared, declaresKeptTypes } from "./schema-types.js";
import { conform, type StandardSchema } from "./standard-schema.js";
import { parseJson } from "./typed-json.js";
import {
  attempt,
  contentOf,
  findChangedType,
  hasSymbol,
  isPlainData,
  isSameJson,
} from "./value-parts.js";
import { checkUnambiguous, isAmbiguous, storedForm, storedFormOfRead } from "./zod-codecs.js";

/** Converts an output to the value that is written as JSON. */
type ToStored = (output: unknown) => unknown;

export interface Encoded {
  readonly json: Json;
  /** What a read returns. */
  readonly output: unknown;
}

/** A transform whose second application changes the value again, such as `n => n * 2`. */
export class UnstableTransform extends TypeError {}

export class SchemaEncoder {
  readonly #schema: StandardSchema;
  readonly #noun: string;
  readonly #inputs: SchemaInputs;

  /** @param noun names the value in errors */
  constructor(schema: StandardSchema, noun: string) {
    this.#schema = schema;
    this.#noun = noun;
    this.#inputs = new SchemaInputs(schema);
  }

  /**
   * Validates an input, an output or a mixture of both, and returns the output.
   * @param wasRead whether the value is derived from one that a read returned
   * @throws TypeError if the value does not fit
   */
  parse(value: unknown, wasRead: boolean = this.holdsOutput(value)): unknown {
    return this.#inputs.parse(value, wasRead);
  }

  /** Whether some field has an output that its schema would refuse, or replace by a fallback. */
  holdsOutput(value: unknown): boolean {
    return this.#inputs.holdsOutput(value);
  }

  /** Refuses a symbol in the result of an update, which a coercing schema would turn into data. */
  refuseSymbols(value: unknown): void {
    if (!hasSymbol(value)) return;
    throw new TypeError(
      "REMOVE and other symbols cannot be part of a value; to remove a field, leave it out",
    );
  }

  /**
   * Refuses an ambiguous field, whose value means one thing as its codec's input and another as its
   * output. Any write may be given what a read has returned, which would then be decoded twice.
   */
  checkCodecs(value: unknown): void {
    this.#mapCodecs(value, (field, part, name) => {
      checkUnambiguous(field, part, name);
      return part;
    });
  }

  /**
   * Encodes the result of an update that has left an ambiguous field as it was read from `stored`.
   * Such a field is known to be an output.
   * @returns undefined if `stored` has no ambiguous field
   */
  encodeUntouched(value: unknown, stored: unknown): Encoded | undefined {
    const inputs = new Map<string, unknown>();
    // An item may have moved within its array.
    const keyOf = (name: string, output: unknown): string =>
      `${name.replaceAll(/(?<=^|\.)\d+(?=\.|$)/g, "")} ${contentOf(output)}`;
    this.#mapCodecs(stored, (field, part, name) => {
      const output = outputOf(field, part);
      if (isAmbiguous(field, output)) inputs.set(keyOf(name, output), part);
      return part;
    });
    if (inputs.size === 0) return undefined;
    const input = this.#mapCodecs(value, (field, part, name) => {
      if (!inputs.has(keyOf(name, part))) checkUnambiguous(field, part, name);
      return inputs.get(keyOf(name, part)) ?? part;
    });
    return this.encodeRead(this.parse(input, true));
  }

  /** As `encode`, for what a read has returned. */
  encodeRead(output: unknown): Encoded {
    return this.encode(output, storedFormOfRead);
  }

  /**
   * Encodes an output as its own JSON, or else with each codec's field in its stored form.
   * @throws TypeError unless the result reads back
   */
  encode(output: unknown, formOf: typeof storedForm = storedForm): Encoded {
    try {
      return this.encodeAsIs(output);
    } catch (error) {
      if (!featuresOf(this.#schema).hasCodec) throw error;
      return this.encodeBy(output, (value) => this.#mapCodecs(value, formOf));
    }
  }

  encodeAsIs(output: unknown): Encoded {
    const { hasCodec, hasFallback } = featuresOf(this.#schema);
    // The field of a codec is stored as the codec encodes it rather than with a note.
    const encoded = this.encodeBy(output, (value) => value, !hasCodec);
    // The JSON may only seem to read back, because a fallback such as the current time equals the
    // output by chance. So the fields with codecs are checked one by one.
    if (hasCodec && hasFallback && !Object.is(this.#mapCodecs(output, storedForm), output))
      throw new TypeError(`${this.#noun} would not read back without its codecs`);
    return encoded;
  }

  /**
   * Converts an output with `toStored`, writes it as JSON, and checks the JSON by reading it again.
   * @throws TypeError unless reading the result and storing it again gives the same JSON and types
   */
  encodeBy(given: unknown, toStored: ToStored, notesTypes: boolean = true): Encoded {
    const stored = toStored(given);
    const whole = toJson(stored, "converted");
    const check = (json: Json): Encoded => ({
      json,
      output: this.#readBack(json, whole, given, toStored),
    });
    const asPlain = (): Encoded => {
      const encoded = check(whole.isPlain ? whole : toJson(stored, "plain"));
      if (declaresKeptTypes(this.#schema)) this.#checkAsDeclared(encoded);
      return encoded;
    };
    if (whole.isPlain || !notesTypes) return asPlain();
    const plain = declaresKeptTypes(this.#schema) ? undefined : attempt(asPlain);
    if (plain !== undefined) return plain;
    return check({ ...toJson(asDeclared(this.#schema, toJsonData(whole.data))), isPlain: false });
  }

  /** The data that would be stored for what a read has returned. It validates only if it has to. */
  toData(output: unknown): unknown {
    const { hasCodec } = featuresOf(this.#schema);
    const isDeclared = declaresKeptTypes(this.#schema);
    const isKnown = !hasCodec && (isDeclared || isPlainData(output));
    const encoded = isKnown ? undefined : attempt(() => this.encodeRead(output));
    const data = encoded?.json.data ?? toJsonData(output, "converted");
    return isDeclared ? asDeclared(this.#schema, data) : data;
  }

  /** Refuses plain JSON that a read would take for a declared type, as it takes "5" for a bigint. */
  #checkAsDeclared({ json, output }: Encoded): void {
    const data = asDeclared(this.#schema, toJsonData(json.data));
    if (isSameJson(data, json.data)) return;
    if (attempt(() => contentOf(conform(this.#schema, data)) === contentOf(output))) return;
    throw new TypeError(
      `${this.#noun} would not read back: a field has the JSON of a date, bigint, bytes or Temporal value, which another branch of its schema declares; declare the field in each branch`,
    );
  }

  /** Returns the output for `json`, which must be stored again as `expected`. */
  #readBack(json: Json, expected: Json, given: unknown, toStored: ToStored): unknown {
    try {
      const output = conform(this.#schema, parseJson(json.text));
      const change = expected.isPlain ? undefined : findChangedType(given, output);
      if (change !== undefined) throw new TypeError(change);
      const again = toStored(output);
      if (expected.isPlain && attempt(() => JSON.stringify(again)) === json.text) return output;
      if (isSameJson(toJsonData(again, "converted"), expected.data)) return output;
    } catch (cause) {
      const reason = cause instanceof Error ? cause.message : String(cause);
      const advice =
        "the schema must accept its own output, or convert it with a zod codec (those of zod/mini are not supported)";
      throw new TypeError(`${this.#noun} would not read back: ${reason}; ${advice}`, { cause });
    }
    throw new UnstableTransform(
      `the schema would change ${this.#noun} again each time that it is read`,
    );
  }

  #mapCodecs(value: unknown, map: typeof storedForm): unknown {
    if (!featuresOf(this.#schema).hasCodec) return value;
    return mapFields(this.#schema, value, (field, part, path) =>
      field && part !== undefined && featuresOf(field).hasCodec
        ? map(field, part, path.join(".") || "the value")
        : part,
    );
  }
}
