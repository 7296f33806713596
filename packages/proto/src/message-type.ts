/** Wraps the generated functions of a message as the codec that nice-grpc expects. */

import { WireReader } from "./wire-reader.js";
import { openWriter, type WireWriter } from "./wire-writer.js";

/**
 * The codec and constructors of one message.
 * @typeParam T the message with every field
 * @typeParam P the message with any fields left out, at any depth
 */
export interface MessageType<T, P> {
  /**
   * Encodes a message: call `finish()` once, right away, for bytes that the caller owns. Fields
   * that are left out, `undefined` or `null` count as their default.
   * @throws TypeError for a field of the wrong type
   * @throws RangeError for a number out of its field's range, or beyond ±(2^53 - 1)
   * @throws ProtoError `PROTO_TOO_MANY`
   */
  encode(message: T): { finish(): Uint8Array };
  /**
   * Decodes a message, dropping unknown fields. Its `bytes` fields are views of the input, which
   * change with it and keep all of it alive. Copy what outlives the call with `field.slice()`.
   * @throws ProtoError `PROTO_MALFORMED`, `PROTO_OUT_OF_RANGE`, `PROTO_TOO_MANY`
   */
  decode(bytes: Uint8Array): T;
  /** A message with the given fields and defaults for the rest. */
  create(base?: P): T;
  /** The same as `create`. */
  fromPartial(object: P): T;
}

export function messageType<T extends P, P>(
  complete: (message: P) => T,
  write: (writer: WireWriter, message: P) => void,
  read: (reader: WireReader, end: number) => T,
): MessageType<T, P> {
  return {
    encode(message) {
      const writer = openWriter();
      write(writer, message);
      return writer;
    },
    decode(bytes) {
      const reader = new WireReader(bytes);
      try {
        return read(reader, bytes.length);
      } catch (error) {
        throw reader.explain(error);
      }
    },
    create: (base) => complete(base ?? ({} as P)),
    fromPartial: complete,
  };
}

/**
 * Makes `fromPartial` a no-op. nice-grpc calls it to copy each message before encoding, which is
 * unnecessary because `encode` accepts partial messages.
 */
export function onTheWire<T extends P, P>(type: MessageType<T, P>): MessageType<T, P> {
  return { ...type, fromPartial: (object) => object as T };
}
