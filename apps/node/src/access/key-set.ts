/** The keys that begin with any of some prefixes. */
import { type KeySpan, toKeySpan } from "../routing/scan-range.js";

const NOTHING = new Uint8Array(0);

export class KeySet {
  /** Sorted. No two overlap or touch, so a range is in the set only if it is in one of them. */
  readonly #spans: KeySpan[] = [];
  readonly isAll: boolean;

  constructor(prefixes: readonly Uint8Array[]) {
    this.isAll = prefixes.some((prefix) => prefix.length === 0);
    for (const prefix of prefixes.toSorted(compare)) {
      const to = toKeySpan({ prefix, start: NOTHING, end: NOTHING })?.to ?? NOTHING;
      const last = this.#spans.at(-1);
      if (last === undefined || (last.to.length > 0 && compare(last.to, prefix) < 0)) {
        this.#spans.push({ from: prefix, to });
      } else if (!reaches(last, to)) {
        this.#spans[this.#spans.length - 1] = { from: last.from, to };
      }
    }
  }

  get isEmpty(): boolean {
    return this.#spans.length === 0;
  }

  has(key: Uint8Array): boolean {
    if (this.isAll) return true;
    const span = this.#lastUpTo(key);
    return span !== undefined && (span.to.length === 0 || compare(key, span.to) < 0);
  }

  covers({ from, to }: KeySpan): boolean {
    const span = this.#lastUpTo(from);
    return span !== undefined && reaches(span, to);
  }

  /** The last span that begins at `key` or before it. */
  #lastUpTo(key: Uint8Array): KeySpan | undefined {
    let found: KeySpan | undefined;
    let low = 0;
    let high = this.#spans.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      const span = this.#spans[middle];
      if (span !== undefined && compare(span.from, key) <= 0) {
        found = span;
        low = middle + 1;
      } else high = middle;
    }
    return found;
  }
}

/** An empty end lies behind every key. */
function reaches({ to }: KeySpan, end: Uint8Array): boolean {
  return to.length === 0 || (end.length > 0 && compare(end, to) <= 0);
}

/** As `Buffer.compare`, without a call into native code for the few bytes of a prefix. */
function compare(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at += 1) {
    if (a[at] !== b[at]) return (a[at] ?? 0) - (b[at] ?? 0);
  }
  return a.length - b.length;
}
