/**
 * Encrypts the records of one data file with AES-256-GCM (NIST SP 800-38D), under a key derived for
 * that file.
 *
 * **File key.** It is HKDF-SHA-256 (RFC 5869) of the user's key. The HKDF salt is the store's id,
 * and the info consists of the purpose, key id, file id and the file's random salt. The same
 * derivation gives eight bytes for the file's header, which distinguish a wrong key from damage.
 *
 * **Nonces.** Each record has a 12-byte nonce, which is never reused under one file key. Eight
 * bytes are random, chosen when a process first writes to the file. The other four count the
 * records that it encrypts, and never go back, even if a refused append is rewritten. After a
 * crash, a torn record may be rewritten with the same offset and sequence number, but by another
 * process with other random bytes. Two of n such processes collide with a probability below n² /
 * 2^65. The id of a file that never reached a manifest may be reused, but the new file has another
 * salt, and so another key.
 *
 * **Additional authenticated data.** It covers the flags, sizes, sequence number, unsynced distance
 * and expiry. A record that is moved to another file or given another expiry fails authentication.
 */
import { createSecretKey, hkdfSync, type KeyObject } from "node:crypto";
import { type Random, randomBytes, seal, unseal } from "@titan/platform";
import {
  EXPIRY_BYTES,
  HAS_EXPIRY,
  NONCE_BYTES,
  RECORD_HEADER_BYTES,
  type RecordHeader,
  TAG_BYTES,
} from "../format/record-format.js";

const KEY_BYTES = 32;
const SALT_BYTES = 16;
export const KEY_CHECK_BYTES = 8;
/** The authenticated part of a record's header begins at this offset, behind the CRC. */
const BOUND_FROM = 4;

/** The data file that a key is derived for. */
export interface CipherIdentity {
  readonly keyId: number;
  readonly fileId: number;
  /** 32 hexadecimal digits. */
  readonly storeId: string;
  readonly salt: number;
}

export class FileCipher {
  readonly keyId: number;
  /** Stored in the file's header, to recognise a wrong key. */
  readonly keyCheck: Buffer;
  readonly #key: KeyObject;
  readonly #sidecar: Buffer;
  readonly #random: Random;
  readonly #nonce = Buffer.alloc(NONCE_BYTES);
  /**
   * The number of records encrypted with the nonce's current random part. Invariant: 0 <= count <=
   * 2^32.
   */
  #count = 2 ** 32;

  /** @param master the user's key of `identity.keyId` */
  constructor(master: KeyObject, identity: CipherIdentity, random: Random) {
    const secret = derive(master, identity, "data", KEY_BYTES + KEY_CHECK_BYTES);
    this.keyId = identity.keyId;
    this.#key = createSecretKey(secret.subarray(0, KEY_BYTES));
    this.keyCheck = Buffer.from(secret.subarray(KEY_BYTES));
    this.#sidecar = derive(master, identity, "sidecar", KEY_BYTES);
    this.#random = random;
  }

  /** Derives the key of a file that describes this one, such as its hint; see `sealed-file.ts`. */
  sidecarKey(salt: Uint8Array): KeyObject {
    const secret = hkdfSync("sha256", this.#sidecar, salt, "titan-bitcask 1 sealed", KEY_BYTES);
    return createSecretKey(Buffer.from(secret));
  }

  /** A salt for {@link FileCipher.sidecarKey}. */
  drawSalt(): Buffer {
    return randomBytes(this.#random, SALT_BYTES);
  }

  /**
   * Encrypts the record in `[at, end)` in place, and writes its nonce and tag. The header must be
   * complete except for the CRC, which is computed afterwards.
   */
  seal(buffer: Buffer, at: number, end: number, flags: number): void {
    const nonceStart = at + nonceOffset(flags);
    const body = buffer.subarray(nonceStart + NONCE_BYTES, end);
    this.#nextNonce().copy(buffer, nonceStart);
    const bound = buffer.subarray(at + BOUND_FROM, nonceStart);
    seal(this.#key, this.#nonce, bound, body.subarray(0, -TAG_BYTES), body);
  }

  /**
   * Decrypts the key and value of the record at `at` into one buffer.
   * @returns `undefined` if the record fails authentication
   */
  open(buffer: Buffer, at: number, header: Readonly<RecordHeader>): Buffer | undefined {
    const bodyStart = at + header.keyStart;
    const nonceStart = bodyStart - NONCE_BYTES;
    const nonce = buffer.subarray(nonceStart, bodyStart);
    const bound = buffer.subarray(at + BOUND_FROM, nonceStart);
    return unseal(this.#key, nonce, bound, buffer.subarray(bodyStart, at + header.recordSize));
  }

  #nextNonce(): Buffer {
    if (this.#count === 2 ** 32) {
      this.#nonce.set(randomBytes(this.#random, 8));
      this.#count = 0;
    }
    this.#nonce.writeUInt32LE(this.#count, 8);
    this.#count += 1;
    return this.#nonce;
  }
}

function nonceOffset(flags: number): number {
  return RECORD_HEADER_BYTES + (flags & HAS_EXPIRY ? EXPIRY_BYTES : 0);
}

function derive(
  master: KeyObject,
  { storeId, keyId, fileId, salt }: CipherIdentity,
  purpose: "data" | "sidecar",
  bytes: number,
): Buffer {
  const ids = Buffer.alloc(12);
  ids.writeUInt32LE(keyId, 0);
  ids.writeUInt32LE(fileId, 4);
  ids.writeUInt32LE(salt, 8);
  const info = Buffer.concat([Buffer.from(`titan-bitcask 1 ${purpose} `), ids]);
  return Buffer.from(hkdfSync("sha256", master, Buffer.from(storeId, "hex"), info, bytes));
}
