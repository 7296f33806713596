/**
 * What a record contributes to a hash tree. It is computed on every write, so the hash is not
 * cryptographic. A collision can hide a difference from anti-entropy, but never removes a record.
 */

import type { QuorumRecord } from "../replication/record-codec.js";

export interface TreeEntry {
  /** A hash of the key and its version data. Peers compare it, so its algorithm must not change. */
  readonly hash: number;
  readonly isTombstone: boolean;
  /** When the first sibling expires; Infinity if none does. */
  readonly expiresAtMs: number;
}

export const HASH_MODULUS: number = 2 ** 52;

/** What the key contributes to each half of the hash. */
export interface KeyHash {
  readonly high: number;
  readonly low: number;
}

/**
 * Hashes a key. Both halves are computed in one loop, so that the processor can work on them in
 * parallel.
 */
export function keyHashOf(key: string): KeyHash {
  let high = 1;
  let low = 0x7f4a7c15;
  for (let at = 0; at < key.length; at++) {
    const code = key.charCodeAt(at);
    high = mix(high, code);
    low = mix(low, code);
  }
  return { high: mix(high, key.length), low: mix(low, key.length) };
}

export function treeEntryOf(key: string | KeyHash, record: QuorumRecord): TreeEntry {
  const { high, low } = typeof key === "string" ? keyHashOf(key) : key;
  let expiresAtMs = Infinity;
  for (const { value } of record.siblings) {
    expiresAtMs = Math.min(expiresAtMs, value.expiresAtMs ?? Infinity);
  }
  const hash = (hash32(high, record) >>> 12) * 2 ** 32 + (hash32(low, record) >>> 0);
  return { hash, isTombstone: record.siblings.length === 0, expiresAtMs };
}

/** The entries of a context are summed, because their order differs between nodes. */
function hash32(base: number, { context, siblings }: QuorumRecord): number {
  let sum = 0;
  for (const actor of context.keys())
    sum = (sum + mixDot(base, actor, context.get(actor) as number)) | 0;
  let hash = mix(base, sum);
  for (const { dot } of siblings) hash = mixDot(hash, dot.actor, dot.counter);
  return mix(hash, siblings.length);
}

function mixDot(hash: number, actor: string, counter: number): number {
  return mixText(mix(mix(hash, counter | 0), (counter / 2 ** 32) | 0), actor);
}

function mixText(seed: number, text: string): number {
  let hash = seed;
  for (let at = 0; at < text.length; at++) hash = mix(hash, text.charCodeAt(at));
  return mix(hash, text.length);
}

function mix(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, 0x85ebca6b);
  return product ^ (product >>> 15);
}
