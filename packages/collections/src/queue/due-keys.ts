/**
 * Finds the jobs or timers that are due, without polling. The store's `take` returns due keys and
 * *holds* them, which hides them from other workers' takes for a short time.
 *
 * A worker sleeps only after a take has found nothing while a watch was running. It then reads the
 * next due time, and the watch wakes it if a key with an earlier time is written.
 */
import {
  COLLECTION,
  classifyError,
  type Key,
  type KeyWatchEvent,
  type StoredEntry,
  type Watch,
} from "@titan/kv-common";
import { onAbort, waitFor } from "@titan/platform";
import { WITHOUT_RESUMING } from "../model/store-failures.js";
import type { QueueContext } from "./queue-context.js";
import { toText } from "./queue-keys.js";

/**
 * The longest hold. A hold only keeps workers from competing for the same jobs. The write that
 * claims a job decides which worker runs it.
 */
const MAX_HOLD_MS = 2_000;
/**
 * Timers do not notice jumps of the wall clock, so a sleeping worker rereads the clock at this
 * interval. That needs no call to the store.
 */
const MAX_SLEEP_MS = 10_000;
/** A busy worker needs no watch, so it ends the watch after this many changes. */
const MAX_UNNEEDED_CHANGES = 256;
/** The pause after a watch has lost its connection. */
const RECONNECT_MS = 100;
/** A worker that makes no take for this long, because its slots are full, reads the flag instead. */
const FLAG_INTERVAL_MS = 1_000;

/** Keys that sort by their due times. */
export interface Timeline {
  /** What precedes the due time in each key. */
  readonly prefix: string;
  /** @returns undefined for a key that no queue wrote, which is due at once */
  dueMsOf(key: Uint8Array): number | undefined;
  /** Is called at intervals during a sleep. @returns whether to end it */
  interrupts?(): boolean;
  readonly notices?: Notices;
}

/**
 * Keys that sort just before those of a timeline. The calls that look for due keys also find these,
 * so a queue that has none pays nothing for them.
 */
export interface Notices {
  /** The common prefix of the notices and the timeline. */
  readonly prefix: string;
  /** The last notice. Takes include it until it has been seen, so that a busy worker finds it too. */
  readonly flag: string;
  onFlag(): void;
  /** Is called with the first notice before a sleep. @returns whether to look again at once */
  onIdle(first: string): Promise<boolean>;
}

export class DueKeys {
  readonly #timeline: Timeline;
  readonly #notices: Notices | undefined;
  #unseenFlag: string | undefined;
  #isReadingFlag = false;
  /** What the latest take has found. It is undefined during a take, and after one that found nothing. */
  #taken: object | undefined;
  readonly #context: QueueContext;
  readonly #stopping: AbortSignal;
  readonly #holdMs: number;
  /** Ends the running watch. It is undefined while no watch runs. */
  #watching: AbortController | undefined;
  #watchFailure: { readonly error: unknown } | undefined;
  #unneededChanges = 0;
  /** The earliest time at which another take may find something. */
  #nextDueMs = Number.POSITIVE_INFINITY;
  /** Wakes the sleeping worker. It is undefined while the worker is awake. */
  #wake: (() => void) | undefined;

