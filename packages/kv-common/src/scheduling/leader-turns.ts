/**
 * A shard's leader queues the clients whose transactions conflict on a key, and gives each a *turn*
 * in order. A turn only advises a client when to read. It locks nothing, so losing a turn or this
 * whole table costs at most a conflict.
 *
 * A request waits only briefly. Its client then asks again and states its *seniority*, the time
 * that it has waited so far. So a client that has frozen or died drops out of every queue by
 * itself, and a new leader rebuilds the same order. See docs/internals/scheduling.md.
 */
import { ChurnMap, type Timers } from "@titan/platform";

/**
 * The longest wait of one request. It is shorter than the time after which a client suspects that a
 * silent node is down.
 */
export const MAX_TURN_WAIT_MS = 500;
const MAX_HOLD_MS = 2_000;
/** The most turns that are held or awaited, over all keys. */
const MAX_CLAIMS = 4_096;

export interface TurnTerms {
  /** How long this request may wait. */
  readonly waitMs: number;
  /** How long the client may need from the start of its turn to the end of its commit. */
  readonly holdMs: number;
  /** The request is placed as if it had arrived this much earlier. */
  readonly seniorityMs: number;
}

export interface TurnAnswer {
  readonly granted: boolean;
  /** Whether another client has committed in its turn during the wait. */
  readonly moved: boolean;
}

interface Waiter extends TurnTerms {
  readonly id: number;
  readonly sinceMs: number;
  answer(granted: boolean): void;
}

/** The holder of one key's turn, and those who wait for it. A key without a holder has no queue. */
interface Queue {
  holder: { readonly id: number; readonly holdMs: number; readonly sinceMs: number };
  /** In ascending order of `sinceMs`. */
  readonly waiters: Waiter[];
  commits: number;
  cancelExpiry?: () => void;
}

export class LeaderTurns {
  readonly #clock: Timers;
  readonly #queues = new ChurnMap<string, Queue>();
  #waiters = 0;

  constructor(clock: Timers) {
    this.#clock = clock;
  }

  /** The number of turns that are held or awaited. */
  get size(): number {
    return this.#queues.size + this.#waiters;
  }

  /** Whether a request with this `id` would have to wait. */
  isTaken(key: string, id: number): boolean {
    return (this.#queues.get(key)?.holder.id ?? id) !== id;
  }

  /**
   * Waits for the turn on a key. A request replaces an earlier one with the same `id`.
   * @returns undefined if the table is full
   */
  async take(key: string, id: number, terms: TurnTerms): Promise<TurnAnswer | undefined> {
    if (this.size >= MAX_CLAIMS) return undefined;
    const holder = { id, holdMs: terms.holdMs, sinceMs: this.#clock.monotonicMs() };
    const queue = this.#queues.get(key) ?? { holder, waiters: [], commits: 0 };
    this.#queues.set(key, queue);
    const { commits } = queue;
    const wait = queue.holder.id === id ? undefined : this.#wait(queue, id, terms);
    this.#scheduleExpiry(key, queue);
    const granted = wait === undefined || (await wait);
    return { granted, moved: queue.commits > commits };
  }

  /** Ends a turn, or the wait for it. A commit counts as progress even if its turn has expired. */
  end(key: string, id: number, hasCommitted: boolean): void {
    const queue = this.#queues.get(key);
    if (queue === undefined) return;
    if (hasCommitted) queue.commits += 1;
    if (queue.holder.id === id) this.#passOn(key, queue);
    else queue.waiters.find((waiter) => waiter.id === id)?.answer(false);
  }

  #wait({ waiters }: Queue, id: number, terms: TurnTerms): Promise<boolean> {
    waiters.find((waiter) => waiter.id === id)?.answer(false);
    const sinceMs = this.#clock.monotonicMs() - terms.seniorityMs;
    return new Promise((resolve) => {
      const answer = (granted: boolean): void => {
        cancel();
        waiters.splice(waiters.indexOf(waiter), 1);
        this.#waiters -= 1;
        resolve(granted);
      };
      const waitMs = Math.min(terms.waitMs, MAX_TURN_WAIT_MS);
      const cancel = this.#clock.schedule(waitMs, () => answer(false));
      const waiter: Waiter = { ...terms, id, sinceMs, answer };
      const behind = waiters.findIndex((other) => other.sinceMs > sinceMs);
      waiters.splice(behind < 0 ? waiters.length : behind, 0, waiter);
      this.#waiters += 1;
    });
  }

  #passOn(key: string, queue: Queue): void {
    const [next] = queue.waiters;
    if (next === undefined) {
      queue.cancelExpiry?.();
      this.#queues.delete(key);
      return;
    }
    queue.holder = { id: next.id, holdMs: next.holdMs, sinceMs: this.#clock.monotonicMs() };
    next.answer(true);
    this.#scheduleExpiry(key, queue);
  }

  /**
   * Sets the timer that takes the turn from its holder. A busy client often overruns its `holdMs`,
   * so the turn lasts at least as long as the next request is willing to wait.
   */
  #scheduleExpiry(key: string, queue: Queue): void {
    const { holdMs, sinceMs } = queue.holder;
    const graceMs = Math.min(queue.waiters[0]?.waitMs ?? MAX_TURN_WAIT_MS, MAX_TURN_WAIT_MS);
    const endMs = sinceMs + Math.max(Math.min(holdMs, MAX_HOLD_MS), graceMs);
    const leftMs = Math.max(0, Math.ceil(endMs - this.#clock.monotonicMs()));
    queue.cancelExpiry?.();
    queue.cancelExpiry = this.#clock.schedule(leftMs, () => this.#passOn(key, queue));
  }
}
