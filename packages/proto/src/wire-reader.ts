/**
 * Reads the protobuf wire format with protobufjs's reader, and rejects malformed input that
 * protobufjs would accept.
 */
import protobuf from "protobufjs/minimal.js";
import { MAX_ELEMENTS, ProtoError } from "./proto-error.js";

/** The value of an absent `bytes` field. It can be shared, since it has no byte to change. */
export const EMPTY_BYTES = new Uint8Array(0);

const MAX_VARINT_BYTES = 10;
/**
 * A varint of up to this many bytes fits in 32 bits, so it can be read without allocating a 64-bit
 * object.
 */
const SHORT_VARINT_BYTES = 4;

/** Inherited methods throw plain errors, which `decode` converts by {@link WireReader.explain}. */
export class WireReader extends protobuf.Reader {
  /** Read once, because this getter is a call into the runtime. */
  readonly #memory = this.buf.buffer;

  /**
   * Reads a varint modulo 2^32, as the format requires for longer varints. `int32` relies on this
   * too.
   */
  override uint32(): number {
    return this.#checked(this.pos, super.uint32());
  }

  override bool(): boolean {
    return this.#checked(this.pos, super.bool());
  }

  safeUint64(): number {
    const start = this.pos;
    const short = this.uint32();
    if (this.pos - start <= SHORT_VARINT_BYTES) return short;
    this.pos = start;
    return toSafeNumber(this.uint64(), true);
  }

  safeSint64(): number {
    return toSafeNumber(this.#checked(this.pos, this.sint64()), false);
  }

  /** Returns a view of the input, never a Buffer. */
  override bytes(): Uint8Array {
    const length = this.size();
    if (length === 0) return EMPTY_BYTES;
    const start = this.pos;
    super.skip(length);
    return new Uint8Array(this.#memory, this.buf.byteOffset + start, length);
  }

  /**
   * Without a length, this skips a varint. It uses `uint32` for that, because protobufjs's `skip`
   * does not limit a varint's length.
   */
  override skip(length?: number): this {
    if (length === undefined) this.uint32();
    else super.skip(length);
    return this;
  }

  /**
   * Reads the length of a nested message.
   * @param earlier truthy if the field has occurred before. The format defines that as a merge,
   *   which the generated code cannot do.
   * @returns where it ends
   */
  nestedEnd(earlier?: object | boolean): number {
    if (earlier) throw this.#malformed("a message field occurs twice (merge it before encoding)");
    const end = this.size() + this.pos;
    if (end > this.len) throw this.#malformed("a length past the end");
    return end;
  }

  /** Refuses a field that has overrun its message, even where the input goes on. */
  expectEnd(end: number): void {
    if (this.pos !== end) throw this.#malformed("a field past the end of its message");
  }

  explain(error: unknown): ProtoError {
    if (error instanceof ProtoError) return error;
    return this.#malformed((error as Error).message, { cause: error });
  }

  /** Passes on the varint that was read from `start`, unless it has more than 64 bits. */
  #checked<T>(start: number, value: T): T {
    if (this.pos - start < MAX_VARINT_BYTES || (this.buf[this.pos - 1] ?? 0) <= 1) return value;
    throw this.#malformed("a number above 2^64 - 1");
  }

  #malformed(found: string, options?: ErrorOptions): ProtoError {
    const message = `malformed message: ${found}, at byte ${this.pos}`;
    return new ProtoError("PROTO_MALFORMED", message, options);
  }
}

/** Adds to a list, within {@link MAX_ELEMENTS}. */
export function append<T>(list: T[], element: T): void {
  if (list.length >= MAX_ELEMENTS) {
    throw new ProtoError("PROTO_TOO_MANY", `more than ${MAX_ELEMENTS} elements in a list`);
  }
  list.push(element);
}

/**
 * Converts a 64-bit value to a safe integer. protobufjs returns a Long if that library is
 * installed, and otherwise a rounded number.
 */
function toSafeNumber(read: protobuf.Long | number, isUnsigned: boolean): number {
  const value =
    typeof read === "number" ? read : protobuf.util.LongBits.from(read).toNumber(isUnsigned);
  if (Number.isSafeInteger(value)) return value;
  throw new ProtoError("PROTO_OUT_OF_RANGE", `a number beyond ±(2^53 - 1): about ${value}`);
}
