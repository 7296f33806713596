/** Ranges as callers say them, turned into the contract's half-open `[start, end)`. */
import type { KeyRange } from "@titan/proto";
import { boundToBytes, type Key, MAX_KEY_BYTES } from "./keys.js";

/** Which keys are meant, in byte order. Bounds may be combined; all must hold. */
export interface RangeBounds {
  /** Only keys that begin with this. Within one `{hash tag}`, only one shard is asked. */
  readonly prefix?: Key | undefined;
  /** Only keys after this one. */
  readonly gt?: Key | undefined;
  /** Only this key and those after it. */
  readonly gte?: Key | undefined;
  /** Only keys before this one. */
  readonly lt?: Key | undefined;
  /** Only this key and those before it. */
  readonly lte?: Key | undefined;
}

/** The contract's own words, which `scan` and `watch` take too. An empty `end` is no bound. */
interface HalfOpenBounds {
  readonly start?: Key | undefined;
  readonly end?: Key | undefined;
}

const NO_BYTES = new Uint8Array(0);

/**
 * @returns undefined when the bounds leave no key
 * @throws TypeError, RangeError for a bound that is no key
 */
export function toKeyRange(bounds: RangeBounds & HalfOpenBounds): KeyRange | undefined {
  const [prefix = NO_BYTES, gt, gte, lt, lte, start, end] = (
    ["prefix", "gt", "gte", "lt", "lte", "start", "end"] as const
  ).map((name) => (bounds[name] === undefined ? undefined : boundToBytes(bounds[name], name)));
  if ((gt ?? gte ?? lt ?? lte) === undefined) {
    return { prefix, start: start ?? NO_BYTES, end: end ?? NO_BYTES };
  }
  const afterGt = gt === undefined ? NO_BYTES : successor(gt);
  if (afterGt === undefined) return undefined;
  const first = sorted([afterGt, gte, start]).at(-1) ?? NO_BYTES;
  const [behind] = sorted([lt, lte && successor(lte), end?.length === 0 ? undefined : end]);
  if (behind !== undefined && Buffer.compare(first, behind) >= 0) return undefined;
  return { prefix, start: first, end: behind ?? NO_BYTES };
}

/** As {@link toKeyRange} for calls that delete: a variable left undefined must not mean "all". */
export function toBoundedRange(
  bounds: RangeBounds | undefined,
  call: string,
): KeyRange | undefined {
  const { prefix, gt, gte, lt, lte } = bounds ?? {};
  if ((prefix ?? gt ?? gte ?? lt ?? lte) === undefined) {
    throw new TypeError(`${call} needs a prefix or a bound; { prefix: "" } stands for all keys`);
  }
  return toKeyRange({ prefix, gt, gte, lt, lte });
}

/** The next key in byte order; undefined after the last key that there can be. */
function successor(key: Uint8Array): Uint8Array | undefined {
  if (key.length < MAX_KEY_BYTES) return Buffer.concat([key, Uint8Array.of(0)]);
  const last = key.findLastIndex((byte) => byte < 0xff);
  if (last < 0) return undefined;
  return key.subarray(0, last + 1).map((byte, at) => (at === last ? byte + 1 : byte));
}

function sorted(bounds: readonly (Uint8Array | undefined)[]): Uint8Array[] {
  return bounds.filter((bound) => bound !== undefined).toSorted((a, b) => Buffer.compare(a, b));
}
