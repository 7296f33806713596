/**
 * The `values` option of stores, clients and views. `resolveValues` turns each of its forms (a name
 * such as "json", a schema, a serializer or a codec) into one codec between values and bytes.
 */
import { TextDecoder } from "node:util";
import { isBytes, reasonOf } from "@titan/platform";
import { isDeepEqual } from "./deep-equal.js";
import { stringifyJson, toJson } from "./json-data.js";
import { decodeJson, encodeJson } from "./json-values.js";
import type { TemporalValue } from "./kept-types.js";
import { decodeWithSchema, encodingWithSchema } from "./schema-values.js";
import { isStandardSchema, type StandardSchema } from "./standard-schema.js";
import { readJson } from "./typed-json.js";
import { attempt, findChangedType } from "./value-parts.js";
import type { Mixed } from "./written-types.js";

/**
 * Turns values into bytes and back: `decode(encode(value))` equals `value`.
 *
 * `encode` throws when a value cannot be stored; the call then rejects with a `TypeError` whose
 * `cause` is what was thrown, and nothing is written. `decode` throws when bytes are not such a
 * value; the call then rejects with the code `…_DECODE_FAILED`. `decode` gets a buffer of its own,
 * at offset 0, so it may view it as any typed array. What `encode` returns is copied.
 */
export interface ValueCodec<V> {
  /** The codec's name in error messages: `"json"`, `"msgpack"`, … */
  readonly name: string;
  encode(value: V): Uint8Array;
  decode(bytes: Uint8Array): V;
}

/** Turns values into text and back, as superjson and devalue do. Both methods are synchronous. */
export interface ValueSerializer<V = unknown> {
  stringify(value: V): string;
  parse(text: string): V;
}

/** What `"json"` can read: JSON, with dates, bigints, bytes and Temporal's values at any depth. */
export type JsonValue =
  | string
  | number
  | boolean
  | null
  | Date
  | bigint
  | Uint8Array
  | TemporalValue
  | readonly JsonValue[]
  | { readonly [name: string]: JsonValue };

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * A property of the built-in `encode` and `decode` functions that holds their codec's name. The
 * symbol is global, so that each package's bundled copy of this code recognizes the codecs of the
 * others.
 */
const CODEC = Symbol.for("titan.codec");

function builtIn<V>(name: string, { encode, decode }: Omit<ValueCodec<V>, "name">): ValueCodec<V> {
  for (const one of [encode, decode]) Object.defineProperty(one, CODEC, { value: name });
  return Object.freeze({ name, encode, decode });
}

/** Text as UTF-8. Refuses lone surrogates when encoding, and bytes that are not UTF-8 when decoding. */
export const stringValues: ValueCodec<string> = builtIn("string", {
  encode: (value: string): Uint8Array => {
    if (typeof value !== "string") throw new TypeError(`expected a string, got ${kindOf(value)}`);
    return utf8ToBytes(value);
  },
  decode: (bytes: Uint8Array): string => decoder.decode(bytes),
});

/**
 * Copies bytes into a buffer that holds nothing else. Programs get only such copies, because what is
 * read from a file or a connection lies beside other callers' data. A `Buffer` stays a `Buffer`.
 */
export function ownCopy(bytes: Uint8Array): Uint8Array {
  const copy = new Uint8Array(bytes);
  return Buffer.isBuffer(bytes) ? Buffer.from(copy.buffer) : copy;
}

/** Bytes as they are. A `Buffer` is a `Uint8Array`. Decoding gives a plain copy. */
export const bytesValues: ValueCodec<Uint8Array> = builtIn("bytes", {
  encode: (value: Uint8Array): Uint8Array => {
    if (!isBytes(value)) {
      throw new TypeError(`expected a Uint8Array, got ${kindOf(value)}`);
    }
    return value;
  },
  decode: (bytes: Uint8Array): Uint8Array => new Uint8Array(bytes),
});

const anyJson = builtIn("json", { encode: encodeJson, decode: decodeJson });

/**
 * Values as JSON text that keeps dates, bigints, bytes and Temporal's values. Refuses, at any depth,
 * what would not read back: `NaN`, a `Set`, a `URL`. Fields that are `undefined` are omitted. The
 * type parameter is not checked: `new TitanClient({ values: jsonValues<User>() })`.
 */
