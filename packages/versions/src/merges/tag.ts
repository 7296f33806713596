/** Tags identify changes without naming the client. They sort by time, then by 62 random bits. */

/** Combines two concurrent values. It must be commutative, associative and idempotent. */
export type Merge<V> = (a: V, b: V) => V;

/** Options of a change. The clock and the random source are for deterministic tests. */
export interface ChangeOptions {
  /** Returns milliseconds since 1970. Default: `Date.now`. */
  readonly now?: () => number;
  /** Returns a number in [0, 1). Default: from `crypto.getRandomValues`. */
  readonly random?: () => number;
  /**
   * Gives a change of a set or map its own tombstone, which stays until it is pruned. Older releases
   * need that to merge correctly. Default: `false`.
   */
  readonly keepTombstones?: boolean;
}

const RADIX = 36;
export const TIME_DIGITS = 9;
const RANDOM_DIGITS = 6;
export const TAG_LENGTH: number = TIME_DIGITS + 2 * RANDOM_DIGITS;

function secureRandom(): number {
  return (crypto.getRandomValues(new Uint32Array(1))[0] ?? 0) / 2 ** 32;
}

function toDigits(value: number, length: number): string {
  return Math.floor(value).toString(RADIX).padStart(length, "0");
}

export function currentTime({ now = Date.now }: ChangeOptions = {}): number {
  const time = now();
  if (time >= 0 && time < RADIX ** TIME_DIGITS) return Math.floor(time);
  throw new RangeError(`now() must return milliseconds since 1970, not ${time}`);
}

/** Creates a tag that sorts after `previous`, even if the clock is behind. */
export function createTag(previous: string | undefined, options?: ChangeOptions): string {
  const earliest =
    previous === undefined ? 0 : Number.parseInt(previous.slice(0, TIME_DIGITS), RADIX) + 1;
  const random = options?.random ?? secureRandom;
  const draw = (): string => toDigits(random() * RADIX ** RANDOM_DIGITS, RANDOM_DIGITS);
  return toDigits(Math.max(currentTime(options), earliest), TIME_DIGITS) + draw() + draw();
}
