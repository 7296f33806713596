/**
 * Finds the watches of a key without asking each, so that a write costs nothing for the others.
 * Single keys are in a map. Spans form an interval tree: sorted by first key, read as a balanced
 * binary tree, with the furthest end below each node.
 */

import { isWithin, type KeySpan } from "@titan/platform";
import { toMapKey } from "../../model/kv/keyspace.js";

interface Placed<Item> {
  readonly span: KeySpan;
  readonly item: Item;
}

export class SpanIndex<Item> {
  readonly #byKey = new Map<string, Set<Item>>();
  readonly #spans: Placed<Item>[] = [];
  /** For each of `#spans` the furthest end in the subtree below it; undefined after a change. */
  #ends: Uint8Array[] | undefined;

  get isEmpty(): boolean {
    return this.#byKey.size === 0 && this.#spans.length === 0;
  }

  add(span: KeySpan, item: Item): void {
    if (isSingleKey(span)) {
      const name = toMapKey(span.from);
      const items = this.#byKey.get(name);
      if (items === undefined) this.#byKey.set(name, new Set([item]));
      else items.add(item);
      return;
    }
    this.#spans.splice(this.#firstFrom(span.from), 0, { span, item });
    this.#ends = undefined;
  }

  delete(span: KeySpan, item: Item): void {
    if (isSingleKey(span)) {
      const name = toMapKey(span.from);
      const items = this.#byKey.get(name);
      items?.delete(item);
      if (items?.size === 0) this.#byKey.delete(name);
      return;
    }
    const at = this.#spans.findIndex((one) => one.item === item);
    if (at < 0) return;
    this.#spans.splice(at, 1);
    this.#ends = undefined;
  }

  /** Everyone whose span holds `key`. */
  find(key: Uint8Array): readonly Item[] {
    const found: Item[] = this.#byKey.size === 0 ? [] : [...(this.#byKey.get(toMapKey(key)) ?? [])];
    if (this.#spans.length > 0) {
      this.#ends ??= furthestEnds(this.#spans);
      this.#collect(key, 0, this.#spans.length, found);
    }
    return found;
  }

  #collect(key: Uint8Array, low: number, high: number, found: Item[]): void {
    if (low >= high) return;
    const middle = (low + high) >>> 1;
    const placed = this.#spans[middle];
    const end = this.#ends?.[middle];
    if (placed === undefined || end === undefined || !isBefore(key, end)) return;
    this.#collect(key, low, middle, found);
    if (Buffer.compare(placed.span.from, key) > 0) return;
    if (isWithin(placed.span, key)) found.push(placed.item);
    this.#collect(key, middle + 1, high, found);
  }

  /** Where the spans begin whose first key is `from` or behind it. */
  #firstFrom(from: Uint8Array): number {
    let low = 0;
    let high = this.#spans.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const placed = this.#spans[middle];
      if (placed !== undefined && Buffer.compare(placed.span.from, from) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function furthestEnds(spans: readonly Placed<unknown>[]): Uint8Array[] {
  const ends: Uint8Array[] = [];
  const visit = (low: number, high: number): Uint8Array | undefined => {
    if (low >= high) return undefined;
    const middle = (low + high) >>> 1;
    let furthest = spans[middle]?.span.to ?? NOTHING;
    for (const below of [visit(low, middle), visit(middle + 1, high)]) {
      if (below === undefined || furthest.length === 0) continue;
      if (below.length === 0 || Buffer.compare(below, furthest) > 0) furthest = below;
    }
    ends[middle] = furthest;
    return furthest;
  };
  visit(0, spans.length);
  return ends;
}

const NOTHING = new Uint8Array(0);

/** An empty end is behind every key. */
function isBefore(key: Uint8Array, end: Uint8Array): boolean {
  return end.length === 0 || Buffer.compare(key, end) < 0;
}

/** Whether a span ends at the very next key in byte order. */
function isSingleKey({ from, to }: KeySpan): boolean {
  return (
    to.length === from.length + 1 &&
    to[from.length] === 0 &&
    Buffer.compare(to.subarray(0, from.length), from) === 0
  );
}
