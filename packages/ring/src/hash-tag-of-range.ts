/** Finds out whether all keys of a range have the same hash tag, and so live together. */
import { isBytes, isRecord, wrongType } from "@titan/platform/portable-checks";
import { routingKeyEnd, routingKeyStart } from "./routing-key.js";

/**
 * The prefix that every key of a range has, up to and including the `}` of its hash tag. It has
 * the same token as each of these keys, so it can be routed in their place.
 * @param range the keys that begin with `prefix` and lie in `[start, end)` in byte order; an empty
 *   field sets no bound
 * @returns a view of `prefix` or `start`; `undefined` when the bounds do not fix a hash tag
 */
export function hashTagOfRange(range: {
  readonly prefix: Uint8Array;
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}): Uint8Array | undefined {
  if (!isRecord(range)) throw wrongType("range", "an object with prefix, start and end", range);
  const ofPrefix = throughHashTag(bound("range.prefix", range.prefix));
  if (ofPrefix !== undefined) return ofPrefix;
  const ofStart = throughHashTag(bound("range.start", range.start));
  if (ofStart === undefined) return undefined;
  return endsWithin(ofStart, bound("range.end", range.end)) ? ofStart : undefined;
}

function bound(name: string, bytes: Uint8Array): Uint8Array {
  if (isBytes(bytes)) return bytes;
  throw wrongType(
    name,
    "a Uint8Array",
    bytes,
    "encode text as UTF-8, and pass no bytes for no bound",
  );
}

function throughHashTag(key: Uint8Array): Uint8Array | undefined {
  const start = routingKeyStart(key, key.length);
  return start === 0 ? undefined : key.subarray(0, routingKeyEnd(key, start, key.length) + 1);
}

/** Whether `end` begins with `prefix`, or is the first key after all those that do. */
function endsWithin(prefix: Uint8Array, end: Uint8Array): boolean {
  const isLastByte = (at: number): boolean => at === prefix.length - 1 && at === end.length - 1;
  return prefix.every((byte, at) => end[at] === byte || (isLastByte(at) && end[at] === byte + 1));
}
