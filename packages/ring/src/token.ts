/**
 * Tokens: points of the 64-bit space on which everything is placed. The token of a key is the XXH64
 * (seed 0) of its routing key, strings as UTF-8. It never changes, whatever the machine and the
 * version of this package: clusters store ranges of it.
 */

import { wrongType } from "@titan/platform/portable-checks";
import { checkKey, checkOptions } from "./checks.js";
import { KeyHasher } from "./key-hasher.js";
import { routingKeyEnd, routingKeyStart } from "./routing-key.js";
import { U64 } from "./u64.js";
import { xxh64 } from "./xxh64.js";

declare const brand: unique symbol;

/** A point of the token space: an integer in [0, 2^64). */
export type Token = bigint & { readonly [brand]: "Token" };

/** One more than the largest token. */
export const TOKEN_SPACE = 2n ** 64n;

/** How keys are hashed. */
export interface KeyOptions {
  /**
   * Whether a key with a `{tag}` is placed by that tag alone. Pass `false` for keys whose braces
   * mean something else, such as JSON text. Changing it moves the keys that have a tag.
   * @default true
   */
  readonly hashTags?: boolean | undefined;
}

export const KEY_OPTIONS: readonly string[] = ["hashTags"];

export function usesHashTags({ hashTags = true }: KeyOptions): boolean {
  if (typeof hashTags !== "boolean") throw wrongType("hashTags", "true or false", hashTags);
  return hashTags;
}

/** @throws TypeError unless `value` is a bigint; RangeError when it is not in [0, 2^64) */
export function toToken(value: bigint): Token {
  checkToken("a token", value);
  return value as Token;
}

export function checkToken(name: string, value: bigint): void {
  if (typeof value !== "bigint") {
    throw wrongType(name, "a bigint", value, "use tokenOf(key) or toToken(BigInt(value))");
  }
  if (value < 0n || value >= TOKEN_SPACE) {
    throw new RangeError(`invalid token: ${value}; ${name} must be from 0 to 2^64 - 1`);
  }
}

/** The token of a key. Pass the `hashTags` of the ring or the ranges that the token is for. */
export function tokenOf(key: string | Uint8Array, options: KeyOptions | undefined): Token;
/** The token of a key, which is that of its routing key. A lone surrogate counts as U+FFFD. */
export function tokenOf(key: string | Uint8Array): Token;
export function tokenOf(key: string | Uint8Array, options?: KeyOptions): Token {
  // When this function is passed to `map`, its second argument is an index.
  if (options === undefined || options === null || typeof options === "number")
    return join(hashKey(key, true, scratch));
  checkOptions(options, KEY_OPTIONS, "tokenOf()");
  return join(hashKey(key, usesHashTags(options), scratch));
}

/** The token of a key as two halves, without a bigint. */
export function hashKey(key: string | Uint8Array, hashTags: boolean, into: U64): U64 {
  checkKey(key);
  const bytes = typeof key === "string" ? encode(key) : key;
  const length = typeof key === "string" ? encodedBytes : key.length;
  const start = hashTags ? routingKeyStart(bytes, length) : 0;
  return keyHasher.hash(bytes, start, routingKeyEnd(bytes, start, length), into);
}

/** The hash of a whole name, braces and all, under a seed. */
export function hashName(name: string, seed: number, into: U64): U64 {
  const bytes = encode(name);
  return xxh64(bytes, 0, encodedBytes, seed, into);
}

export function join({ hi, lo }: U64): Token {
  return ((BigInt(hi >>> 0) << 32n) | BigInt(lo >>> 0)) as Token;
}

export function split(token: Token, into: U64): U64 {
  checkToken("token", token);
  return into.setHalves(Number(token >> 32n), Number(token & 0xffff_ffffn));
}

const SCRATCH_BYTES = 4096;
/** Bytes that one UTF-16 unit may take in UTF-8. */
const MAX_BYTES_PER_UNIT = 3;

const keyHasher = new KeyHasher();
const scratch = new U64();
const buffer = new Uint8Array(SCRATCH_BYTES);
// Test environments with a DOM lack the global, and browsers the module.
const encoder = new (globalThis.TextEncoder ?? process.getBuiltinModule("node:util").TextEncoder)();
/** How many bytes of the last result of `encode` are valid. */
let encodedBytes = 0;

function encode(text: string): Uint8Array {
  if (text.length > SCRATCH_BYTES / MAX_BYTES_PER_UNIT) {
    const bytes = encoder.encode(text);
    encodedBytes = bytes.length;
    return bytes;
  }
  for (let at = 0; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    if (unit >= 0x80) {
      encodedBytes = encoder.encodeInto(text, buffer).written;
      return buffer;
    }
    buffer[at] = unit;
  }
  encodedBytes = text.length;
  return buffer;
}
