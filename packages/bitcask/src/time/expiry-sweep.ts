/**
 * Takes keys that have run out off the index, without anybody asking for them: their memory is free at once,
 * and their records count as dead, so that merges collect them. Nothing is done while no key expires.
 */
import { turnOfEventLoop } from "@titan/platform";
import type { FileSet } from "../files/file-set.js";
import type { Keydir } from "../keydir/keydir.js";
import type { Clock } from "../ports.js";
import type { StoreParts } from "../store.js";
import type { StoreTime } from "./store-time.js";

/** Between two sweeps: it looks at every expiry there is, and keys that expire together go together. */
const LEAST_REST_MS = 1000;
/** A sweep that takes long is followed by a rest of so many times that. */
const REST_SHARE = 200;
/**
 * Time is looked at so often: the machine may have slept, and a wall clock that was set is noted on disk before
 * a crash, by which the next opening would take the jump for time that passed.
 */
const LOOK_MS = 5000;

export class ExpirySweep {
  readonly #keydir: Keydir;
  readonly #files: FileSet;
  readonly #time: StoreTime;
  readonly #clock: Clock;
  /** Told after keys have gone. */
  readonly #onSwept: () => void;
  /** No key expires before that, as far as is known. */
  #earliest = Number.POSITIVE_INFINITY;
  #restsUntilMs = 0;
  #cancelTimer: (() => void) | undefined;
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(parts: StoreParts, onSwept: () => void) {
    this.#keydir = parts.keydir;
    this.#files = parts.files;
    this.#time = parts.time;
    this.#clock = parts.options.clock;
    this.#onSwept = onSwept;
  }

  /** A record was written that expires then. */
  expect(expiresAt: number): void {
    if (expiresAt >= this.#earliest) return;
    this.#earliest = expiresAt;
    this.#schedule();
  }

  /** Resolves when everything has gone that had expired at the call. */
  async run(): Promise<void> {
    await this.#running;
    this.#running ??= this.#sweep().finally(() => {
      this.#running = undefined;
      this.#schedule();
    });
    return this.#running;
  }

  /** The index is not touched any more. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  async #sweep(): Promise<void> {
    const startedAt = this.#clock.monotonicMs();
    let count = 0;
    // What is written from here on tells its expiry itself.
    this.#earliest = Number.POSITIVE_INFINITY;
    const steps = this.#keydir.expiries.forget(this.#time.certainNow(), (from) => {
      count += 1;
      this.#files.get(from.fileId).liveBytes -= from.size;
      // Whoever asks for the key is told that it is gone, and it must stay so.
      this.#time.judge(from.expiresAt);
    });
    let step = this.#isStopped ? undefined : steps.next();
    while (step !== undefined && step.done !== true) {
      await turnOfEventLoop();
      step = this.#isStopped ? undefined : steps.next();
    }
    this.#earliest = Math.min(this.#earliest, step?.value ?? Number.POSITIVE_INFINITY);
    const now = this.#clock.monotonicMs();
    this.#restsUntilMs = now + Math.max(LEAST_REST_MS, (now - startedAt) * REST_SHARE);
    if (count > 0 && !this.#isStopped) this.#onSwept();
  }

  #schedule(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (this.#isStopped || this.#earliest === Number.POSITIVE_INFINITY) return;
    const untilExpiry = this.#earliest - this.#time.certainNow();
    const untilRested = this.#restsUntilMs - this.#clock.monotonicMs();
    const untilSweep = Math.max(1, untilExpiry, untilRested);
    const isLook = untilSweep > LOOK_MS;
    this.#cancelTimer = this.#clock.schedule(Math.ceil(isLook ? LOOK_MS : untilSweep), () => {
      this.#cancelTimer = undefined;
      if (isLook) return this.#schedule();
      // A failure to read the index has stopped the store, which says so to everybody.
      this.run().catch(() => undefined);
    });
  }
}
