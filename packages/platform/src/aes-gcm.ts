/** AES-256-GCM (NIST SP 800-38D). A sealed message is the ciphertext followed by its tag. */

import { type CipherKey, createCipheriv, createDecipheriv } from "node:crypto";

export const NONCE_BYTES = 12;
export const TAG_BYTES = 16;

/**
 * @param nonce must never repeat under one key
 * @param bound additional data, which is authenticated but not stored
 * @param into receives the message, and may start at the same address as `plain`
 */
export function seal(
  key: CipherKey,
  nonce: Uint8Array,
  bound: Uint8Array,
  plain: Uint8Array,
  into: Buffer = Buffer.allocUnsafe(plain.length + TAG_BYTES),
): Buffer {
  const cipher = createCipheriv("aes-256-gcm", key, nonce).setAAD(bound);
  into.set(cipher.update(plain));
  cipher.final();
  into.set(cipher.getAuthTag(), plain.length);
  return into;
}

/** @returns `undefined` if `sealed` is not authentic */
export function unseal(
  key: CipherKey,
  nonce: Uint8Array,
  bound: Uint8Array,
  sealed: Uint8Array,
): Buffer | undefined {
  // Node would accept a shorter tag, which is easier to forge.
  if (sealed.length < TAG_BYTES) return undefined;
  const decipher = createDecipheriv("aes-256-gcm", key, nonce).setAAD(bound);
  const plain = decipher
    .setAuthTag(sealed.subarray(-TAG_BYTES))
    .update(sealed.subarray(0, -TAG_BYTES));
  try {
    decipher.final();
    return plain;
  } catch {
    return undefined;
  }
}
