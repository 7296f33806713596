/**
 * Records with dotted version vectors. A record's context covers every write that the record
 * reflects. A covered write that is not among the siblings has been replaced or deleted.
 */
import { wrongType } from "@titan/platform/portable-checks";
import { checkFunction, refusePromise } from "./checks.js";
import {
  type Actor,
  checkContext,
  type Dot,
  dotOrder,
  EMPTY_CONTEXT,
  includesContext,
  includesDot,
  isDot,
  nextDot,
  notADot,
  type Order,
  toOrder,
  unionOf,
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
  /** Sorted by `compareDots`, and all covered by `context`. */
  readonly siblings: readonly Sibling<T>[];
}

/** The record of a key that was never written. */
export const EMPTY: Versioned<never> = { context: EMPTY_CONTEXT, siblings: [] };

export const SIBLING_RULE = "siblings must be sorted by dot, distinct, and covered by the context";

export function isValidSibling(
  context: VersionVector,
  previous: Dot | undefined,
  dot: Dot,
): boolean {
  if (dot.counter < 1 || !includesDot(context, dot)) return false;
  return previous === undefined || dotOrder(previous, dot) < 0;
}

export function checkRecord(name: string, record: Versioned<unknown>): void {
  if (!Array.isArray(record?.siblings)) {
    throw wrongType(name, "a record, { context, siblings }", record, "start with EMPTY");
  }
  const { context, siblings }: Versioned<unknown> = record;
  checkContext(name, context, ".context");
  let previous: Dot | undefined;
  for (let at = 0; at < siblings.length; at++) {
    const dot = siblings[at]?.dot as Dot;
    if (!isDot(dot)) throw notADot(`${name}.siblings[${at}].dot`, dot);
    if (!isValidSibling(context, previous, dot)) throw new RangeError(`${name}.${SIBLING_RULE}`);
    previous = dot;
  }
}

function byDot(a: Sibling<unknown>, b: Sibling<unknown>): number {
  return dotOrder(a.dot, b.dot);
}

function hasRemoved({ context, siblings }: Versioned<unknown>, dot: Dot): boolean {
  if (!includesDot(context, dot)) return false;
  for (let low = 0, high = siblings.length; low < high;) {
    const middle = (low + high) >>> 1;
    const order = dotOrder((siblings[middle] as Sibling<unknown>).dot, dot);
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
  checkRecord("a", a);
  checkRecord("b", b);
  return toOrder(includes(a, b), includes(b, a));
}

/**
 * Combines two replicas of a record. Commutative, associative and idempotent.
 * @returns `a` itself if `b` adds nothing; otherwise `b` itself if `a` adds nothing
 */
export function merge<T>(a: Versioned<T>, b: Versioned<T>): Versioned<T> {
  checkRecord("a", a);
  checkRecord("b", b);
  return combine(a, b);
}

function combine<T>(a: Versioned<T>, b: Versioned<T>): Versioned<T> {
  if (includes(a, b)) return a;
  if (includes(b, a)) return b;
  const kept = a.siblings.filter(({ dot }) => !hasRemoved(b, dot));
  const added = b.siblings.filter(({ dot }) => !includesDot(a.context, dot));
  return {
    context: unionOf(a.context, b.context),
    siblings: [...kept, ...added].sort(byDot),
  };
}

/**
 * Deletes the values that a reader has seen, including those that have not yet reached `record`.
 * @returns `record` itself if nothing changes
 */
export function remove<T>(record: Versioned<T>, seen: VersionVector): Versioned<T> {
  checkRecord("record", record);
  checkContext("seen", seen);
  return combine(record, { context: seen, siblings: [] });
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
  checkRecord("record", record);
  checkFunction("matches", matches);
  const siblings = record.siblings.filter((one) => !refusePromise("matches", matches(one)));
  return siblings.length === record.siblings.length
    ? record
    : { context: record.context, siblings };
}
