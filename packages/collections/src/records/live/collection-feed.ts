/**
 * One watch serves all live queries of a collection. This file runs that watch, and the queue in
 * which outdated queries wait to read their page again. A read starts only after the watch has
 * begun, so every change that the read misses arrives as an event.
 */
import { attempt, COLLECTION, type KeyWatchEvent, type Watch } from "@titan/kv-common";
import { SEPARATOR } from "../../format/key-values.js";
import { WITHOUT_RESUMING } from "../../model/store-failures.js";
import { type Context, host, yieldToEventLoop } from "../context/context.js";
import { identityOf, timersOf } from "../context/origin.js";
import { type Dependent, ReadSets } from "./read-sets.js";
import { Rests } from "./rests.js";
import { isTemporary, Retries } from "./retries.js";

/** Thousands of reads at once would delay the program's own calls, or exceed its `maxWaitMs`. */
const MAX_READS = 32;
const QUOTA_PAUSE_MS = 1000;
/**
 * Once a watch has lasted this long, the count of failures is reset, even if it has had no events.
 */
const STABLE_MS = 500;

export interface Subscriber extends Dependent {
  /**
   * Whether a view has joined since the last read began. Its first page is read without the pause
   * of `rests.ts`.
   */
  readonly hasNewViewer: boolean;
  /** Reads the page again, and resolves to whether that has succeeded. It never rejects. */
  refresh(): Promise<boolean>;
  fail(error: unknown): void;
}

/**
 * The feeds, keyed by store or client and then by collection and keyspace. A feed exists only while
 * it has queries.
 */
const feeds = new WeakMap<object, Map<string, CollectionFeed>>();

export function feedOf(context: Context): CollectionFeed {
  const { owner, name } = identityOf(context);
  const byName = feeds.get(owner) ?? new Map<string, CollectionFeed>();
  const feed = byName.get(name) ?? new CollectionFeed(context, () => byName.delete(name));
  feeds.set(owner, byName.set(name, feed));
  return feed;
}

export class CollectionFeed {
  readonly readSets: ReadSets;
  /** Shared by the queries, so that the rate of retries does not grow with their number. */
  readonly readRetries: Retries;
  readonly #context: Context;
  readonly #onEnd: () => void;
  readonly #end = new AbortController();
  readonly #queries = new Set<Subscriber>();
  /** The queries that wait to read, the oldest first. */
  readonly #line = new Set<Subscriber>();
  readonly #rests: Rests<Subscriber>;
  /**
   * Each write causes a yield to the event loop, and Node's scheduler does that much more cheaply
   * than `yieldToEventLoop`.
   */
  readonly #scheduler = attempt(() => host?.getBuiltinModule?.("timers/promises").scheduler);
  #following: Promise<void> | undefined;
  #isWatching = false;
  #isScheduled = false;
  #reads = 0;
  /** How many reads may run at once. After a pause, it grows again by one with each read. */
  #maxReads = MAX_READS;
  /** Cancels the pause's timer. It is set only while reads are paused because of a rate quota. */
  #cancelPause: (() => void) | undefined;

  constructor(context: Context, onEnd: () => void) {
    this.readSets = new ReadSets(context.layout);
    this.readRetries = new Retries(context);
    this.#context = context;
    this.#onEnd = onEnd;
    this.#rests = new Rests(timersOf(context), this.#end.signal, (query) => this.enqueue(query));
  }

  add(query: Subscriber): void {
    this.#queries.add(query);
    this.readSets.add(query);
    this.#following ??= this.#follow().catch((error: unknown) => {
      for (const one of this.#queries) one.fail(error);
    });
  }

  /** Removes a query. If it was the last one, the promise resolves when the watch has ended. */
  async delete(query: Subscriber): Promise<void> {
    this.#queries.delete(query);
    this.#line.delete(query);
    this.#rests.delete(query);
    this.readSets.delete(query);
    if (this.#queries.size > 0) return;
    this.#onEnd();
    this.#end.abort();
    this.#cancelPause?.();
    await this.#following;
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
    this.#cancelPause = timersOf(this.#context).schedule(QUOTA_PAUSE_MS, () => {
      this.#cancelPause = undefined;
      this.#maxReads = 1;
      this.#schedule();
    });
  }

  async #follow(): Promise<void> {
    const { signal } = this.#end;
    const retries = new Retries(this.#context);
    while (!signal.aborted) {
      let cancelReset: (() => void) | undefined;
      try {
        for await (const event of this.#watch()) {
          if (this.#isWatching) retries.reset();
          else this.#onBegin();
          cancelReset ??= timersOf(this.#context).schedule(STABLE_MS, () => retries.reset());
          if (event.type !== "progress") this.readSets.onChange(event.key, event.type === "put");
        }
        throw new Error("assertion: a watch ends only by throwing");
      } catch (error) {
        cancelReset?.();
        this.#isWatching = false;
        if (!isTemporary(error)) throw error;
        await retries.pauseAfter(error, signal);
      }
    }
  }

  #watch(): Watch<KeyWatchEvent> {
    const { store, layout } = this.#context;
    const options = {
      prefix: layout.name + SEPARATOR,
      ...WITHOUT_RESUMING,
      [COLLECTION]: layout.name,
      keysOnly: true,
      signal: this.#end.signal,
      // Ignore keys that are not text, since they cannot belong to the collection.
      onError: () => undefined,
    } as const;
    return store.watch(options);
  }

  /**
   * Invalidates all queries when a watch begins, since anything may have changed while there was
   * none.
   */
  #onBegin(): void {
    this.#isWatching = true;
    this.readSets.invalidateAll();
    this.#schedule();
  }

  get #canRead(): boolean {
    return this.#isWatching && this.#cancelPause === undefined && this.#reads < this.#maxReads;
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
      if (query.hasNewViewer || !this.#rests.hold(query)) void this.#read(query);
    }
  }

  async #read(query: Subscriber): Promise<void> {
    const startMs = timersOf(this.#context).monotonicMs();
    const isRepeated = !query.hasNewViewer;
    this.#rests.delete(query);
    this.#reads += 1;
    const hasRead = await query.refresh();
    if (hasRead && isRepeated && this.#queries.has(query)) this.#rests.noteRead(query, startMs);
    this.#reads -= 1;
    this.#maxReads = Math.min(this.#maxReads + 1, MAX_READS);
    this.#schedule();
  }
}
