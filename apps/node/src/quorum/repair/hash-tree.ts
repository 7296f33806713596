/**
 * A sparse hash tree of one shard's records, for anti-entropy. A *branch* is a prefix of up to four hex
 * digits of a key's hash (its token), and "" is the root. A branch's hash is the sum of its records'
 * hashes, so a write updates it without reading other records.
 */

import { HASH_MODULUS, type TreeEntry } from "./tree-entry.js";

export interface BranchSummary {
  hash: number;
  records: number;
  tombstones: number;
  /** A lower bound on the expiry times of the branch's values. Only `replace` raises it. */
  expiresAtMs: number;
}

export const LEAF_DIGITS = 4;
const DIGITS = Array.from("0123456789abcdef");
const DIGIT_0 = 0x30;
const LETTER_A = 0x61;
/** Reading this many records is cheaper than descending further. */
const SMALL_BRANCH = 16;
const EMPTY: Readonly<BranchSummary> = {
  hash: 0,
  records: 0,
  tombstones: 0,
  expiresAtMs: Infinity,
};

export function childrenOf(branch: string): readonly string[] {
  return branch.length === LEAF_DIGITS ? [] : DIGITS.map((digit) => branch + digit);
}

/** Numbers a branch as hex 1 followed by its digits. Dropping the last digit gives the parent's ID. */
function idOf(branch: string): number {
  let id = 1;
  for (let at = 0; at < Math.min(branch.length, LEAF_DIGITS); at++) {
    const code = branch.charCodeAt(at);
    id = 16 * id + (code < LETTER_A ? code - DIGIT_0 : code - LETTER_A + 10);
  }
  return id;
}

/**
 * Adds two hashes modulo `HASH_MODULUS`. Both are below the modulus, so a subtraction can replace
 * the much slower floating-point remainder.
 */
function addHashes(a: number, b: number): number {
  const sum = a + b;
  return sum < HASH_MODULUS ? sum : sum - HASH_MODULUS;
}

export class HashTree {
  /** The non-empty branches, keyed by {@link idOf}. */
  readonly #branches = new Map<number, BranchSummary>();

  get(branch: string): Readonly<BranchSummary> {
    return this.#branches.get(idOf(branch)) ?? EMPTY;
  }

  /** Whether a search should read the branch's records instead of its children. */
  isTerminal(branch: string): boolean {
    return branch.length === LEAF_DIGITS || this.get(branch).records <= SMALL_BRANCH;
  }

  update(key: string, before: TreeEntry | undefined, after: TreeEntry | undefined): void {
    const delta: BranchSummary = {
      hash: addHashes(after?.hash ?? 0, before?.hash ? HASH_MODULUS - before.hash : 0),
      records: Number(after !== undefined) - Number(before !== undefined),
      tombstones: Number(after?.isTombstone === true) - Number(before?.isTombstone === true),
      expiresAtMs: after?.expiresAtMs ?? Infinity,
    };
    for (let id = idOf(key); id > 0; id >>= 4) this.#add(id, delta);
  }

  /**
   * Replaces a branch with the contents of `source`, which must have no records outside that branch.
   */
  replace(branch: string, source: HashTree): void {
    this.#clear(branch);
    for (const [id, summary] of source.#branches) this.#branches.set(id, summary);
    for (let digits = branch.length - 1; digits >= 0; digits--) {
      const parent = branch.slice(0, digits);
      this.#branches.delete(idOf(parent));
      for (const child of childrenOf(parent)) this.#add(idOf(parent), this.get(child));
    }
  }

  /** Yields the terminal branches that match. It descends only into branches that match. */
  *find(matches: (summary: Readonly<BranchSummary>) => boolean, branch = ""): Generator<string> {
    if (!matches(this.get(branch))) return;
    if (this.isTerminal(branch)) yield branch;
    else for (const child of childrenOf(branch)) yield* this.find(matches, child);
  }

  #add(id: number, delta: Readonly<BranchSummary>): void {
    let sum = this.#branches.get(id);
    if (sum === undefined) {
      sum = { ...EMPTY };
      this.#branches.set(id, sum);
    }
    sum.hash = addHashes(sum.hash, delta.hash);
    sum.records += delta.records;
    sum.tombstones += delta.tombstones;
    sum.expiresAtMs = Math.min(sum.expiresAtMs, delta.expiresAtMs);
    if (sum.records === 0 && sum.hash === 0) this.#branches.delete(id);
  }

  #clear(branch: string): void {
    if (this.#branches.delete(idOf(branch)))
      for (const child of childrenOf(branch)) this.#clear(child);
  }
}
