import { warnOnce, wrongType } from "@titan/platform/portable-checks";
import { type ChangeOptions, checkOptions, createTag, OPTIONS, TIME_DIGITS } from "./tag.js";
import {
  newTotal,
  nextName,
  openShares,
  type Share,
  totalOf,
  withoutReplaced,
} from "./writer-shares.js";

/** A counter that goes up and down. Concurrent changes all count, and each only once. */
export interface PNCounter {
  /** Sorted by name. */
  readonly shares: readonly (readonly [name: string, changes: number, sum: number])[];
}

export interface CounterOptions extends ChangeOptions {
  /**
   * A name that this writer keeps across restarts, such as `worker-3`, so that the counter does not
   * grow with each process. It has 1 to 64 characters.
   */
  readonly writer?: string | undefined;
}

const COUNTER_OPTIONS = [...OPTIONS, "writer"];
const MAX_WRITER_LENGTH = 64;
/** At least 80 kB. The default limit of a value is 1 MiB. */
const WARNING_SHARES = 4_096;
const MAX_REMEMBERED = 65_536;
const DEFAULT_SOURCE = {};

/**
 * The number of changes in each *share* (one sequence of changes to a counter) that this process
 * has begun. Only a share's latest state may be extended, and only once, because a merge keeps the
 * longer of two copies. Each random source has its own map, as for sets.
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
  if (Array.isArray(shares) && shares.every(isShare)) return withoutReplaced(counter.shares);
  throw wrongType(name, "a PNCounter", counter, "start with PNCounter.add(undefined, amount)");
}

function writerOf(options: CounterOptions | undefined): string | undefined {
  const writer = options?.writer;
  if (writer === undefined) return undefined;
  if (typeof writer !== "string") throw wrongType("writer", "a string", writer);
  if (writer.length >= 1 && writer.length <= MAX_WRITER_LENGTH) return writer;
  throw new RangeError(
    `writer must have 1 to ${MAX_WRITER_LENGTH} characters, not ${writer.length}`,
  );
}

const isSafe = (value: bigint): boolean => Number.isSafeInteger(Number(value));

function combine(shares: readonly Share[], onDoubt?: (writer: string) => void): PNCounter {
  const latest = new Map<string, Share>();
  for (const share of shares) {
    const [, changes = -1, sum = 0] = latest.get(share[0]) ?? [];
    if (share[1] > changes || (share[1] === changes && share[2] > sum)) latest.set(share[0], share);
  }
  const sorted = [...latest.values()].sort(([a], [b]) => (a < b ? -1 : 1));
  return { shares: withoutReplaced(sorted, onDoubt) };
}

function refuseLoss(writer: string): never {
  throw new RangeError(
    `the merge could lose changes of the writer "${writer}", because one copy is many of that ` +
      "writer's processes behind; to accept that, use PNCounter.forceMerge(). Give processes that " +
      "run at the same time different names, or omit the name",
  );
}

function newName(
  writer: string | undefined,
  shares: readonly Share[],
  options?: ChangeOptions,
): string {
  if (writer !== undefined) return nextName(writer, shares, options);
  return createTag(undefined, options).slice(TIME_DIGITS);
}

/** Functions on counters. They never modify their arguments, and treat `undefined` as zero. */
export const PNCounter = {
  empty: (): PNCounter => ({ shares: [] }),

  /** A negative amount subtracts. @throws RangeError if the value would leave ±(2^53 - 1) */
  add: (counter: PNCounter | undefined, amount = 1, options?: CounterOptions): PNCounter => {
    checkOptions(options, "PNCounter.add()", COUNTER_OPTIONS);
    const writer = writerOf(options);
    const shares = sharesOf("counter", counter);
    if (typeof amount !== "number") throw wrongType("amount", "a number", amount);
    if (!Number.isSafeInteger(amount)) {
      throw new RangeError(`amount must be an integer within ±(2^53 - 1), not ${amount}`);
    }
    const total = totalOf(shares);
    // Concurrent changes can push the total out of range, so always allow a change back towards
    // zero.
    if (!isSafe(total + BigInt(amount)) && total > 0n === amount > 0) {
      throw new RangeError(`adding ${amount} to ${total} would exceed ±(2^53 - 1)`);
    }
    if (amount === 0) return { shares };
    const lengths = lengthsOf(options?.random ?? DEFAULT_SOURCE);
    const [name, changes, sum] = openShares(writer, shares).find(
      (share) => lengths.get(share[0]) === share[1] && Number.isSafeInteger(share[2] + amount),
    ) ?? [newName(writer, shares, options), 0, 0];
    lengths.delete(name);
    lengths.set(name, changes + 1);
    for (const oldest of lengths.keys()) {
      if (lengths.size <= MAX_REMEMBERED) break;
      lengths.delete(oldest);
    }
    if (shares.length > WARNING_SHARES) {
      warnOnce(
        `a PNCounter has over ${WARNING_SHARES} entries, and grows with each writer until it is too large to store; ` +
          "copy its value to a new key, and pass one of a few stable names as the option `writer`",
        "TitanValueWarning",
      );
    }
    const totals = writer === undefined ? [] : newTotal(writer, shares);
    return combine([...shares, ...totals, [name, changes + 1, sum + amount]]);
  },

  /** @throws RangeError if concurrent changes have taken it beyond ±(2^53 - 1) */
  value: (counter: PNCounter | undefined): number => {
    const total = totalOf(sharesOf("counter", counter));
    if (isSafe(total)) return Number(total);
    throw new RangeError(`the counter's value, ${total}, exceeds ±(2^53 - 1)`);
  },

  /** @throws RangeError if a copy is so far behind a named writer that changes could be lost */
  merge: (a: PNCounter, b: PNCounter): PNCounter =>
    combine([...sharesOf("a", a), ...sharesOf("b", b)], refuseLoss),

  /** As `merge`, but it accepts the loss of such changes. */
  forceMerge: (a: PNCounter, b: PNCounter): PNCounter =>
    combine([...sharesOf("a", a), ...sharesOf("b", b)]),
} as const;