export function jsonValues<V = JsonValue>(): ValueCodec<V> {
  return { ...anyJson } as ValueCodec<V>;
}

/** A {@link ValueCodec} of whatever values. */
export interface AnyValueCodec {
  readonly name: string;
  encode(value: never): Uint8Array;
  decode(bytes: Uint8Array): unknown;
}

/** A codec's name, a codec, or a Standard Schema (zod, valibot, arktype) for JSON. */
export type CodecOption = "string" | "bytes" | "json" | AnyValueCodec | StandardSchema;

/** What `values` takes. */
export type ValuesOption = CodecOption | ValueSerializer;

/** The options whose type of values the caller may name, and which do not check it. */
export type UncheckedValues<V> = "json" | ValueSerializer<V>;

/** What may be written as JSON. Unlike {@link JsonValue} it takes interfaces. */
export type JsonInput = JsonValue | object;

/** The type of the values that are written with a {@link ValuesOption}. */
export type InputOf<O extends ValuesOption> =
  | ValueOf<O>
  | (O extends StandardSchema<infer Input, infer Output>
      ? Input | Mixed<Input, Output>
      : O extends "json"
        ? JsonInput
        : never);

/** The type of the values that are read with a {@link ValuesOption}. */
export type ValueOf<O extends ValuesOption> =
  O extends StandardSchema<unknown, infer Output>
    ? Output
    : O extends { decode(bytes: Uint8Array): infer V }
      ? V
      : O extends { parse(text: string): infer V }
        ? V
        : O extends "bytes"
          ? Uint8Array
          : O extends "json"
            ? JsonValue
            : string;

export interface ResolvedCodec<V> extends ValueCodec<V> {
  /** Decides how values are compared and checked. Strings count as "bytes". */
  readonly kind: "bytes" | "json" | "schema" | "custom";
  readonly schema?: StandardSchema;
  /** As `decode`, for bytes that are already decoded from UTF-8. Only text codecs have it. */
  readonly decodeText?: (text: string) => V;
  /** As `encode`, but leaves the conversion to UTF-8 to the caller. The text is well-formed. */
  readonly encodeText?: (value: unknown) => string;
  /** Checks the result of an update. It throws if `encode` may have misinterpreted that result. */
  readonly checkUpdate?: (value: unknown) => void;
  /** Encodes a change of `old` that `encode` has refused, if the reason is a field that is unchanged. */
  readonly encodeUntouched?: (value: unknown, old: Uint8Array) => Uint8Array | undefined;
}

/**
 * JSON as other programs write it: it applies `toJSON`, and keeps no types. It is for data from which
 * the programs of different releases must compute the same.
 */
export const plainJsonValues: ResolvedCodec<unknown> = {
  kind: "json",
  name: "json",
  encode: (value) => Buffer.from(toJson(value, "standard").text, "utf8"),
  decode: (bytes) => JSON.parse(decoder.decode(bytes)),
};

/** The codec that `option` names. */
export function resolveValues(option: ValuesOption): ResolvedCodec<unknown> {
  if (option === "string") return { ...stringValues, kind: "bytes", decodeText: (text) => text };
  if (option === "bytes") return { ...bytesValues, kind: "bytes" };
  // The global `JSON` is treated as "json". As a serializer, it would store a `Map` as `{}`.
  if (option === "json" || option === JSON)
    return { ...anyJson, kind: "json", decodeText: readJson, encodeText: stringifyJson };
  // Schemas are tested before codecs, because zod's have `encode` and `decode` too.
  if (isStandardSchema(option)) {
    return {
      kind: "schema",
      schema: option,
      name: `JSON that fits the ${option["~standard"].vendor} schema`,
      ...encodingWithSchema(option),
      decode: (bytes) => decodeWithSchema(option, decoder.decode(bytes)),
    };
  }
  if (hasMethods<AnyValueCodec>(option, "encode", "decode")) {
    const [name, other] = (["encode", "decode"] as const).map(
      (method) => Reflect.get(option[method], CODEC) as "string" | "bytes" | "json" | undefined,
    );
    if (name === undefined || name !== other) return isolated(option);
    return { ...resolveValues(name), name: option.name };
  }
  if (hasMethods<ValueSerializer>(option, "stringify", "parse")) return serialized(option);
  throw new TypeError(
    `values must be "string", "bytes", "json", a schema or a codec, or have stringify and parse; got ${kindOf(option)}`,
  );
}

