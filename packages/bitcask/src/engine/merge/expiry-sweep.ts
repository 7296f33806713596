/**
 * Removes expired keys from the keydir in the background. Their memory is freed, and their records
 * count as dead, so that merges collect them. It does nothing while no key has an expiry.
 *
 * The *keydir* is the store's key index, and a *sweep* is one pass over its expiry times.
 */

import { isThenable, toLatin1 } from "@titan/kv-common";
import { type Clock, waitFor, yieldToEventLoop } from "@titan/platform";
import { bytesOfWords } from "../../index/keys/key-words.js";
import { WorkSlices } from "../../model/work-slices.js";
import { expiryChange } from "../watch-feed.js";
import type { MergeParts } from "./merge-step.js";

/** The minimum pause between two sweeps, since each one visits every expiry. */
const MIN_PAUSE_MS = 1000;
/** The pause after a sweep is this multiple of its duration, unless `EXPIRED_SHARE` ends it. */
const PAUSE_FACTOR = 200;
/**
 * A pause ends when this share of the keys will have expired at the last sweep's rate, or when the
 * index has grown by this share.
 */
const EXPIRED_SHARE = 0.1;
/** A sweep that has fallen behind works for at most this long without yielding. */
const MAX_CATCH_UP_MS = 50;
/**
 * With a disk index, this much time per removed key counts as useful work and does not lengthen the
 * pause, so that sweeps keep up with writes.
 */
const DISK_MS_PER_KEY = 0.1;
/** For `MIN_PAUSE_MS` after the index was found full, pauses are shorter by this factor. */
const HURRY_FACTOR = 50;
/** Pauses are shorter by this factor while watches wait for `expire` events. */
const WATCHED_FACTOR = 10;
/**
 * The interval at which the clock is read, to detect system sleep and to record changes of the wall
 * clock. After a crash, the next opening would mistake an unrecorded change for elapsed time.
 */
const CLOCK_POLL_MS = 5000;

export class ExpirySweep {
  readonly #parts: MergeParts;
  readonly #clock: Clock;
  /** Called after a sweep that removed keys. */
  readonly #onSwept: () => void;
  /** The earliest known expiry of any key. */
  #earliest = Number.POSITIVE_INFINITY;
  #sweptAtMs = 0;
  #pauseMs = 0;
  /** The keys that the last sweep left in the index, or that the store was opened with. */
  #remainingKeys: number;
  #hurriesUntilMs = Number.NEGATIVE_INFINITY;
  #cancelTimer: (() => void) | undefined;
  #running: Promise<void> | undefined;
  #isStopped = false;
  /** The keys that were written up to `sequence` and expired up to `atMs` have been removed. */
  swept = { atMs: 0, sequence: 0 };
  /** Whether a sweep has been completed since the store was opened. */
  hasFinished = false;
  /** The keys that all sweeps have removed. */
  removedKeys = 0;

  constructor(parts: MergeParts, onSwept: () => void) {
    this.#parts = parts;
    this.#clock = parts.options.clock;
    this.#onSwept = onSwept;
    this.#remainingKeys = parts.keydir.size;
  }

  /** No key in the keydir expires before this time. 0 if that is unknown. */
  get nextExpiry(): number {
    return this.#running === undefined ? this.#earliest : 0;
  }

  /** Notes the expiry of a record that was written. */
  expect(expiresAt: number): void {
    if (expiresAt >= this.#earliest) return;
    this.#earliest = expiresAt;
    this.#schedule();
  }

  /** Sweeps sooner, because writes need the memory of expired keys. */
  hurry(): void {
    const nowMs = this.#clock.monotonicMs();
    const wasHurrying = nowMs < this.#hurriesUntilMs;
    this.#hurriesUntilMs = nowMs + MIN_PAUSE_MS;
    if (!wasHurrying && this.#running === undefined) this.#schedule();
  }

  /** Resolves when all keys that had expired at the time of the call are removed. */
  async run(): Promise<void> {
    await this.#running;
    this.#running ??= this.#sweep().finally(() => {
      this.#running = undefined;
      this.#schedule();
    });
    return this.#running;
  }

