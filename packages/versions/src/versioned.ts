/**
 * Records with dotted version vectors. A record's context covers every write that the record
 * reflects. A covered write that is not among the siblings has been replaced or deleted.
 */
import {
  type Actor,
  compareDots,
  covers,
  type Dot,
  EMPTY_CONTEXT,
  includesContext,
  mergeContexts,
  nextDot,
  type Order,
  toOrder,
  type VersionVector,
} from "./version-vector.js";

/** A value that no known write has replaced. */
export interface Sibling<T> {
  readonly dot: Dot;
  readonly value: T;
}

/** One replica's state of a key. A record without siblings is a tombstone. */
export interface Versioned<T> {
  readonly context: VersionVector;
  /** Sorted by {@link compareDots}, and all covered by `context`. */
  readonly siblings: readonly Sibling<T>[];
}

/** The record of a key that was never written. */
export const EMPTY: Versioned<never> = { context: EMPTY_CONTEXT, siblings: [] };

function byDot(a: Sibling<unknown>, b: Sibling<unknown>): number {
  return compareDots(a.dot, b.dot);
}

function hasRemoved({ context, siblings }: Versioned<unknown>, dot: Dot): boolean {
  if (!covers(context, dot)) return false;
  for (let low = 0, high = siblings.length; low < high; ) {
    const middle = (low + high) >>> 1;
    const order = compareDots((siblings[middle] as Sibling<unknown>).dot, dot);
    if (order === 0) return false;
    if (order < 0) low = middle + 1;
    else high = middle;
  }
  return true;
}

function includes(a: Versioned<unknown>, b: Versioned<unknown>): boolean {
  return includesContext(a.context, b.context) && !a.siblings.some(({ dot }) => hasRemoved(b, dot));
}

/** The position of `a` relative to `b`, considering both writes and removals. */
export function compare(a: Versioned<unknown>, b: Versioned<unknown>): Order {
  return toOrder(includes(a, b), includes(b, a));
}

/**
 * Combines two replicas of a record. Commutative, associative and idempotent.
 * @returns `a` itself if `b` adds nothing; otherwise `b` itself if `a` adds nothing
 */
export function merge<T>(a: Versioned<T>, b: Versioned<T>): Versioned<T> {
  if (includes(a, b)) return a;
  if (includes(b, a)) return b;
  const kept = a.siblings.filter(({ dot }) => !hasRemoved(b, dot));
  const added = b.siblings.filter(({ dot }) => !covers(a.context, dot));
  return {
    context: mergeContexts(a.context, b.context),
    siblings: [...kept, ...added].sort(byDot),
  };
}

/**
 * Deletes the values that a reader has seen, including those that have not yet reached `record`.
 * @returns `record` itself if nothing changes
 */
export function remove<T>(record: Versioned<T>, seen: VersionVector): Versioned<T> {
  return merge(record, { context: seen, siblings: [] });
}

/**
 * Replaces the values that a reader has seen with `value`. Other values remain as siblings.
 * Store the result durably before sharing it, or a crash can make `actor` reuse the dot.
 */
export function write<T>(
  record: Versioned<T>,
  seen: VersionVector,
  actor: Actor,
  value: T,
): Versioned<T> {
  const { context, siblings } = remove(record, seen);
  const dot = nextDot(context, actor);
  return {
    context: new Map(context).set(actor, dot.counter),
    siblings: [...siblings, { dot, value }].sort(byDot),
  };
}

/**
 * Deletes the siblings that match, such as expired ones. Merging propagates the deletion.
 * @returns `record` itself if none matches
 */
export function discard<T>(
  record: Versioned<T>,
  matches: (sibling: Sibling<T>) => boolean,
): Versioned<T> {
  const siblings = record.siblings.filter((sibling) => !matches(sibling));
  return siblings.length === record.siblings.length
    ? record
    : { context: record.context, siblings };
}
