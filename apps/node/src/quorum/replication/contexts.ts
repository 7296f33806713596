/**
 * Encodes and verifies the *context* that a client gets from a read of a quorum keyspace, and passes to
 * a write to say which values it replaces.
 *
 * A context consists of a format byte, a version vector, and an HMAC that binds them to the cluster,
 * keyspace and key. Without the HMAC, a made-up counter could discard writes that are yet to be made.
 */

import { hash, timingSafeEqual } from "node:crypto";
import { ByteReader, ByteWriter } from "@titan/platform";
import { EMPTY_CONTEXT, type VersionVector } from "@titan/versions";
import { KvError } from "../../model/kv/kv-error.js";
import { readVector, writeVector } from "./record-codec.js";

const FORMAT = 1;
const TAG_BYTES = 16;
const BLOCK_BYTES = 64;
const DIGEST_BYTES = 32;
const SCRATCH_BYTES = 512;
const BLANK_TAG = new Uint8Array(TAG_BYTES);

export class Contexts {
  /**
   * The inputs of the HMAC's inner and outer hash, each of which begins with its padded key. The
   * buffers are reused, because allocating them costs more than hashing.
   */
  readonly #inner = Buffer.alloc(SCRATCH_BYTES);
  readonly #outer = Buffer.alloc(BLOCK_BYTES + DIGEST_BYTES);
  readonly #expected = Buffer.alloc(TAG_BYTES);
  readonly #given = Buffer.alloc(TAG_BYTES);
  /** Views of the start of `#inner`, by length. */
  readonly #views: Buffer[] = [];

  /** @param secret up to 128 hexadecimal digits */
  constructor(secret: string) {
    const key = Buffer.from(secret, "hex");
    for (let at = 0; at < BLOCK_BYTES; at += 1) {
      this.#inner[at] = (key[at] ?? 0) ^ 0x36;
      this.#outer[at] = (key[at] ?? 0) ^ 0x5c;
    }
  }

  seal(storeKey: Uint8Array, vector: VersionVector): Uint8Array {
    const writer = new ByteWriter(16 + TAG_BYTES + 24 * vector.size);
    writer.u8(FORMAT);
    writeVector(writer, vector);
    const bodyBytes = writer.length;
    writer.bytes(BLANK_TAG);
    const context = writer.finish();
    copyTag(this.#digest(storeKey, context, bodyBytes), context, bodyBytes);
    return context;
  }

  /**
   * Verifies a context and returns its version vector. An empty one means that the writer read nothing.
   * @throws KvError `CONTEXT_INVALID`
   */
  open(storeKey: Uint8Array, context: Uint8Array): VersionVector {
    if (context.length === 0) return EMPTY_CONTEXT;
    const bodyBytes = context.length - TAG_BYTES;
    if (bodyBytes > 0 && context[0] === FORMAT) {
      copyTag(this.#digest(storeKey, context, bodyBytes), this.#expected, 0);
      for (let at = 0; at < TAG_BYTES; at += 1) this.#given[at] = context[bodyBytes + at] as number;
      if (timingSafeEqual(this.#expected, this.#given))
        return readVector(new ByteReader(context, 1, bodyBytes));
    }
    throw new KvError({
      code: "CONTEXT_INVALID",
      message:
        "the context is damaged or belongs to another key, keyspace or cluster: read the key again and pass its context unchanged",
    });
  }

  /**
   * HMAC-SHA-256 (RFC 2104) of the key and a context's body, with one character per byte.
   * `createHmac` would allocate a native object for every request.
   */
  #digest(storeKey: Uint8Array, context: Uint8Array, bodyBytes: number): string {
    const bodyAt = BLOCK_BYTES + 4 + storeKey.length;
    const inner = this.#innerOf(bodyAt + bodyBytes);
    inner.writeUInt32LE(storeKey.length, BLOCK_BYTES);
    inner.set(storeKey, BLOCK_BYTES + 4);
    if (inner.length > SCRATCH_BYTES) inner.set(context.subarray(0, bodyBytes), bodyAt);
    else for (let at = 0; at < bodyBytes; at += 1) inner[bodyAt + at] = context[at] as number;
    const digest = hash("sha256", inner, "binary");
    for (let at = 0; at < DIGEST_BYTES; at += 1)
      this.#outer[BLOCK_BYTES + at] = digest.charCodeAt(at);
    return hash("sha256", this.#outer, "binary");
  }

  /** A buffer of this length that begins with the padded key. */
  #innerOf(length: number): Buffer {
    if (length > SCRATCH_BYTES) return Buffer.concat([this.#inner], length);
    return (this.#views[length] ??= this.#inner.subarray(0, length));
  }
}

function copyTag(digest: string, target: Uint8Array, from: number): void {
  for (let at = 0; at < TAG_BYTES; at += 1) target[from + at] = digest.charCodeAt(at);
}
