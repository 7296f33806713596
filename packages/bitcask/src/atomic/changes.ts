import { notApplied } from "../errors.js";
import type { Store } from "../store.js";
import { KeyTurns } from "./key-turns.js";
import { LatestState } from "./latest-state.js";
import { Takes } from "./takes.js";

interface Parts {
  readonly state: LatestState;
  readonly takes: Takes;
  readonly turns: KeyTurns;
}

/** What a store and all its views share for atomic changes. */
export class Changes {
  readonly store: Store;
  /** Calls of several steps that are under way. Closing the store waits for them. */
  readonly #running = new Set<Promise<unknown>>();
  readonly #assertWritable: () => void;
  /** Made on first use, so that a store without atomic changes pays nothing for them. */
  #parts: Parts | undefined;

  constructor(store: Store, assertWritable: () => void) {
    this.store = store;
    this.#assertWritable = assertWritable;
  }

  /** Admits a call. @throws BitcaskError `BITCASK_CLOSED`, `BITCASK_READ_ONLY` */
  begin(): Parts {
    this.#assertWritable();
    if (this.#parts === undefined) {
      const state = new LatestState(this.store);
      const turns = new KeyTurns(this.store.options.clock);
      this.#parts = { state, takes: new Takes(state), turns };
    }
    return this.#parts;
  }

  /** Ends the waiting of takes. @returns the calls that closing has to wait for */
  stop(): Iterable<Promise<unknown>> {
    this.#parts?.takes.waiting.stop();
    return this.#running;
  }

  /** Admits and runs a call of several steps. */
  async run<T>(call: (parts: Parts) => Promise<T>): Promise<T> {
    const parts = this.begin();
    const { size } = this.#running;
    if (size >= this.store.options.maxQueuedWrites) {
      const message = `${size} changes are under way (maxQueuedWrites); await earlier ones`;
      throw notApplied("BITCASK_OVERLOADED", message);
    }
    const work = call(parts);
    this.#running.add(work);
    try {
      return await work;
    } finally {
      this.#running.delete(work);
    }
  }
}
