/** Tags identify changes without naming the client. They sort by time, then by 62 random bits. */

import { isRecord, kindOf, refuseUnknownOptions, wrongType } from "@titan/platform/portable-checks";
import { checkFunction } from "../checks.js";

/** Combines two concurrent values. It must be commutative, associative and idempotent. */
export type Merge<V> = (a: V, b: V) => V;

/** Options of a change. The clock and the random source are for deterministic tests. */
export interface ChangeOptions {
  /** Returns milliseconds since 1970. Default: `Date.now`. */
  readonly now?: () => number;
  /** Returns a number in [0, 1). Default: from `crypto.getRandomValues`. */
  readonly random?: () => number;
}

export const OPTIONS: readonly string[] = ["now", "random"];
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

export function checkOptions(
  options: ChangeOptions | undefined,
  call: string,
  names: readonly string[] = OPTIONS,
): void {
  // A number is the index that `reduce` passes to its callback.
  if (options === undefined || options === null || typeof options === "number") return;
  if (!isRecord(options) || kindOf(options) !== "Object") {
    throw wrongType(`the options of ${call}`, `an object with any of ${names.join(", ")}`, options);
  }
  const { now, random } = options;
  if (now !== undefined) checkFunction("now", now);
  if (random !== undefined && random !== null) checkFunction("random", random);
  refuseUnknownOptions(options, names, call);
}

export function currentTime(options: ChangeOptions | undefined): number {
  const time = (options?.now ?? Date.now)();
  if (typeof time !== "number" && kindOf(time) !== "Date") {
    throw wrongType("the result of now()", "a number of milliseconds since 1970", time);
  }
  if (time >= 0 && time < RADIX ** TIME_DIGITS) return Math.floor(time);
  throw new RangeError(`now() must return milliseconds since 1970, not ${time}`);
}

function drawDigits(random: () => number): string {
  const value = random();
  if (typeof value !== "number") throw wrongType("the result of random()", "a number", value);
  if (value >= 0 && value < 1) return toDigits(value * RADIX ** RANDOM_DIGITS, RANDOM_DIGITS);
  throw new RangeError(
    `random() must return a number in [0, 1), as Math.random does, not ${value}`,
  );
}

/** Creates a tag that sorts after `previous`, even if the clock is behind. */
export function createTag(previous: string | undefined, options?: ChangeOptions): string {
  const earliest =
    previous === undefined ? 0 : Number.parseInt(previous.slice(0, TIME_DIGITS), RADIX) + 1;
  const random = options?.random ?? secureRandom;
  const time = toDigits(Math.max(currentTime(options), earliest), TIME_DIGITS);
  return time + drawDigits(random) + drawDigits(random);
}

/** FNV-1a with 64 bits. */
export function hashOf(text: string): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of new TextEncoder().encode(JSON.stringify(text))) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash;
}
