/**
 * Keeps later calls out of a range that is being deleted in batches.
 *
 * Suppose that a deletion from "a" to "n" has reached "f". The rest, from "f" to "n", is its
 * *fence*. A later `put("k")` has to wait, or the deletion would remove it. What happens to a
 * `put("z")` after that depends on the fence:
 *
 * - If the fence keeps the order, the put of "k" stays in line, and the put of "z" waits behind it.
 * - Otherwise the put of "k" is *held* aside, and the put of "z" passes. A call that touches a key of
 *   a held call is held too, so calls with a common key keep their order.
 *
 * When a fence has moved, the held calls are *reviewed*: the write queue tries them again in order,
 * before any later call, and those that still have to wait are held again.
 */
import { SortedMap, SpanTree, type TextSpan, toLatin1 } from "@titan/kv-common";

/**
 * A review retries every held call, so the more calls are held, the more batches pass between
 * reviews.
 */
const REVIEWED_CALLS_PER_BATCH = 128;

export interface Fence extends TextSpan {
  /** Whether no call may overtake one that waits at this fence. */
  readonly keepsOrder?: boolean;
}

/** A call's range, or its keys and ranges. */
export type Scope = Fence | readonly (TextSpan | { readonly key: Uint8Array | string })[];

/** The scope of a call, such as a sync, that waits for all held calls but blocks no others. */
export const AFTER_HELD_CALLS: Scope = [];

export class Fences<Call> {
  /**
   * The active fences. A deletion adds its range here, advances its `from`, and finally calls
   * {@link Fences.remove}.
   */
  readonly ranges = new Set<Fence>();
  /**
   * The total time for which fences have blocked the line of waiting calls. `waiting-calls.ts`
   * updates it.
   */
  stoppedMs = 0;
  /** The held calls, in call order. It is empty if there is no fence. */
  #held: Call[] = [];
  readonly #heldKeys = new SortedMap<string, undefined>();
  #heldRanges = new SpanTree<undefined>();
  /**
   * The ranges of held deletions that have `keepsOrder`. They prevent overtaking even before they
   * start.
   */
  #heldFences = new SpanTree<undefined>();
  /**
   * The fences that have stopped a call since the last review. Only a change to one of these can
   * release a call.
   */
  readonly #touched = new Set<TextSpan>();
  #batchesSinceReview = 0;

  get heldCount(): number {
    return this.#held.length;
  }

  get lastHeld(): Call | undefined {
    return this.#held.at(-1);
  }

  /** Whether a call with this scope has to wait. */
  stops(scope: Scope | undefined): boolean {
    if (this.ranges.size === 0 || scope === undefined) return false;
    if (scope === AFTER_HELD_CALLS) return this.#held.length > 0;
    return someSpan(scope, (span) => this.#stopsSpan(span));
  }

  /** Whether a call with this scope has to wait and also blocks all later calls. */
  stopsLine(scope: Scope | undefined): boolean {
    if (this.ranges.size === 0 || scope === undefined) return false;
    return someSpan(scope, (span) => {
      for (const fence of this.ranges) if (fence.keepsOrder && overlap(span, fence)) return true;
      return this.#heldFences.some(span, () => true);
    });
  }

  /** Holds a call that was stopped. Later calls that touch `scope` are then stopped too. */
  hold(call: Call, scope: Scope): void {
    this.#held.push(call);
    if ("from" in scope && scope.keepsOrder) this.#heldFences.add(scope, undefined);
    for (const part of "from" in scope ? [scope] : scope) {
      if ("key" in part) this.#heldKeys.set(textOf(part.key), undefined);
      else this.#heldRanges.add(part, undefined);
    }
  }

  /** Notes that a batch has shortened `fence`. @returns the calls to offer again */
  advance(fence: TextSpan): Call[] {
    if (!this.#touched.has(fence)) return [];
    this.#batchesSinceReview += 1;
    const isDue = this.#batchesSinceReview * REVIEWED_CALLS_PER_BATCH >= this.#held.length;
    return isDue ? this.drain() : [];
  }

  /** @returns the calls to offer again */
  remove(fence: TextSpan): Call[] {
    this.ranges.delete(fence);
    return this.#touched.has(fence) ? this.drain() : [];
  }

  /** Removes and returns all held calls. */
  drain(): Call[] {
    const held = this.#held;
    this.#held = [];
    this.#heldKeys.clear();
    this.#heldRanges = new SpanTree();
    this.#heldFences = new SpanTree();
    this.#touched.clear();
    this.#batchesSinceReview = 0;
    return held;
  }

  #stopsSpan(span: TextSpan): boolean {
    for (const fence of this.ranges) {
      if (!overlap(span, fence)) continue;
      this.#touched.add(fence);
      return true;
    }
    const heldKey = this.#heldKeys.ceiling(span.from)?.[0];
    return (heldKey !== undefined && heldKey < span.to) || this.#heldRanges.some(span, () => true);
  }
}

/** Whether `test` holds for a key of `scope`, or for one of its ranges that is not empty. */
function someSpan(scope: Scope, test: (span: TextSpan) => boolean): boolean {
  return ("from" in scope ? [scope] : scope).some((part) =>
    "key" in part ? test(spanOf(part.key)) : part.from < part.to && test(part),
  );
}

function overlap(one: TextSpan, other: TextSpan): boolean {
  return one.from < other.to && other.from < one.to;
}

function textOf(key: Uint8Array | string): string {
  return toLatin1(typeof key === "string" ? Buffer.from(key) : key);
}

function spanOf(key: Uint8Array | string): TextSpan {
  const from = textOf(key);
  return { from, to: `${from}\0` };
}
