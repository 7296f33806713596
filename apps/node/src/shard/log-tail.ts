/**
 * Tracks when the unapplied entries at the end of a replica's log have been applied or discarded.
 */

import type { RaftGroup } from "@titan/raft";
import type { Timers } from "../model/waiting.js";

const POLL_MS = 20;

interface Waiter {
  readonly term: number;
  readonly lastIndex: number;
  readonly whileLeading: boolean;
  readonly resolve: () => void;
}

export class LogTail {
  readonly #group: RaftGroup;
  readonly #clock: Timers;
  /** This set is bounded by Raft's limit on uncommitted entries. */
  readonly #waiters = new Set<Waiter>();
  #appliedTerm = 0;

  constructor(group: RaftGroup, clock: Timers) {
    this.#group = group;
    this.#clock = clock;
  }

  get term(): number {
    return this.#group.term;
  }

  /** Whether this replica leads, but has yet to apply the entries of earlier leaders. */
  get isInheriting(): boolean {
    const group = this.#group;
    if (this.#appliedTerm === group.term || group.role !== "leader") return false;
    this.#appliedTerm = group.termAt(group.status().appliedIndex) ?? 0;
    return this.#appliedTerm !== group.term;
  }

  /**
   * Resolves when every entry proposed here so far in `term` has been applied, or never will be.
   * @param whileLeading resolves also when this replica no longer leads
   */
  decided(term: number, whileLeading = false): Promise<void> {
    return new Promise((resolve) => {
      if (this.#waiters.size === 0) this.#clock.schedule(POLL_MS, () => this.#poll());
      const { lastIndex } = this.#group.status();
      this.#waiters.add({ term, lastIndex, whileLeading, resolve });
    });
  }

  #poll(): void {
    const { state, term, appliedIndex } = this.#group.status();
    const appliedTerm = this.#group.termAt(appliedIndex) ?? 0;
    for (const waiter of this.#waiters) {
      // The index proves nothing in a later term: this log may have been truncated, while another node
      // still has the entry and can commit it.
      const isApplied = term === waiter.term && appliedIndex >= waiter.lastIndex;
      const isOver = isApplied || (waiter.whileLeading && this.#group.role !== "leader");
      if (state === "running" && !isOver && appliedTerm <= waiter.term) continue;
      this.#waiters.delete(waiter);
      waiter.resolve();
    }
    if (this.#waiters.size > 0) this.#clock.schedule(POLL_MS, () => this.#poll());
  }
}
