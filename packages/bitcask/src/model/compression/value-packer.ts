/**
 * Compressed values as they lie in records with the flag COMPRESSED. Little-endian.
 *
 * ```
 *  0  u8   codec id
 *  1  u32  size of the value
 *  5  .    compressed bytes
 * ```
 * Values are compressed first and encrypted after: ciphertext cannot be compressed. The stored size
 * of an encrypted value tells how well it compressed; leave compression off if that leak matters.
 */
import { checkPositive } from "@titan/kv-common";
import { asBuffer } from "../bytes.js";
import { BitcaskError } from "../errors.js";
import { brotliCodec, type Codec, deflateCodec } from "./codec.js";

/** Codec and size ahead of a compressed value. */
export const COMPRESSED_PREFIX_BYTES = 5;
/** No value is larger; a size beyond it is damage. */
const MAX_VALUE_BYTES = 2 ** 30;

export interface CompressionOptions {
  /** {@link deflateCodec}, {@link brotliCodec} or one of your own. */
  readonly codec: Codec;
  /** Smaller values are stored as they are. @default 256 */
  readonly minBytes?: number | undefined;
  /**
   * The fraction, in (0, 1), by which a value must shrink to be stored compressed. @default 0.125
   */
  readonly minGain?: number | undefined;
}

/** Compresses values where it pays. */
export class ValuePacker {
  readonly #codec: Codec;
  readonly #minBytes: number;
  readonly #keptShare: number;

  /** @throws RangeError */
  constructor(options: CompressionOptions) {
    this.#codec = options.codec;
    this.#minBytes = options.minBytes ?? 256;
    const minGain = options.minGain ?? 0.125;
    checkPositive(this.#minBytes, "compression.minBytes");
    if (!(minGain > 0 && minGain < 1)) {
      throw new RangeError(`compression.minGain must be in (0, 1): ${minGain}`);
    }
    this.#keptShare = 1 - minGain;
  }

  /** The bytes to store instead of `value`, or `undefined` if compressing does not pay. */
  pack(value: Uint8Array): Uint8Array | undefined {
    const size = value.length;
    if (size < this.#minBytes) return undefined;
    const compressed = this.#codec.compress(value);
    const bytes = COMPRESSED_PREFIX_BYTES + compressed.length;
    if (bytes > size * this.#keptShare) return undefined;
    const packed = Buffer.allocUnsafe(bytes);
    packed[0] = this.#codec.id;
    packed.writeUInt32LE(size, 1);
    packed.set(compressed, COMPRESSED_PREFIX_BYTES);
    return packed;
  }
}

/** Knows the codecs that values may have been compressed with. */
export class ValueUnpacker {
  readonly #codecs = new Map<number, Codec>();

  /** @param own the user's codecs, in addition to the built-in ones */
  constructor(own: readonly Codec[]) {
    for (const codec of [deflateCodec(), brotliCodec(), ...own]) this.#codecs.set(codec.id, codec);
  }

  /**
   * Decompresses a stored value.
   * @param place the record's position, for error messages
   * @returns the value, or the reason why it cannot be decompressed
   * @throws BitcaskError `BITCASK_UNKNOWN_CODEC`
   */
  unpack(
    packed: Uint8Array,
    place: { readonly file: string; readonly offset: number },
  ): Uint8Array | string {
    const bytes = asBuffer(packed);
    const id = bytes.readUInt8(0);
    const size = bytes.readUInt32LE(1);
    const codec = this.#codecs.get(id);
    if (codec === undefined) {
      const message =
        `the value at ${place.offset} of ${place.file} was compressed with codec ${id}, which is ` +
        "unknown; add it to options.codecs";
      throw new BitcaskError({ code: "BITCASK_UNKNOWN_CODEC", message, ...place });
    }
    if (size === 0 || size > MAX_VALUE_BYTES) return "its value size is invalid";
    try {
      const value = codec.decompress(bytes.subarray(COMPRESSED_PREFIX_BYTES), size);
      if (value.length === size) return value;
    } catch {
      // Reported below, like a result of the wrong size.
    }
    return `its value cannot be decompressed (${codec.name})`;
  }
}

/** @throws TypeError, RangeError */
export function checkCodec(codec: unknown, what: string): asserts codec is Codec {
  const { id, name, compress, decompress } = (codec ?? {}) as Partial<Record<keyof Codec, unknown>>;
  const isCodec =
    typeof name === "string" && typeof compress === "function" && typeof decompress === "function";
  if (!isCodec) throw new TypeError(`${what} is not a codec`);
  if (!Number.isInteger(id) || (id as number) < 1 || (id as number) > 255) {
    throw new RangeError(`a codec id must be an integer from 1 to 255: ${String(id)}`);
  }
}
