/**
 * Decides whether the next round of writes may block the event loop, and whether it is split in two.
 *
 * A script that awaits one put after another has nothing else to do. Blocking saves it the 40–60 µs
 * of the thread pool, a third of a durable write. In a web server, blocking would delay all other
 * requests. The two differ in when they call: the script's next put follows from the answer to its
 * last, whereas the server's puts are *independent*. After a few of those, syncs stop blocking.
 */
import { type Clock, nextTick } from "@titan/platform";

/** Larger rounds lose little by waiting for the thread pool. */
const MAX_BLOCKING_WRITES = 512;
const MAX_BLOCKING_BYTES = 128 * 1024;
/** The writer yields to the event loop after blocking for this long, or for this many rounds. */
const MAX_BLOCKED_MS = 5;
const MAX_BLOCKED_ROUNDS = 256;
/** A merge runs one slice each time the writer yields. More frequent slices can be shorter. */
const MAX_BLOCKED_WHILE_MERGING_MS = 2.5;
/** After a slower round, the next ROUNDS_AFTER_SLOW rounds go through the thread pool. */
const SLOW_ROUND_MS = 3;
const ROUNDS_AFTER_SLOW = 64;
/** This many consecutive rounds count as a loop. Fewer may be the writes of one request. */
const MIN_LOOP_ROUNDS = 4;
/** After so many independent calls with no loop between them, syncs use the thread pool. */
const MAX_INDEPENDENT_CALLS = 4;
/** A lower bound of the processor time per call, including the caller's own work. */
const CALL_MS = 0.001;
/** Fewer calls are answered before the thread pool has even begun a sync. */
const MIN_OVERLAPPED_CALLS = 512;

export class WritePace {
  readonly #clock: Clock;
  #blockedMs = 0;
  #blockedRounds = 0;
  #pooledRoundsLeft = 0;
  /** The number of independent calls since the last loop. At most one is counted per round. */
  #independentCalls = 0;
  /** The rounds answered since the last independent call. */
  #chainedRounds = 0;
  /** True from an answer until the microtasks that it triggered have finished. */
  #isAnswering = false;
  /**
   * The duration of the last thread-pool sync, or of the work done concurrently if that took
   * longer.
   */
  #syncMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, blockingSyncs = true) {
    if (!blockingSyncs) this.#pooledRoundsLeft = Number.POSITIVE_INFINITY;
    this.#clock = clock;
  }

  /**
   * Lets syncs block again. The process that serves a shared store also calls this, because all
   * other processes would otherwise wait for its thread pool.
   */
  noteLoop(): void {
    this.#independentCalls = 0;
  }

  /** Notes that a call was queued. */
  noteCall(): void {
    if (this.#isAnswering || this.#chainedRounds === 0) return;
    this.#chainedRounds = 0;
    this.#independentCalls += 1;
  }

  /**
   * Notes that a round is being answered. It must be called in a microtask, so that the next tick
   * comes after the microtasks of all woken callers.
   */
  noteAnswer(): void {
    if (++this.#chainedRounds >= MIN_LOOP_ROUNDS) this.noteLoop();
    if (!this.#isAnswering) nextTick(this.#onAnswered);
    this.#isAnswering = true;
  }

  readonly #onAnswered = (): void => {
    this.#isAnswering = false;
  };

  mayBlock(writes: number, bytes: number, isSynced = false): boolean {
    if (this.#pooledRoundsLeft > 0) {
      this.#pooledRoundsLeft -= 1;
      return false;
    }
    if (isSynced && this.#independentCalls >= MAX_INDEPENDENT_CALLS) return false;
    return writes <= MAX_BLOCKING_WRITES && bytes <= MAX_BLOCKING_BYTES;
  }

  /** Whether the writer must yield to the event loop before the next round. */
  isTurnDue(isMerging: boolean): boolean {
    const maxMs = isMerging ? MAX_BLOCKED_WHILE_MERGING_MS : MAX_BLOCKED_MS;
    return this.#blockedMs >= maxMs || this.#blockedRounds >= MAX_BLOCKED_ROUNDS;
  }

  /** The start of a round or a sync, for {@link WritePace.ended} or {@link WritePace.synced}. */
  started(): number {
    return this.#clock.monotonicMs();
  }

  ended(startedAt: number): void {
    const ms = this.#clock.monotonicMs() - startedAt;
    this.#blockedMs += ms;
    this.#blockedRounds += 1;
    if (ms > SLOW_ROUND_MS) this.#pooledRoundsLeft = ROUNDS_AFTER_SLOW;
  }

  /** Notes the end of a sync in the thread pool that began at `startedAt`. */
  synced(startedAt: number): void {
    this.#syncMs = this.#clock.monotonicMs() - startedAt;
  }

  /**
   * Whether this many calls should be two rounds, one synced while the other is answered. That
   * takes two syncs, so it pays only if a sync is shorter than the processor time for the calls.
   */
  mayOverlap(calls: number): boolean {
    return calls > MIN_OVERLAPPED_CALLS && this.#syncMs < calls * CALL_MS;
  }

  /** Notes that the writer has yielded to the event loop. */
  yielded(): void {
    this.#blockedMs = 0;
    this.#blockedRounds = 0;
  }
}
