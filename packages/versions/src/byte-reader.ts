/** Bounds-checked reading of encoded versions. */

import { isBytes, wrongType } from "@titan/platform/portable-checks";

/** The bytes are not the encoding of a context or record. */
export class VersionFormatError extends Error {
  override readonly name = "VersionFormatError";
  readonly code = "INVALID_VERSION";

  constructor(reason: string) {
    super(`invalid version encoding: ${reason}`);
  }
}

export class ByteReader {
  readonly #bytes: Uint8Array;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    if (!isBytes(bytes)) throw wrongType("bytes", "a Uint8Array", bytes);
    this.#bytes = bytes;
  }

  /** Reads a safe integer in its shortest unsigned LEB128 form. */
  varint(): number {
    let value = 0;
    for (let scale = 1; scale <= Number.MAX_SAFE_INTEGER; scale *= 128) {
      const byte = this.#bytes[this.#offset++];
      if (byte === undefined) throw new VersionFormatError("the input is truncated");
      value += (byte & 127) * scale;
      if (value > Number.MAX_SAFE_INTEGER) break;
      if (byte === 0 && scale > 1) throw new VersionFormatError("an integer is padded");
      if (byte < 128) return value;
    }
    throw new VersionFormatError("an integer is too large");
  }

  /** Returns a view of the next `length` bytes. */
  take(length: number): Uint8Array {
    const start = this.#offset;
    this.#offset += length;
    if (this.#offset > this.#bytes.length) throw new VersionFormatError("the input is truncated");
    return this.#bytes.subarray(start, this.#offset);
  }

  expectEnd(): void {
    if (this.#offset < this.#bytes.length)
      throw new VersionFormatError("the input has trailing bytes");
  }
}
