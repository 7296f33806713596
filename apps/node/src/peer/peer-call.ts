/** The definition of a call between nodes, which both ends share (docs/formats/peer-calls.md). */

import type { z } from "zod";
import { decodeCall, decodeJson, encodeJson } from "../model/json.js";
import { decode, decodeStart, encode, type Layout } from "../model/layout.js";
import { type ReadMemory, takeMemory } from "../model/memory-budget.js";

/**
 * Encodes and decodes the whole body of a request or answer. An answer's codec also receives the
 * call's memory reservation.
 */
export interface Codec<Value> {
  encode(this: void, value: Value, memory?: ReadMemory): Uint8Array;
  decode(this: void, body: Uint8Array, memory?: ReadMemory): Value;
}

export interface PeerCall<Request = unknown, Answer = unknown> {
  /** Identifies the method on the wire. It must be below `TRACED_FLAG`. */
  readonly number: number;
  readonly name: string;
  /**
   * A `monitored` call does a client's work, so the serving node measures and traces it. A
   * `waiting` call waits for an event and changes nothing, so it may be made again elsewhere.
   */
  readonly kind: "plain" | "monitored" | "waiting";
  /** Set for a `waiting` call that is measured and traced too. */
  readonly isMonitored?: boolean;
  readonly request: Codec<Request>;
  readonly answer: Codec<Answer>;
}

type Encoding<Value> = Codec<Value> | Layout<Value>;

export function peerCall<Request, Answer>(
  number: number,
  name: string,
  kind: PeerCall["kind"],
  request: Encoding<Request>,
  answer: Encoding<Answer>,
): PeerCall<Request, Answer> {
  return { number, name, kind, request: codecOf(request), answer: codecOf(answer) };
}

function codecOf<Value>(encoding: Encoding<Value>): Codec<Value> {
  if ("encode" in encoding) return encoding;
  return { encode: (value) => encode(encoding, value), decode: (body) => decode(encoding, body) };
}

/** For a body that is already encoded, such as a command of a log or its result. */
export const BYTES: Codec<Uint8Array> = { encode: (bytes) => bytes, decode: (body) => body };
export const EMPTY_BODY: Codec<void> = { encode: () => new Uint8Array(0), decode: () => undefined };

/** @param refusal makes a malformed body fail with `FIELD_INVALID` and this message */
export function json<Value>(schema: z.ZodType<Value>, refusal?: string): Codec<Value> {
  return {
    encode: encodeJson,
    decode: (body) =>
      refusal === undefined ? decodeJson(schema, body) : decodeCall(schema, body, refusal),
  };
}

export function protobuf<Value>(type: {
  encode(value: Value): { finish(): Uint8Array };
  decode(body: Uint8Array): Value;
}): Codec<Value> {
  return { encode: (value) => type.encode(value).finish(), decode: (body) => type.decode(body) };
}

/** @param capacityOf estimates the size of a body, so that its buffer need not grow */
export function sized<Value>(
  layout: Layout<Value>,
  capacityOf: (value: Value) => number,
): Codec<Value> {
  return { ...codecOf(layout), encode: (value) => encode(layout, value, capacityOf(value)) };
}

/** Ignores any bytes after the layout's fields. */
export function lenient<Value>(layout: Layout<Value>): Codec<Value> {
  return { ...codecOf(layout), decode: (body) => decodeStart(layout, body) };
}

/** Wraps a codec so that the size of a peer's answer is charged to the caller's memory. */
export function counted<Value>(encoding: Encoding<Value>): Codec<Value> {
  const codec = codecOf(encoding);
  return {
    ...codec,
    decode(body, memory) {
      takeMemory(memory, body.length);
      return codec.decode(body);
    },
  };
}
