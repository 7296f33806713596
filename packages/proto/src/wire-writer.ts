/**
 * Writes the protobuf wire format with protobufjs's writer, and rejects values that protobufjs
 * would silently coerce.
 */
import protobuf from "protobufjs/minimal.js";
import { MAX_ELEMENTS, ProtoError } from "./proto-error.js";

/** The writer of a larger message is dropped, so that its buffer is not kept for ever. */
const MAX_KEPT_BYTES = 1_048_576;
const TWO_32 = 4_294_967_296;

// An idle writer, which is reused so that its buffer need not grow again. It is unset while in use,
// so that a getter which encodes during another encode gets its own writer.
let spare: WireWriter | undefined;

export function openWriter(): WireWriter {
  const writer = spare ?? new WireWriter();
  spare = undefined;
  return writer;
}

function keep(writer: WireWriter): void {
  spare = writer;
}

export class WireWriter {
  readonly #out = protobuf.Writer.create();

  /** Returns the caller's own copy, perhaps from Node's pool. The writer must not be used again. */
  finish(): Uint8Array {
    const message = this.#out.finish();
    this.#out.reset();
    if (message.length <= MAX_KEPT_BYTES) keep(this);
    return message;
  }

  bytes(tag: number, value: Uint8Array): void {
    if (!(value instanceof Uint8Array) && !isBytes(value)) {
      throw new TypeError(`a bytes field must be a Uint8Array, not ${typeof value}`);
    }
    this.#out.uint32(tag).bytes(value);
  }

  string(tag: number, value: string): void {
    if (typeof value !== "string") {
      throw new TypeError(`a string field must be a string, not ${typeof value}`);
    }
    // protobufjs would write a lone surrogate as bytes that are not UTF-8.
    this.#out.uint32(tag).string(value.toWellFormed());
  }

  bool(tag: number, value: boolean): void {
    this.#out.uint32(tag).bool(value);
  }

  uint32(tag: number, value: number): void {
    if (value >>> 0 !== value) throw new RangeError(`not a uint32: ${value}`);
    this.#out.uint32(tag).uint32(value);
  }

  int32(tag: number, value: number): void {
    if ((value | 0) !== value) throw new RangeError(`not an int32: ${value}`);
    this.#out.uint32(tag).int32(value);
  }

  uint64(tag: number, value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) {
      throw new RangeError(`not an integer from 0 to 2^53 - 1: ${value}`);
    }
    // `uint32` writes the same bytes for a small value, without allocating a 64-bit object.
    if (value < TWO_32) this.#out.uint32(tag).uint32(value);
    else this.#out.uint32(tag).uint64(value);
  }

  sint64(tag: number, value: number): void {
    if (!Number.isSafeInteger(value)) {
      throw new RangeError(`not an integer within ±(2^53 - 1): ${value}`);
    }
    this.#out.uint32(tag).sint64(value);
  }

  /** Begins a nested message, which `close` ends. */
  open(tag: number): void {
    this.#out.uint32(tag).fork();
  }

  close(): void {
    this.#out.ldelim();
  }
}

/** Rejects a list longer than {@link MAX_ELEMENTS}, which the receiver would refuse to decode. */
export function checkCount(list: readonly unknown[], field: string): void {
  if (list.length > MAX_ELEMENTS) {
    throw new ProtoError(
      "PROTO_TOO_MANY",
      `more than ${MAX_ELEMENTS} elements in the list "${field}"`,
    );
  }
}

/** Recognises byte arrays of another realm, such as a test runner's. */
function isBytes(value: unknown): value is Uint8Array {
  return (
    ArrayBuffer.isView(value) && Object.prototype.toString.call(value) === "[object Uint8Array]"
  );
}
