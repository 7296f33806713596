/**
 * Ranges in which scans found only tombstones. Later scans jump over them; otherwise every read of a
 * queue's head would pass all entries removed since the last compaction.
 */
import { RunKey } from "../runs/run-key.js";
import { compareKeyWords, type KeyWords } from "../tables/key-words.js";

/** Every new key is compared with each span. */
const MAX_SPANS = 16;

/** No key lies strictly between `low` and `high`. */
interface Span {
  readonly low: KeyWords;
  readonly high: KeyWords;
  /** The index's count of changes since which that is true. */
  readonly since: number;
}

export class EmptySpans {
  /** Oldest first. */
  #spans: Span[] = [];

  /** Records the span between two keys, which must not change afterwards. */
  add(a: KeyWords, b: KeyWords, since: number): void {
    const [low, high] = compareKeyWords(a, b) < 0 ? [a, b] : [b, a];
    const isOutside = (span: Span): boolean =>
      compareKeyWords(span.low, low) < 0 || compareKeyWords(span.high, high) > 0;
    this.#spans = [...this.#spans.filter(isOutside), { low, high, since }].slice(-MAX_SPANS);
  }

  /** Splits the spans that contain a new key. */
  noteKey(key: KeyWords): void {
    if (this.#spans.length > 0 && this.#spans.some((span) => contains(span, key))) this.#split(key);
  }

  /** The far end of a span that contains `key` and was empty after so many `changes`. */
  endOf(key: KeyWords, reverse: boolean, changes: number): KeyWords | undefined {
    const found = this.#spans.findLast((span) => span.since <= changes && contains(span, key));
    return reverse ? found?.low : found?.high;
  }

  #split(key: KeyWords): void {
    const copy = new RunKey().copy(key);
    const halves = (span: Span): Span[] => [
      { ...span, high: copy },
      { ...span, low: copy },
    ];
    const spans = this.#spans.flatMap((span) => (contains(span, key) ? halves(span) : span));
    this.#spans = spans.slice(-MAX_SPANS);
  }
}

function contains({ low, high }: Span, key: KeyWords): boolean {
  return compareKeyWords(key, high) < 0 && compareKeyWords(key, low) > 0;
}