function hasMethods<T>(option: unknown, ...names: readonly (keyof T)[]): option is T {
  return names.every((name) => typeof (option as T | undefined)?.[name] === "function");
}

const SERIALIZER_ADVICE =
  "convert the value, or use another serializer, such as devalue for a Buffer";

/**
 * Makes a codec from a serializer, and checks that each value reads back. `undefined` stands for a
 * missing key, so it is neither stored nor read.
 */
function serialized(serializer: ValueSerializer): ResolvedCodec<unknown> {
  const decodeText = (text: string): unknown => {
    const value = serializer.parse(text);
    // superjson returns `undefined` for JSON that it has not written. `update` would then treat the
    // key as missing, and overwrite it.
    if (value === undefined) throw new TypeError("parse() returned undefined");
    return value;
  };
  const readBack = (text: string): unknown => {
    try {
      return decodeText(text);
    } catch (cause) {
      const advice = `${SERIALIZER_ADVICE}; if it is meant only to write, make it a codec`;
      throw new TypeError(`it would not read back: ${reasonOf(cause)}; ${advice}`, { cause });
    }
  };
  return {
    kind: "custom",
    name: "serialized text",
    encode(value) {
      if (value === undefined) throw new TypeError("undefined is not a value; delete the key");
      // superjson would write these as text that it cannot read back, or as an empty object.
      if (typeof value === "function" || typeof value === "symbol" || value instanceof Promise)
        throw new TypeError(
          `a ${value instanceof Promise ? "promise" : typeof value} is not a value`,
        );
      const text = serializer.stringify(value);
      if (typeof text !== "string")
        throw new TypeError(`stringify() must return a string, got ${kindOf(text)}`);
      const read = readBack(text);
      // This check runs getters that the serializer may have skipped. Their errors must not fail
      // the write.
      const loss = attempt(() => findChangedType(value, read));
      if (loss !== undefined) throw new TypeError(`${loss}; ${SERIALIZER_ADVICE}`);
      return utf8ToBytes(text);
    },
    decode: (bytes) => decodeText(decoder.decode(bytes)),
    decodeText,
  };
}

/**
 * Wraps a program's codec so that bytes are copied in both directions. The codec may reuse its
 * output buffer, and keep or change its input.
 */
function isolated(codec: AnyValueCodec): ResolvedCodec<unknown> {
  return {
    kind: "custom",
    name: codec.name,
    encode(value) {
      const bytes = codec.encode(value as never);
      return isBytes(bytes) ? Buffer.from(bytes) : bytes;
    },
    decode: (bytes) => codec.decode(ownCopy(bytes)),
  };
}

/** Returned by the function of an `update` to delete the key. */
export const REMOVE = Symbol.for("titan.remove") as Remove;

/** The type of {@link REMOVE}. Not a `unique symbol`, so that each package takes the other's. */
export type Remove = symbol & { readonly "~titan": "remove" };

/** The function of an `update`: gives the next value, {@link REMOVE}, or `undefined` for no change. */
export type Change<V, W = V> = (
  old: V | undefined,
) => W | Remove | undefined | PromiseLike<W | Remove | undefined>;

/**
 * Catches an `update` function that changed its argument but did not return it, which would
 * silently lose the change. @param decode decodes the argument again
 */
export function checkUntouched(argument: unknown, decode: () => unknown): void {
  const fresh = decode();
  // If two fresh decodings differ from each other, decoding is not deterministic, so a difference
  // from the argument proves nothing.
  if (isDeepEqual(argument, fresh) || !isDeepEqual(fresh, decode())) return;
  throw new TypeError("the update() callback changed its argument but did not return it");
}

function kindOf(value: unknown): string {
  if (value === null) return "null";
  if (typeof value === "object") return value.constructor?.name ?? "an object";
  return typeof value === "string" ? JSON.stringify(value.slice(0, 40)) : typeof value;
}

/**
 * UTF-8 bytes of `text`.
 * @throws RangeError for a lone surrogate, which an encoder would silently replace by U+FFFD
 */
export function utf8ToBytes(text: string): Uint8Array {
  if (!text.isWellFormed()) {
    throw new RangeError("the string has a lone surrogate and cannot be encoded as UTF-8");
  }
  return Buffer.from(text, "utf8");
}
