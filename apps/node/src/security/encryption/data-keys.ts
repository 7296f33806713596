/**
 * A node's encryption keys, and AES-256-GCM for what it writes outside its stores.
 *
 *     0xE5 · key id (4) · salt (16) · counter (4) · ciphertext · tag (16)
 *
 * No nonce repeats under a key: the cipher's key is derived from a salt that this process drew, and
 * the nonce counts the messages under that salt. Neither depends on anything that is on disk.
 */

import { createSecretKey, hkdfSync, type KeyObject, randomBytes } from "node:crypto";
import type { EncryptionOptions } from "@titan/bitcask";
import { NONCE_BYTES, seal, TAG_BYTES, unseal } from "@titan/platform";

/**
 * The first byte of a *sealed* (encrypted) message. No unencrypted Raft log entry starts with it.
 */
export const SEALED_MARK = 0xe5;
const SALT_AT = 5;
const COUNTER_AT = 21;
const HEADER_BYTES = 25;
/** The nonce is the end of the header, and so includes the counter. */
const NONCE_AT = HEADER_BYTES - NONCE_BYTES;
export const SEAL_OVERHEAD_BYTES = HEADER_BYTES + TAG_BYTES;

/**
 * A new salt is generated after this many bytes of output, which keeps the counter far below 2^32.
 */
const BYTES_PER_SALT = 2 ** 32;
const MAX_CACHED_KEYS = 64;

export class DataKeys {
  /** Identifies the key that encrypts. Ids are derived from the keys and are not secret. */
  readonly currentId: number;
  readonly #keys: ReadonlyMap<number, Uint8Array>;
  readonly #derived = new Map<string, KeyObject>();
  readonly #header = Buffer.alloc(HEADER_BYTES);
  #counter = 0;
  #sealedBytes = BYTES_PER_SALT;

  /** @param others keys that only decrypt */
  constructor(current: Uint8Array, others: readonly Uint8Array[] = []) {
    this.currentId = idOf(current);
    this.#keys = new Map([...others, current].map((key) => [idOf(key), key]));
    this.#header[0] = SEALED_MARK;
    this.#header.writeUInt32LE(this.currentId, 1);
  }

  get ids(): readonly number[] {
    return [...this.#keys.keys()];
  }

  get storeEncryption(): EncryptionOptions {
    return { keyId: this.currentId, key: (id) => this.#keys.get(id) };
  }

  /**
   * Encrypts a message.
   * @param place identifies where the message is stored. It is authenticated, so the message cannot
   *   be decrypted with any other.
   */
  seal(plain: Uint8Array, place: string): Buffer {
    const header = this.#header;
    if (this.#sealedBytes >= BYTES_PER_SALT) {
      // Use the system's randomness, since the injected random source may be seeded and would then
      // repeat salts.
      header.set(randomBytes(COUNTER_AT - SALT_AT), SALT_AT);
      this.#counter = 0;
      this.#sealedBytes = 0;
    }
    header.writeUInt32LE(this.#counter, COUNTER_AT);
    this.#counter += 1;
    this.#sealedBytes += plain.length + SEAL_OVERHEAD_BYTES;
    const message = Buffer.allocUnsafe(plain.length + SEAL_OVERHEAD_BYTES);
    const body = message.subarray(header.copy(message));
    seal(this.#keyOf(header), header.subarray(NONCE_AT), Buffer.from(place), plain, body);
    return message;
  }

  /** @returns undefined if the message was altered or moved, or its key is not here */
  unseal(message: Uint8Array, place: string): Buffer | undefined {
    if (message.length < SEAL_OVERHEAD_BYTES || message[0] !== SEALED_MARK) return undefined;
    const bytes = Buffer.from(message.buffer, message.byteOffset, message.length);
    if (!this.#keys.has(bytes.readUInt32LE(1))) return undefined;
    const nonce = bytes.subarray(NONCE_AT, HEADER_BYTES);
    return unseal(this.#keyOf(bytes), nonce, Buffer.from(place), bytes.subarray(HEADER_BYTES));
  }

  #keyOf(header: Buffer): KeyObject {
    const name = header.toString("latin1", 1, COUNTER_AT);
    const known = this.#derived.get(name);
    if (known !== undefined) return known;
    const master = this.#keys.get(header.readUInt32LE(1));
    if (master === undefined) throw new Error("the message names an unknown key");
    const key = createSecretKey(derive(master, header.subarray(SALT_AT, COUNTER_AT), "seal"));
    if (this.#derived.size >= MAX_CACHED_KEYS) this.#derived.clear();
    this.#derived.set(name, key);
    return key;
  }
}

function idOf(key: Uint8Array): number {
  return Math.max(1, derive(key, new Uint8Array(0), "key id").readUInt32LE(0));
}

function derive(key: Uint8Array, salt: Uint8Array, purpose: string): Buffer {
  return Buffer.from(hkdfSync("sha256", key, salt, `titan-node 1 ${purpose}`, 32));
}
