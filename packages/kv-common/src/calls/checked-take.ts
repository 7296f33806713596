/**
 * A `take` without `holdMs` from another process, which does not know the caller's schema or codec.
 * It *holds* the first entries, which hides them from other takes, decodes them here, and then removes
 * those that decode. The removal is conditional, so no entry is delivered twice, and a value that was
 * written in between is not lost. If the call fails before that, the holds end by themselves.
 */
import type { RawEntry } from "../values/undecodable.js";

const MIN_HOLD_MS = 5_000;
const MAX_HOLD_MS = 600_000;
/** How often a take starts again because all of its entries were written before it removed them. */
const MAX_ATTEMPTS = 100;
/** From this attempt on, a take passes over such entries, so a busy key does not block the others. */
const PASSING_ATTEMPT = 3;

/** Bounds that replace those at the beginning of the caller's range. */
type LaterBounds =
  | { readonly gt: Uint8Array; readonly gte: undefined }
  | { readonly lt: Uint8Array; readonly lte: undefined };

interface CheckedTake<Raw> {
  readonly reverse: boolean | undefined;
  decodes(entry: Raw): boolean;
  hold(bounds: LaterBounds | undefined): Promise<Raw[]>;
  /**
   * Removes all of the entries in one step, or none if one has changed since it was held.
   * @returns "removed", or else fewer entries with which to try again
   */
  remove(entries: readonly Raw[]): Promise<"removed" | Raw[]>;
  /** Makes the error of a call that has removed nothing because of conflicts. */
  conflict(message: string): Error;
}

/**
 * How long a `take` without `holdMs` holds an entry that it has not removed. The hold outlasts the
 * call's timeout, so no other take gets an entry that this one may still remove.
 */
export function takeHoldMs(timeoutMs: number = 0): number {
  return Math.min(Math.max(MIN_HOLD_MS, Math.ceil(timeoutMs)), MAX_HOLD_MS);
}

/** @returns the entries that were removed, followed by those that do not decode */
export async function takeChecked<Raw extends RawEntry>(take: CheckedTake<Raw>): Promise<Raw[]> {
  let bounds: LaterBounds | undefined;
  for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt++) {
    const held = await take.hold(bounds);
    if (held.length === 0 && bounds === undefined) return [];
    const decodable = held.filter((entry) => take.decodes(entry));
    const undecodable = held.filter((entry) => !take.decodes(entry));
    const entries = [...(await removeUnchanged(take, decodable)), ...undecodable];
    if (entries.length > 0) return entries;
    const last = attempt >= PASSING_ATTEMPT ? held.at(-1) : undefined;
    bounds = last && boundsAfter(last.key, take.reverse);
  }
  throw take.conflict("take() removed nothing, because its entries kept changing; pass holdMs");
}

async function removeUnchanged<Raw>(take: CheckedTake<Raw>, held: Raw[]): Promise<Raw[]> {
  let entries = held;
  while (entries.length > 0) {
    const result = await take.remove(entries);
    if (result === "removed") break;
    entries = result;
  }
  return entries;
}

function boundsAfter(key: Uint8Array, reverse: boolean | undefined): LaterBounds {
  return reverse ? { lt: key, lte: undefined } : { gt: key, gte: undefined };
}
