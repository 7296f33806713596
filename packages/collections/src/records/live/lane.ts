/**
 * A *lane* is a queue in which outdated live queries wait to read again. It limits how many of them
 * read at once, and how much of the time. Queries in different lanes do not delay each other.
 */
import { attempt } from "@titan/kv-common";
import type { Timers } from "@titan/platform";
import { host, yieldToEventLoop } from "../context/context.js";
import type { Dependent } from "./read-sets.js";
import { Rests } from "./rests.js";
import { Retries } from "./retries.js";

/** Thousands of reads at once would delay the program's own calls, or exceed its `maxWaitMs`. */
const MAX_READS = 32;
const QUOTA_PAUSE_MS = 1000;
/** A function that runs this long is probably waiting for something other than the store. */
export const SLOW_MS = 100;
/** This many slow runs may go on without a slot. Each still holds a snapshot. */
const MAX_OVERDUE = 96;

export interface Subscriber extends Dependent {
  /**
   * Whether a view has joined since the last read began. Its first page is read without the pause
   * of `rests.ts`.
   */
  readonly hasNewViewer: boolean;
  /** Whether the watches that it is known to need have begun. Each calls `enqueue` when it does. */
  readonly isWatched: boolean;
  /** Reads again, and resolves to whether that has succeeded. It never rejects. */
  refresh(): Promise<boolean>;
  /** Joins its lane's queue, if it is outdated. */
  enqueue(): void;
  fail(error: unknown): void;
}

export class Lane {
  readonly queries = new Set<Subscriber>();
  /** Shared by the queries, so that the rate of retries does not grow with their number. */
  readonly readRetries = new Retries();
  readonly #timers: Timers;
  readonly #end = new AbortController();
  /** The queries that wait to read, the oldest first. */
  readonly #line = new Set<Subscriber>();
  readonly #rests: Rests<Subscriber>;
  readonly #freesSlowReads: boolean;
  /**
   * Each write causes a yield to the event loop, and Node's scheduler does that much more cheaply
   * than `yieldToEventLoop`.
   */
  readonly #scheduler = attempt(() => host?.getBuiltinModule?.("timers/promises").scheduler);
  #isScheduled = false;
  #reads = 0;
  /** How many of the reads have given up their slot. */
  #overdue = 0;
  /** How many reads may run at once. After a pause, it grows again by one with each read. */
  #maxReads = MAX_READS;
  /** Cancels the pause's timer. It is set only while reads are paused because of a rate quota. */
  #cancelPause: (() => void) | undefined;

  /** @param freesSlowReads whether a read gives up its slot after {@link SLOW_MS} */
  constructor(timers: Timers, freesSlowReads: boolean) {
    this.#timers = timers;
    this.#freesSlowReads = freesSlowReads;
    this.#rests = new Rests(timers, this.#end.signal, (query) => this.enqueue(query));
  }

  /** Removes a query. The lane ends with its last one. */
  delete(query: Subscriber): void {
    this.queries.delete(query);
    this.#line.delete(query);
    this.#rests.delete(query);
    if (this.queries.size > 0) return;
    this.#end.abort();
    this.#cancelPause?.();
  }

  enqueue(query: Subscriber): void {
    this.#line.add(query);
    this.#schedule();
  }

  /**
   * Pauses all reads when a rate quota is exhausted. Views may skip states, so the program's own
   * calls get the quota.
   */
  onThrottled(): void {
    if (this.#end.signal.aborted) return;
    this.#cancelPause?.();
    this.#cancelPause = this.#timers.schedule(QUOTA_PAUSE_MS, () => {
      this.#cancelPause = undefined;
      this.#maxReads = 1;
      this.#schedule();
    });
  }

  get #canRead(): boolean {
    return this.#cancelPause === undefined && this.#reads - this.#overdue < this.#maxReads;
  }

  /**
   * Starts the queued reads in the next turn of the event loop. The events of one commit then cause
   * a single read, and other work can run between reads.
   */
  #schedule(): void {
    if (this.#isScheduled || this.#line.size === 0 || !this.#canRead) return;
    this.#isScheduled = true;
    const turn = attempt(() => this.#scheduler?.yield()) ?? yieldToEventLoop();
    void turn.then(() => this.#startReads());
  }

  #startReads(): void {
    this.#isScheduled = false;
    for (const query of this.#line) {
      if (!this.#canRead) return;
      this.#line.delete(query);
      if (!query.isWatched) continue;
      if (query.hasNewViewer || !this.#rests.hold(query)) void this.#read(query);
    }
  }

  async #read(query: Subscriber): Promise<void> {
    const startMs = this.#timers.monotonicMs();
    const isRepeated = !query.hasNewViewer;
    this.#rests.delete(query);
    this.#reads += 1;
    const endWait = this.#freesSlowReads ? this.#freeSlotLater() : undefined;
    const hasRead = await query.refresh();
    endWait?.();
    if (hasRead && isRepeated && this.queries.has(query)) this.#rests.noteRead(query, startMs);
    this.#reads -= 1;
    this.#maxReads = Math.min(this.#maxReads + 1, MAX_READS);
    this.#schedule();
  }

  /** @returns a function to call when the read has ended */
  #freeSlotLater(): () => void {
    let isOverdue = false;
    const cancel = this.#timers.schedule(SLOW_MS, () => {
      isOverdue = this.#overdue < MAX_OVERDUE && this.#maxReads === MAX_READS;
      if (isOverdue) this.#overdue += 1;
      this.#schedule();
    });
    return () => {
      cancel();
      if (isOverdue) this.#overdue -= 1;
    };
  }
}