  /** Waits for a sweep, but at most `limitMs`, after which it continues. Never rejects. */
  runFor(limitMs: number): Promise<void> {
    const sweep = this.#running ?? this.run();
    return waitFor(this.#clock, limitMs, undefined, (wake) => void sweep.then(wake, wake));
  }

  /** Resolves when the sweep in flight has ended. Never rejects. */
  async settled(): Promise<void> {
    await this.#running?.catch(() => undefined);
  }

  /** Stops sweeping; the keydir is not touched afterwards. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  async #sweep(): Promise<void> {
    const startedAt = this.#clock.monotonicMs();
    let count = 0;
    // Writes from here on report their expiries through `expect`.
    this.#earliest = Number.POSITIVE_INFINITY;
    const { keydir, files, time, feed, cache } = this.#parts;
    const sweeping = { atMs: time.certainNow(), sequence: keydir.highestSequence };
    const coveredMs = sweeping.atMs - this.swept.atMs;
    const steps = keydir.expiries.forget(sweeping.atMs, (from, key = keydir.probe) => {
      count += 1;
      this.removedKeys += 1;
      files.get(from.fileId).liveBytes -= from.size;
      cache?.dropExpired(key);
      // Reads now find the key absent, and it must stay so after a crash.
      time.judge(from.expiresAt);
      if (!feed.isWatched) return;
      const keyText = toLatin1(bytesOfWords(key));
      feed.publish(expiryChange(keyText, keydir.highestSequence, from));
    });
    // After a failure, the keys are still due.
    let earliest = 0;
    try {
      earliest = await this.#runSteps(steps);
      if (this.#isStopped) return;
      this.swept = sweeping;
      this.hasFinished = true;
    } finally {
      steps.return(0);
      this.#earliest = Math.min(this.#earliest, earliest);
      this.#sweptAtMs = this.#clock.monotonicMs();
      const usefulMs = keydir.persistent === undefined ? 0 : count * DISK_MS_PER_KEY;
      const factor = usefulMs > 0 ? PAUSE_FACTOR / 10 : PAUSE_FACTOR;
      const restMs = (this.#sweptAtMs - startedAt - usefulMs) * factor;
      this.#remainingKeys = keydir.size;
      const shareMs = count === 0 ? Infinity : (EXPIRED_SHARE * keydir.size * coveredMs) / count;
      this.#pauseMs = Math.max(MIN_PAUSE_MS, Math.min(restMs, shareMs));
      if (count > 0 && !this.#isStopped) this.#onSwept();
    }
  }

  async #runSteps(steps: Generator<Promise<void> | void, number>): Promise<number> {
    const { flusher, health } = this.#parts;
    const slices = new WorkSlices(this.#clock);
    let worksUntilMs = Number.NEGATIVE_INFINITY;
    const turn = async (): Promise<void> => {
      const yieldedAtMs = this.#clock.monotonicMs();
      await yieldToEventLoop();
      // A program that adds more keys in a turn than one step removes would outrun the sweep, which
      // therefore takes as much time as the program does.
      const nowMs = this.#clock.monotonicMs();
      if (this.#hasIndexGrown)
        worksUntilMs = nowMs + Math.min(nowMs - yieldedAtMs, MAX_CATCH_UP_MS);
    };
    while (!this.#isStopped && !health.isPoisoned) {
      const step = steps.next();
      if (step.done === true) return step.value;
      if (isThenable(step.value)) await step.value;
      else if (flusher?.isFull() === true) await flusher.flush();
      else if (this.#clock.monotonicMs() < worksUntilMs) continue;
      else await (flusher === undefined ? turn() : slices.pause(turn));
    }
    return Number.POSITIVE_INFINITY;
  }

  get #hasIndexGrown(): boolean {
    return this.#parts.keydir.size > (1 + EXPIRED_SHARE) * this.#remainingKeys;
  }

  #schedule(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (this.#isStopped || this.#earliest === Number.POSITIVE_INFINITY) return;
    const untilExpiry = this.#earliest - this.#parts.time.certainNow();
    const nowMs = this.#clock.monotonicMs();
    if (this.#hasIndexGrown) this.#pauseMs = Math.min(this.#pauseMs, MIN_PAUSE_MS);
    const usualFactor = this.#parts.feed.isWatched ? WATCHED_FACTOR : 1;
    const pauseMs = this.#pauseMs / (nowMs < this.#hurriesUntilMs ? HURRY_FACTOR : usualFactor);
    const untilResume = this.#sweptAtMs + pauseMs - nowMs;
    const untilSweep = Math.max(1, untilExpiry, untilResume);
    const isPoll = untilSweep > CLOCK_POLL_MS;
    this.#cancelTimer = this.#clock.schedule(Math.ceil(isPoll ? CLOCK_POLL_MS : untilSweep), () => {
      this.#cancelTimer = undefined;
      if (isPoll) return this.#schedule();
      // A failure to read the index is reported by the calls that need it.
      this.run().catch(() => undefined);
    });
  }
}
