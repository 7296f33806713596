/**
 * Throttles live queries while writes keep coming. A query that becomes outdated again soon after a
 * read pauses, or *rests*, before its next read. The queries of a lane share one rest, and
 * each query lengthens it. So the fraction of time spent on reading does not grow with the number
 * of queries. A short burst of reads causes no rest, since it costs little, and a test expects the
 * page of each write at once.
 */
import { type Timers, waitFor } from "@titan/platform";
import { scheduleInRealTime } from "../context/context.js";

/** A rest lasts this many times as long as the reads before it. */
const REST_PER_READ = 4;
const MAX_REST_MS = 1000;
/** Rests begin after this many reads of one burst. */
const FREE_READS = 100;
/** A burst ends after this time without a read. It is longer than a rest, which must not end one. */
const BURST_GAP_MS = 2000;

interface LastRead {
  /** From this time on, the query may read without a rest. */
  readonly restedAtMs: number;
  /** The read's duration, minus any overlap with the read that ended before it. */
  readonly costMs: number;
}

export class Rests<Query> {
  readonly #timers: Timers;
  readonly #signal: AbortSignal;
  readonly #onRested: (query: Query) => void;
  readonly #lastReads = new Map<Query, LastRead>();
  readonly #resting = new Set<Query>();
  #lastReadEndMs = Number.NEGATIVE_INFINITY;
  #readsInBurst = 0;
  /** The length of the current rest, or 0 if there is none. */
  #restMs = 0;

  constructor(timers: Timers, signal: AbortSignal, onRested: (query: Query) => void) {
    this.#timers = timers;
    this.#signal = signal;
    this.#onRested = onRested;
  }

  /** Notes a read that has just ended. */
  noteRead(query: Query, startMs: number): void {
    const nowMs = this.#timers.monotonicMs();
    if (startMs - this.#lastReadEndMs >= BURST_GAP_MS) this.#readsInBurst = 0;
    this.#readsInBurst += 1;
    this.#lastReads.set(query, {
      restedAtMs: nowMs + Math.min(REST_PER_READ * (nowMs - startMs), MAX_REST_MS),
      costMs: Math.max(0, nowMs - Math.max(startMs, this.#lastReadEndMs)),
    });
    this.#lastReadEndMs = nowMs;
  }

  /** Whether an outdated query has to rest first. If so, it is passed to `onRested` afterwards. */
  hold(query: Query): boolean {
    if (this.#resting.has(query)) return true;
    const read = this.#lastReads.get(query);
    if (read === undefined || this.#readsInBurst < FREE_READS) return false;
    const leftMs = read.restedAtMs - this.#timers.monotonicMs();
    if (leftMs <= 0) return false;
    this.#resting.add(query);
    const isFirst = this.#restMs === 0;
    const addedMs = isFirst ? leftMs : REST_PER_READ * read.costMs;
    this.#restMs = Math.min(this.#restMs + addedMs, MAX_REST_MS);
    if (isFirst) void this.#rest();
    return true;
  }

  delete(query: Query): void {
    this.#lastReads.delete(query);
    this.#resting.delete(query);
  }

  async #rest(): Promise<void> {
    for (let restedMs = 0; restedMs < this.#restMs;) {
      const delayMs = Math.ceil(this.#restMs - restedMs);
      // Also wake in real time, because a test with a fake store clock expects its page without
      // advancing that clock.
      const inRealTime = (wake: () => void): (() => void) => scheduleInRealTime(delayMs, wake);
      await waitFor(this.#timers, delayMs, this.#signal, inRealTime, true);
      restedMs += delayMs;
    }
    this.#restMs = 0;
    for (const query of this.#resting) {
      this.delete(query);
      this.#onRested(query);
    }
  }
}
