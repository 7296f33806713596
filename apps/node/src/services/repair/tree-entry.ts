/**
 * What a record contributes to a hash tree. It is computed on every write, so the hash is not
 * cryptographic. A collision can hide a difference from anti-entropy, but never removes a record.
 */

import type { QuorumRecord } from "../../routing/quorum/record-codec.js";

export interface TreeEntry {
  /** Covers the key, the context and the dots. Peers compare it, so it must not change. */
  readonly hash: number;
  readonly isTombstone: boolean;
  /** When the first sibling expires; Infinity if none does. */
  readonly expiresAtMs: number;
}

export const HASH_MODULUS: number = 2 ** 52;

export function treeEntryOf(key: string, record: QuorumRecord): TreeEntry {
  let expiresAtMs = Infinity;
  for (const { value } of record.siblings) {
    expiresAtMs = Math.min(expiresAtMs, value.expiresAtMs ?? Infinity);
  }
  const hash = (hash32(1, key, record) >>> 12) * 2 ** 32 + (hash32(0x7f4a7c15, key, record) >>> 0);
  return { hash, isTombstone: record.siblings.length === 0, expiresAtMs };
}

/** The entries of a context are summed, because their order differs between nodes. */
function hash32(seed: number, key: string, { context, siblings }: QuorumRecord): number {
  const base = mixText(seed, key);
  let sum = 0;
  for (const [actor, counter] of context) sum = (sum + mixDot(base, actor, counter)) | 0;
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
