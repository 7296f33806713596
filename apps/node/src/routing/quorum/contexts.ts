/**
 * Contexts as clients see them: a format byte, a version vector, and an HMAC that binds them to the
 * cluster, keyspace and key. An invented counter would otherwise discard writes not yet made.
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

export class Contexts {
  readonly #innerPad = Buffer.alloc(BLOCK_BYTES);
  readonly #outer = Buffer.alloc(BLOCK_BYTES + DIGEST_BYTES);

  /** @param secret up to 128 hexadecimal digits */
  constructor(secret: string) {
    const key = Buffer.from(secret, "hex");
    for (let at = 0; at < BLOCK_BYTES; at += 1) {
      this.#innerPad[at] = (key[at] ?? 0) ^ 0x36;
      this.#outer[at] = (key[at] ?? 0) ^ 0x5c;
    }
  }

  seal(storeKey: Uint8Array, vector: VersionVector): Uint8Array {
    const writer = new ByteWriter(16 + 24 * vector.size);
    writer.u8(FORMAT);
    writeVector(writer, vector);
    const body = writer.finish();
    return Buffer.concat([body, this.#tag(storeKey, body)]);
  }

  /** An empty context is that of a writer that has read nothing. @throws KvError `CONTEXT_INVALID` */
  open(storeKey: Uint8Array, context: Uint8Array): VersionVector {
    if (context.length === 0) return EMPTY_CONTEXT;
    const body = context.subarray(0, -TAG_BYTES);
    if (
      body[0] === FORMAT &&
      timingSafeEqual(this.#tag(storeKey, body), context.subarray(-TAG_BYTES))
    ) {
      return readVector(new ByteReader(body, 1));
    }
    throw new KvError({
      code: "CONTEXT_INVALID",
      message:
        "the context is damaged or belongs to another key, keyspace or cluster: read the key again and pass its context unchanged",
    });
  }

  /** HMAC-SHA-256 (RFC 2104). `createHmac` would allocate a native object for every request. */
  #tag(storeKey: Uint8Array, body: Uint8Array): Uint8Array {
    const inner = new ByteWriter(BLOCK_BYTES + 4 + storeKey.length + body.length);
    inner.bytes(this.#innerPad);
    inner.u32(storeKey.length);
    inner.bytes(storeKey);
    inner.bytes(body);
    this.#outer.write(hash("sha256", inner.finish(), "binary"), BLOCK_BYTES, "binary");
    return Buffer.from(hash("sha256", this.#outer, "binary").slice(0, TAG_BYTES), "binary");
  }
}
