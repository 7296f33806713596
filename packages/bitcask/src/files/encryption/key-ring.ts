/**
 * Holds the user's encryption keys, which are requested while a store opens, and derives each
 * file's cipher from them.
 */
import { createSecretKey, type KeyObject, timingSafeEqual } from "node:crypto";
import { isBytes, isError, type Random } from "@titan/platform";
import { ENCRYPTION_KEY_BYTES, type EncryptionOptions } from "../../model/encryption-options.js";
import { BitcaskError } from "../../model/errors.js";
import type { DataFileHeader } from "../format/data-file-header.js";
import { type CipherIdentity, FileCipher } from "./file-cipher.js";
import { WHOLE_STORE } from "./sealed-file.js";

export class KeyRing {
  readonly #options: EncryptionOptions | undefined;
  readonly #random: Random;
  readonly #known = new Map<number, KeyObject>();

  private constructor(options: EncryptionOptions | undefined, random: Random) {
    this.#options = options;
    this.#random = random;
  }

  /**
   * Asks for the key that new files are written with.
   * @param options `undefined`: nothing is encrypted
   * @throws BitcaskError `BITCASK_ENCRYPTION_KEY_MISSING`, `BITCASK_ENCRYPTION_KEY_WRONG`
   */
  static async open(options: EncryptionOptions | undefined, random: Random): Promise<KeyRing> {
    const ring = new KeyRing(options, random);
    if (options !== undefined) await ring.load(options.keyId);
    return ring;
  }

  /** The id of the key for new files, or 0 if they are not encrypted. */
  get currentKeyId(): number {
    return this.#options?.keyId ?? 0;
  }

  /** Returns the cipher for a new file, or `undefined` if new files are not encrypted. */
  cipherOfNew(identity: Omit<CipherIdentity, "keyId">): FileCipher | undefined {
    const keyId = this.currentKeyId;
    const master = this.#known.get(keyId);
    return master && new FileCipher(master, { ...identity, keyId }, this.#random);
  }

  /** The cipher for files that describe the whole store, such as the image of its index. */
  cipherOfStore(storeId: string): FileCipher | undefined {
    return this.cipherOfNew({ ...WHOLE_STORE, storeId });
  }

  /**
   * Returns the cipher of the file with this valid header, or `undefined` if it is not encrypted.
   * @throws BitcaskError `BITCASK_ENCRYPTION_KEY_MISSING`, `BITCASK_ENCRYPTION_KEY_WRONG`
   */
  async cipherOf(header: DataFileHeader, file: string): Promise<FileCipher | undefined> {
    const { keyId, keyCheck } = header;
    if (keyId === 0) return undefined;
    const cipher = new FileCipher(await this.load(keyId, file), header, this.#random);
    if (timingSafeEqual(cipher.keyCheck, keyCheck)) return cipher;
    throw wrong(keyId, `${file} was encrypted with a different key with the same id`, file);
  }

  /**
   * Asks for the key of `keyId`, which `file` needs.
   * @throws BitcaskError `BITCASK_ENCRYPTION_KEY_MISSING`, `BITCASK_ENCRYPTION_KEY_WRONG`
   */
  async load(keyId: number, file?: string): Promise<KeyObject> {
    const known = this.#known.get(keyId);
    if (known !== undefined) return known;
    const given = this.#options?.key;
    let bytes: Uint8Array | undefined;
    try {
      if (typeof given === "function") bytes = await given.call(this.#options, keyId);
      else if (keyId === this.currentKeyId) bytes = given;
    } catch (error) {
      throw missing(keyId, file, error);
    }
    if (bytes === undefined) throw missing(keyId, file, undefined);
    if (!isBytes(bytes)) throw wrong(keyId, "it is not a Uint8Array", file);
    if (bytes.length !== ENCRYPTION_KEY_BYTES) {
      const what = `it has ${bytes.length} bytes and needs ${ENCRYPTION_KEY_BYTES}`;
      throw wrong(keyId, what, file);
    }
    const master = createSecretKey(bytes);
    this.#known.set(keyId, master);
    return master;
  }

  /**
   * Returns the possible ciphers of a file whose header is lost, one for each key loaded so far.
   */
  candidates(identity: Omit<CipherIdentity, "keyId">): FileCipher[] {
    return [...this.#known].map(
      ([keyId, master]) => new FileCipher(master, { ...identity, keyId }, this.#random),
    );
  }
}

function missing(keyId: number, file: string | undefined, cause: unknown): BitcaskError {
  const who = file === undefined ? "new files are to be" : `${file} is`;
  const why = isError(cause) ? `: ${cause.message}` : "";
  const message = `${who} encrypted with key ${keyId}, which was not provided${why}; see options.encryption`;
  return new BitcaskError({ code: "BITCASK_ENCRYPTION_KEY_MISSING", message, file, keyId, cause });
}

function wrong(keyId: number, what: string, file: string | undefined): BitcaskError {
  const message = `the encryption key ${keyId} is incorrect: ${what}`;
  return new BitcaskError({ code: "BITCASK_ENCRYPTION_KEY_WRONG", message, file, keyId });
}
