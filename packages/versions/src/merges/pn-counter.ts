import { wrongType } from "../checks.js";
import { type ChangeOptions, checkOptions, createTag, TIME_DIGITS } from "./tag.js";

/** A sequence of changes in which each has seen the one before: its name, length and sum. */
type Share = readonly [name: string, changes: number, sum: number];

/** A counter that goes up and down. Concurrent changes all count, and each only once. */
export interface PNCounter {
  /** Sorted by name. */
  readonly shares: readonly Share[];
}

const MAX_REMEMBERED = 65_536;
const DEFAULT_SOURCE = {};

/**
 * The length of each share that this process has begun. Only its latest state may be continued, and
 * only once, since a merge keeps the longer of two. Each random source has its own, as for sets.
 */
const lengthsBySource = new WeakMap<object, Map<string, number>>();

function lengthsOf(source: object): Map<string, number> {
  const lengths = lengthsBySource.get(source) ?? new Map<string, number>();
  lengthsBySource.set(source, lengths);
  return lengths;
}

function isShare(share: unknown): boolean {
  if (!Array.isArray(share) || typeof share[0] !== "string") return false;
  return Number.isSafeInteger(share[1]) && Number.isSafeInteger(share[2]);
}

function sharesOf(name: string, counter: PNCounter | undefined): readonly Share[] {
  if (counter === undefined) return [];
  const shares: unknown = counter?.shares;
  if (Array.isArray(shares) && shares.every(isShare)) return counter.shares;
  throw wrongType(name, "a PNCounter", counter, "start with PNCounter.add(undefined, amount)");
}

function totalOf(shares: readonly Share[]): bigint {
  return shares.reduce((total, [, , sum]) => total + BigInt(sum), 0n);
}

const isSafe = (value: bigint): boolean => Number.isSafeInteger(Number(value));

function combine(shares: readonly Share[]): PNCounter {
  const latest = new Map<string, Share>();
  for (const share of shares) {
    const [, changes = -1, sum = 0] = latest.get(share[0]) ?? [];
    if (share[1] > changes || (share[1] === changes && share[2] > sum)) latest.set(share[0], share);
  }
  return { shares: [...latest.values()].sort(([a], [b]) => (a < b ? -1 : 1)) };
}

/** Functions on counters. They never modify their arguments, and treat `undefined` as zero. */
export const PNCounter = {
  empty: (): PNCounter => ({ shares: [] }),

  /** A negative amount subtracts. @throws RangeError if the value would leave ±(2^53 - 1) */
  add: (counter: PNCounter | undefined, amount = 1, options?: ChangeOptions): PNCounter => {
    checkOptions(options, "PNCounter.add()");
    const shares = sharesOf("counter", counter);
    if (typeof amount !== "number") throw wrongType("amount", "a number", amount);
    if (!Number.isSafeInteger(amount)) {
      throw new RangeError(`amount must be an integer within ±(2^53 - 1), not ${amount}`);
    }
    const total = totalOf(shares);
    // Concurrent changes can take it out of range together, and it must be able to come back.
    if (!isSafe(total + BigInt(amount)) && total > 0n === amount > 0) {
      throw new RangeError(`adding ${amount} to ${total} would exceed ±(2^53 - 1)`);
    }
    if (amount === 0) return { shares };
    const lengths = lengthsOf(options?.random ?? DEFAULT_SOURCE);
    const [name, changes, sum] = shares.find(
      (share) => lengths.get(share[0]) === share[1] && Number.isSafeInteger(share[2] + amount),
    ) ?? [createTag(undefined, options).slice(TIME_DIGITS), 0, 0];
    lengths.delete(name);
    lengths.set(name, changes + 1);
    for (const oldest of lengths.keys()) {
      if (lengths.size <= MAX_REMEMBERED) break;
      lengths.delete(oldest);
    }
    return combine([...shares, [name, changes + 1, sum + amount]]);
  },

  /** @throws RangeError if concurrent changes have taken it beyond ±(2^53 - 1) */
  value: (counter: PNCounter | undefined): number => {
    const total = totalOf(sharesOf("counter", counter));
    if (isSafe(total)) return Number(total);
    throw new RangeError(`the counter's value, ${total}, exceeds ±(2^53 - 1)`);
  },

  merge: (a: PNCounter, b: PNCounter): PNCounter =>
    combine([...sharesOf("a", a), ...sharesOf("b", b)]),
} as const;
