/**
 * Cuts the token space into adjacent ranges, and finds the range of a key. Users store the ranges
 * and do not compute them again, so that one can be split.
 */

import { wrongType } from "@titan/platform/portable-checks";
import { checkCount, checkKey, checkOptions } from "./checks.js";
import {
  checkToken,
  hashKey,
  KEY_OPTIONS,
  type KeyOptions,
  split,
  TOKEN_SPACE,
  type Token,
  usesHashTags,
} from "./token.js";
import { U64 } from "./u64.js";

const MAX_RANGES = 1_000_000;

export class TokenRanges {
  /** Where each range begins: the first at 0, ascending. A range ends before the next begins. */
  readonly starts: readonly Token[];
  readonly #hashTags: boolean;
  readonly #hi: Uint32Array;
  readonly #lo: Uint32Array;

  /** @throws RangeError unless `starts` begins with 0 and ascends */
  constructor(starts: readonly Token[], options: KeyOptions = {}) {
    if (!Array.isArray(starts) && !ArrayBuffer.isView(starts)) {
      throw wrongType("starts", "an array of tokens", starts, "or use TokenRanges.even(count)");
    }
    checkOptions(options, KEY_OPTIONS, "TokenRanges");
    this.#hashTags = usesHashTags(options);
    for (const [at, start] of starts.entries()) checkToken(`starts[${at}]`, start);
    if (starts[0] !== 0n) throw new RangeError("the first range must begin at token 0");
    if (starts.length > MAX_RANGES) throw new RangeError(`more than ${MAX_RANGES} ranges`);
    this.#hi = new Uint32Array(starts.length);
    this.#lo = new Uint32Array(starts.length);
    const half = new U64();
    for (const [at, start] of starts.entries()) {
      const before = at === 0 ? undefined : starts[at - 1];
      if (before !== undefined && before >= start) {
        throw new RangeError(`range ${at} begins at ${start}, but must begin after ${before}`);
      }
      split(start, half);
      this.#hi[at] = half.hi;
      this.#lo[at] = half.lo;
    }
    this.starts = [...starts];
  }

  /**
   * `count` ranges of the same size, give or take one token. @throws RangeError for no ranges or
   * too many
   */
  static even(this: void, count: number, options: KeyOptions | undefined): TokenRanges;
  static even(this: void, count: number): TokenRanges;
  static even(this: void, count: number, options?: KeyOptions): TokenRanges {
    checkCount("count", count, MAX_RANGES);
    const total = BigInt(count);
    return new TokenRanges(
      Array.from({ length: count }, (_, at) => ((BigInt(at) * TOKEN_SPACE) / total) as Token),
      // When this function is passed to `map`, its second argument is an index.
      typeof options === "number" ? {} : options,
    );
  }

  get count(): number {
    return this.starts.length;
  }

  /** The number of the range that a key falls into, from 0. */
  rangeOf(key: string | Uint8Array): number {
    if (this.starts.length === 1) {
      checkKey(key);
      return 0;
    }
    return this.#rangeAt(hashKey(key, this.#hashTags, hash));
  }

  /** The number of the range that a token falls into, from 0. */
  rangeOfToken(token: Token): number {
    return this.#rangeAt(split(token, hash));
  }

  #rangeAt(token: U64): number {
    const high = token.hi >>> 0;
    const low = token.lo >>> 0;
    let from = 1;
    let to = this.starts.length;
    // Invariant: range `from - 1` begins at or before the token. Range `to`, if it exists, begins
    // after it.
    while (from < to) {
      const middle = (from + to) >>> 1;
      const upper = this.#hi[middle] as number;
      if (upper < high || (upper === high && (this.#lo[middle] as number) <= low))
        from = middle + 1;
      else to = middle;
    }
    return from - 1;
  }
}

// One scratch value serves all calls, since nothing yields while it is in use.
const hash = new U64();