  constructor(context: QueueContext, stopping: AbortSignal, timeline: Timeline) {
    this.#timeline = timeline;
    this.#notices = timeline.notices;
    this.#unseenFlag = timeline.notices?.flag;
    this.#context = context;
    this.#stopping = stopping;
    this.#holdMs = Math.min(context.leaseMs, MAX_HOLD_MS);
    onAbort(stopping, () => this.#endWatch());
  }

  /**
   * Returns up to `limit` due entries. If there are none, it waits until some may be due and returns
   * an empty array, so that the caller tries again.
   */
  async take(limit: number): Promise<StoredEntry<Uint8Array, Uint8Array>[]> {
    this.#taken = undefined;
    const entries = await this.#takeOrSleep(limit);
    if (entries.length > 0) this.#taken = entries;
    if (!this.#isReadingFlag) void this.#readFlagWhileBusy();
    return entries;
  }

  /** The prefix of the timeline and its notices. */
  get #prefix(): string {
    return (this.#notices ?? this.#timeline).prefix;
  }

  async #takeOrSleep(limit: number): Promise<StoredEntry<Uint8Array, Uint8Array>[]> {
    const { store, keys, clusterTime } = this.#context;
    if (clusterTime !== undefined) await clusterTime.update({ signal: this.#stopping });
    const bound = keys.dueBound(this.#timeline.prefix);
    this.#nextDueMs = Number.POSITIVE_INFINITY;
    const gte = this.#unseenFlag ?? this.#timeline.prefix;
    const range = { prefix: this.#prefix, gte, lt: bound, limit };
    const entries = await store.take({ ...range, holdMs: this.#holdMs, signal: this.#stopping });
    if (this.#noticeFlag(entries[0]?.key)) return entries.slice(1);
    if (entries.length > 0 || this.#stopping.aborted) return entries;
    this.#unneededChanges = 0;
    if (this.#watching === undefined) {
      await this.#startWatch();
    } else {
      await this.#readNextDue(bound);
      await this.#sleep();
    }
    return [];
  }

  async #readNextDue(bound: string): Promise<void> {
    const { clock } = this.#context;
    const { prefix } = this.#timeline;
    if (this.#nextDueMs <= clock.wallMs()) return;
    let key = await this.#keyAfter(this.#prefix);
    if (key !== undefined && toText(key) < prefix) {
      if (await this.#notices?.onIdle(toText(key))) return this.#expect(0);
      await this.#readFlag();
      key = await this.#keyAfter(prefix);
    }
    if (key !== undefined && toText(key) < bound) {
      // This key is due but `take` skipped it, so another worker holds it. That worker may die
      // before claiming it, so look again when the hold expires.
      this.#expect(clock.wallMs() + this.#holdMs);
      key = await this.#keyAfter(bound);
    }
    for (; key !== undefined; key = await this.#keyAfter(key)) {
      const dueMs = this.#timeline.dueMsOf(key);
      if (dueMs !== undefined) return this.#expect(dueMs);
    }
  }

  /** It ends when the worker is idle, and its timer does not keep the process alive. */
  async #readFlagWhileBusy(): Promise<void> {
    this.#isReadingFlag = true;
    while (this.#unseenFlag !== undefined && this.#taken !== undefined) {
      const taken = this.#taken;
      await waitFor(this.#context.clock, FLAG_INTERVAL_MS, this.#stopping, undefined, false);
      if (this.#stopping.aborted) return;
      // The worker's other calls report a failure of the store.
      if (taken === this.#taken) await this.#readFlag().catch(() => {});
    }
    this.#isReadingFlag = false;
  }

  /** A take misses the flag while another worker holds it. */
  async #readFlag(): Promise<void> {
    const flag = this.#unseenFlag;
    if (flag === undefined) return;
    if (await this.#context.store.has(flag, { signal: this.#stopping })) this.#noticeFlag(flag);
  }

  /** @returns whether `key` is the flag */
  #noticeFlag(key: Key | undefined): boolean {
    const notices = this.#notices;
    if (key === undefined || toText(key) !== notices?.flag) return false;
    this.#unseenFlag = undefined;
    notices.onFlag();
    return true;
  }

  async #keyAfter(gt: Key): Promise<Uint8Array | undefined> {
    const { store } = this.#context;
    const range = { prefix: this.#prefix, gt, limit: 1, signal: this.#stopping };
    let first: Uint8Array | undefined;
    for await (const key of store.keys(range)) first = key;
    return first;
  }

  #expect(dueMs: number): void {
    if (dueMs >= this.#nextDueMs) return;
    this.#nextDueMs = dueMs;
    this.#wake?.();
  }

  async #sleep(): Promise<void> {
    const { clock } = this.#context;
    const listen = (wake: () => void): void => {
      this.#wake = wake;
    };
    while (this.#watching !== undefined) {
      const leftMs = Math.ceil(this.#nextDueMs - clock.wallMs());
      if (leftMs <= 0) break;
      await waitFor(clock, Math.min(leftMs, MAX_SLEEP_MS), undefined, listen, true);
      if (this.#timeline.interrupts?.() === true) break;
    }
    this.#wake = undefined;
  }

  /** @throws the error of the previous watch, once, so that the worker reports it and pauses */
  async #startWatch(): Promise<void> {
    const failure = this.#watchFailure;
    this.#watchFailure = undefined;
    if (failure !== undefined) throw failure.error;
    const { store, keys } = this.#context;
    const watching = new AbortController();
    // This exempts the watch from a client's default limit.
    const internal = { ...WITHOUT_RESUMING, [COLLECTION]: keys.root };
    const watch = store.watch({
      ...internal,
      prefix: this.#prefix,
      keysOnly: true,
      signal: watching.signal,
    });
    this.#watching = watching;
    try {
      await watch.next();
    } catch (error) {
      this.#endWatch();
      throw error;
    }
    void this.#follow(watch, watching.signal);
  }

  async #follow(watch: Watch<KeyWatchEvent<Uint8Array>>, ended: AbortSignal): Promise<void> {
    try {
      for await (const event of watch) {
        if (event.type !== "put" || this.#noticeFlag(event.key)) continue;
        if (!toText(event.key).startsWith(this.#timeline.prefix)) continue;
        this.#expect(this.#timeline.dueMsOf(event.key) ?? 0);
        if (this.#wake === undefined && ++this.#unneededChanges > MAX_UNNEEDED_CHANGES) break;
      }
    } catch (error) {
      // A lost connection is routine. If it stays lost, the next take reports the cause.
      if (classifyError(error).kind === "unavailable")
        await waitFor(this.#context.clock, RECONNECT_MS, ended, undefined, true);
      else if (!ended.aborted) this.#watchFailure = { error };
    }
    this.#endWatch();
  }

  #endWatch(): void {
    this.#watching?.abort();
    this.#watching = undefined;
    this.#wake?.();
  }
}
