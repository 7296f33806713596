/**
 * Limits the total memory of the watch histories of all replicas on a node. When the limit is exceeded,
 * the largest history drops its oldest changes. One busy shard can therefore use the whole budget,
 * while a new replica still gets its share at once.
 */

export interface HistorySize {
  readonly changes: number;
  /** The bytes of keys, values and headers, without large values. */
  readonly bytes: number;
}

interface BudgetedHistory {
  readonly size: HistorySize;
  /** Drops at least one change, and reports that to the budget. */
  dropOldest(): void;
}

export class HistoryBudget {
  readonly #limitFor: (histories: number) => HistorySize;
  /** The histories that are not empty. */
  readonly #histories = new Set<BudgetedHistory>();
  readonly #used = { changes: 0, bytes: 0 };
  #limit: HistorySize;

  /** @param limitFor returns the total limit for a given number of histories */
  constructor(limitFor: (histories: number) => HistorySize) {
    this.#limitFor = limitFor;
    this.#limit = limitFor(1);
  }

  get used(): HistorySize {
    return this.#used;
  }

  /** The size that each history can keep when all of them are busy. */
  get share(): HistorySize {
    const count = Math.max(1, this.#histories.size);
    return { changes: this.#limit.changes / count, bytes: this.#limit.bytes / count };
  }

  /** Notes that a history has grown by these amounts, which may be negative. */
  count(history: BudgetedHistory, changes: number, bytes: number): void {
    this.#used.changes += changes;
    this.#used.bytes += bytes;
    const after = history.size.changes;
    if (after > 0 && after > changes) return;
    if (after > 0) this.#histories.add(history);
    else this.#histories.delete(history);
    this.#limit = this.#limitFor(Math.max(1, this.#histories.size));
  }

  enforce(): void {
    while (this.#used.bytes > this.#limit.bytes) this.#largest("bytes").dropOldest();
    while (this.#used.changes > this.#limit.changes) this.#largest("changes").dropOldest();
  }

  #largest(measure: keyof HistorySize): BudgetedHistory {
    return [...this.#histories].reduce((a, b) => (b.size[measure] > a.size[measure] ? b : a));
  }
}
