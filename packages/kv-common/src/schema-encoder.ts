/**
 * Finds the JSON to store under a schema, for plain values and for the records of collections.
 * A write may be given an input of the schema, or an output that was read before. The output is
 * stored, so defaults are settled once. If its JSON would not read back, a codec's input is stored.
 */
import { isRecord } from "@titan/platform";
import { isSameJson } from "./json-merge.js";
import { conform, type StandardSchema } from "./standard-schema.js";
import { attempt, contentOf, hasParts, isPlainData, mapParts } from "./value-parts.js";
import { featuresOf, reverseParts, reverseWhole } from "./zod-codecs.js";

/** How the caller writes JSON. The first two methods throw for a value that JSON would damage. */
export interface JsonWriter<Json> {
  toData(value: unknown): unknown;
  write(value: unknown): Json;
  /** The JSON of an output that is known to read back exactly, which needs no further check. */
  writeExact?(output: unknown): Json | undefined;
}

export interface Encoded<Json> {
  readonly json: Json;
  /** What a read returns. */
  readonly output: unknown;
}

interface Parsed {
  readonly output: unknown;
  /** Set if the schema accepted the value only after a conversion. */
  readonly refusal?: Error;
}

/** A transform whose second application changes the value again, such as `n => n * 2`. */
class UnstableTransform extends TypeError {}

export class SchemaEncoder<Json extends { readonly text: string }> {
  readonly #schema: StandardSchema;
  readonly #writer: JsonWriter<Json>;
  readonly #noun: string;

  /** @param noun names the value in errors */
  constructor(schema: StandardSchema, writer: JsonWriter<Json>, noun: string) {
    this.#schema = schema;
    this.#writer = writer;
    this.#noun = noun;
  }

  /**
   * Validates an input, an output or a mixture of both.
   * @param expectsOutput saves a run of the schema for a value that was read before
   * @throws TypeError if the value does not fit
   */
  parse(value: unknown, expectsOutput: boolean = false): Parsed {
    if (expectsOutput && !isPlainData(value)) {
      const output = this.#readJsonOf(value);
      if (this.#keeps(value, output)) return { output };
    }
    let output: unknown;
    try {
      output = conform(this.#schema, value);
    } catch (refusal) {
      const converted = this.#parseConverted(value, true);
      if (converted === undefined) throw refusal;
      return { output: converted, refusal: refusal as Error };
    }
    // That the schema accepts a value proves little, since a fallback accepts anything.
    if (this.#keeps(value, output)) return { output };
    return { output: this.#parseConverted(withDefaults(value, output), false) ?? output };
  }

  /**
   * @param given what `output` was parsed from, if that may have been an output itself
   * @throws TypeError unless the result reads back
   */
  encode(output: unknown, given: unknown = output): Encoded<Json> {
    try {
      return this.#encodeAsIs(output);
    } catch (error) {
      // With an unstable codec, such as one from cents to euros, nothing tells an input from an output.
      const isAmbiguous = error instanceof UnstableTransform && isPlainData(output);
      const whole = isAmbiguous
        ? undefined
        : (this.#encodeReversed(given, reverseWhole) ?? this.#encodeReversed(output, reverseWhole));
      const encoded = whole ?? this.#encodeReversed(output, reverseParts);
      if (encoded === undefined) throw error;
      return encoded;
    }
  }

  /** Parses `value` with the outputs in it turned into inputs. Returns `undefined` if that fails. */
  #parseConverted(value: unknown, isRefused: boolean): unknown {
    const schema = this.#schema;
    if (this.#writer.writeExact?.(value) !== undefined) return value;
    const fromJson = this.#readJsonOf(value);
    if (this.#keeps(value, fromJson)) return fromJson;
    const whole = isRefused || !isPlainData(value) ? reverseWhole(schema, value) : undefined;
    const input = whole ?? attempt(() => reverseParts(schema, value)) ?? value;
    const read = input === value ? fromJson : this.#readJsonOf(input);
    const output = attempt(() => conform(schema, this.#withJsonOfOutputs(input, read)));
    return output === undefined && isRefused ? read : output;
  }

  /**
   * Converts to JSON those parts, such as dates, that the schema builds from JSON according to `read`.
   * The schema gets the others as they were given, since it may convert them in its own way.
   */
  #withJsonOfOutputs(value: unknown, read: unknown): unknown {
    if (isPlainData(read)) return value;
    if (!hasParts(value)) return attempt(() => this.#writer.toData(value)) ?? value;
    // The schema may have sorted or filtered an array.
    const item: unknown = Array.isArray(read) ? read.find((one) => !isPlainData(one)) : undefined;
    return mapParts(value, (part, name) =>
      this.#withJsonOfOutputs(part, Object(read)[name] ?? item),
    );
  }

  #readJsonOf(value: unknown): unknown {
    return attempt(() => conform(this.#schema, this.#writer.toData(value)));
  }

  #keeps(given: unknown, output: unknown): boolean {
    const { hasCodecAndFallback } = featuresOf(this.#schema);
    return (
      output !== undefined && attempt(() => keeps(given, output, hasCodecAndFallback)) === true
    );
  }

  #encodeAsIs(given: unknown): Encoded<Json> {
    const exact = this.#writer.writeExact?.(given);
    if (exact !== undefined) return { json: exact, output: given };
    const json = this.#writer.write(given);
    try {
      const output = conform(this.#schema, JSON.parse(json.text));
      if (JSON.stringify(output) === json.text || this.#isWrittenAs(output, json))
        return { json, output };
    } catch (cause) {
      const reason = cause instanceof Error ? cause.message : String(cause);
      const advice =
        "the schema must accept its own output as JSON, or convert it with a zod codec";
      throw new TypeError(`${this.#noun} would not read back: ${reason}; ${advice}`, { cause });
    }
    throw new UnstableTransform(
      `the schema would change ${this.#noun} again each time that it is read`,
    );
  }

  #encodeReversed(given: unknown, reverse: typeof reverseWhole): Encoded<Json> | undefined {
    const schema = this.#schema;
    if (!featuresOf(schema).hasCodec) return undefined;
    return attempt(() => {
      const json = this.#writer.write(reverse(schema, given));
      const output = conform(schema, JSON.parse(json.text));
      return this.#isWrittenAs(reverse(schema, output), json) ? { json, output } : undefined;
    });
  }

  #isWrittenAs(value: unknown, { text }: Json): boolean {
    return isSameJson(this.#writer.toData(value), JSON.parse(text));
  }
}

/**
 * Whether `output` still has each part of `given` that may be an output itself.
 * @param checksPlain whether plain data may be one, such as a boolean that a codec stores as text
 */
function keeps(given: unknown, output: unknown, checksPlain: boolean): boolean {
  if (given === output || given === undefined) return true;
  if (Array.isArray(given) && Array.isArray(output))
    return given.every((item, at) => keeps(item, output[at], checksPlain));
  if (hasParts(given) && hasParts(output)) {
    for (const name in given) {
      if (!keeps(given[name], output[name], checksPlain)) return false;
    }
    return true;
  }
  if (isPlainData(given)) return !checksPlain;
  if (given instanceof Date && output instanceof Date) return given.getTime() === output.getTime();
  return !isPlainData(output) && contentOf(given) === contentOf(output);
}

/** Adds the fields that the schema has filled in, so that another run does not generate them again. */
function withDefaults(given: unknown, output: unknown): unknown {
  if (!hasParts(given) || !isRecord(given) || !isRecord(output)) return given;
  const added = Object.entries(output).filter(([name]) => given[name] === undefined);
  return added.length === 0 ? given : { ...given, ...Object.fromEntries(added) };
}
