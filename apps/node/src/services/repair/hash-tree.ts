/**
 * A sparse hash tree of one shard's records. A branch is a prefix of up to four hex digits of the
 * token, and "" is the root. Hashes are sums, so a write updates them without reading other records.
 */

import { HASH_MODULUS, type TreeEntry } from "./tree-entry.js";

export interface BranchSummary {
  hash: number;
  records: number;
  tombstones: number;
  /** No sibling expires earlier. Only `replace` raises it. */
  expiresAtMs: number;
}

export const LEAF_DIGITS = 4;
const DIGITS = Array.from("0123456789abcdef");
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

export class HashTree {
  readonly #branches = new Map<string, BranchSummary>();

  get(branch: string): Readonly<BranchSummary> {
    return this.#branches.get(branch) ?? EMPTY;
  }

  /** Whether a search should read the branch's records instead of its children. */
  isTerminal(branch: string): boolean {
    return branch.length === LEAF_DIGITS || this.get(branch).records <= SMALL_BRANCH;
  }

  update(key: string, before: TreeEntry | undefined, after: TreeEntry | undefined): void {
    const delta: BranchSummary = {
      hash: ((after?.hash ?? 0) - (before?.hash ?? 0) + HASH_MODULUS) % HASH_MODULUS,
      records: Number(after !== undefined) - Number(before !== undefined),
      tombstones: Number(after?.isTombstone === true) - Number(before?.isTombstone === true),
      expiresAtMs: after?.expiresAtMs ?? Infinity,
    };
    for (let digits = 0; digits <= LEAF_DIGITS; digits++) this.#add(key.slice(0, digits), delta);
  }

  /** Takes one branch from a tree that has no records outside it. */
  replace(branch: string, source: HashTree): void {
    this.#clear(branch);
    for (const [name, summary] of source.#branches) this.#branches.set(name, summary);
    for (let digits = branch.length - 1; digits >= 0; digits--) {
      const parent = branch.slice(0, digits);
      this.#branches.delete(parent);
      for (const child of childrenOf(parent)) this.#add(parent, this.get(child));
    }
  }

  /** The terminal branches that match, as do all their ancestors. */
  *find(matches: (summary: Readonly<BranchSummary>) => boolean, branch = ""): Generator<string> {
    if (!matches(this.get(branch))) return;
    if (this.isTerminal(branch)) yield branch;
    else for (const child of childrenOf(branch)) yield* this.find(matches, child);
  }

  #add(branch: string, delta: Readonly<BranchSummary>): void {
    let sum = this.#branches.get(branch);
    if (sum === undefined) {
      sum = { ...EMPTY };
      this.#branches.set(branch, sum);
    }
    sum.hash = (sum.hash + delta.hash) % HASH_MODULUS;
    sum.records += delta.records;
    sum.tombstones += delta.tombstones;
    sum.expiresAtMs = Math.min(sum.expiresAtMs, delta.expiresAtMs);
    if (sum.records === 0 && sum.hash === 0) this.#branches.delete(branch);
  }

  #clear(branch: string): void {
    if (this.#branches.delete(branch)) for (const child of childrenOf(branch)) this.#clear(child);
  }
}
