import { isBytes } from "@titan/platform";
import { HIDDEN } from "@titan/platform/secrets";

export const ENCRYPTION_KEY_BYTES = 32;

/** Gives the key of an id; `undefined` when there is none. */
export type EncryptionKeySource = (
  keyId: number,
) => Uint8Array | undefined | Promise<Uint8Array | undefined>;

export interface EncryptionOptions {
  /** The id of the key for new files, 1 to 2^32 - 1. Every file names the key that it needs. */
  readonly keyId: number;
  /**
   * The key of `keyId`, 32 random bytes; or a function that is asked once per opening for the key
   * of each id that a file names, so that keys can be changed.
   */
  readonly key: Uint8Array | EncryptionKeySource;
}

/** @throws TypeError, RangeError */
export function checkEncryption(encryption: EncryptionOptions): void {
  const { keyId, key, ...others } = (encryption ?? {}) as Partial<EncryptionOptions>;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw new TypeError(`unknown option: encryption.${unknown}`);
  if (!Number.isInteger(keyId) || (keyId as number) < 1 || (keyId as number) >= 2 ** 32) {
    // The key may have been given in place of its id.
    const shown =
      String(keyId).length < ENCRYPTION_KEY_BYTES && !isBytes(keyId) ? String(keyId) : HIDDEN;
    throw new RangeError(`encryption.keyId must be an integer from 1 to 2^32 - 1: ${shown}`);
  }
  if (typeof key === "function") return;
  if (!isBytes(key)) {
    throw new TypeError("encryption.key must be a Uint8Array or a function");
  }
  if (key.length !== ENCRYPTION_KEY_BYTES) {
    throw new RangeError(
      `encryption.key must have ${ENCRYPTION_KEY_BYTES} bytes, not ${key.length}`,
    );
  }
}
