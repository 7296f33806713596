/**
 * Limits the bytes that bulk loads have in flight, so that they fill a link without making other calls
 * wait behind a long queue (docs/internals/design.md#bulk-loads).
 *
 * A *round* is one window's worth of puts. The lowest mean latency of a round is the *base*, from which
 * the *target* follows. The window grows after a round within the target, and shrinks after any other.
 */

/** A load may always have this many bytes in flight, whatever other loads do. */
const MIN_BYTES = 128 * 1024;
/** It may also have a few larger puts, since a single one would use only one leader. */
const FEW = { puts: 8, bytes: 4 * 1024 * 1024 };
const MAX_BYTES = 64 * 1024 * 1024;
/** The target leaves room for a disk's batches, and keeps the links of all leaders busy. */
const TARGET = { timesBase: 1.5, plusMs: 100 };
/** The window is sized for a latency this far above the target: `first` until a round has missed it. */
const OVERSHOOT_MS = { first: 300, later: 15 };
/** If this many rounds in a row miss the target, the window is not its cause. */
const MAX_LATE_ROUNDS = 4;

export interface Round {
  puts: number;
  bytes: number;
  /** The most bytes that were in flight, including those of earlier puts. */
  peakBytes: number;
  unfinished: number;
  /** The sum of the puts' end times, minus the sum of their start times. */
  totalMs: number;
  /** It has a window's worth of puts, and waits for their answers. */
  isClosed: boolean;
  hasFailed: boolean;
}

/** The window that the loads of one client share. They use it through {@link Load}. */
export class LoadWindow {
  loads = 0;
  readonly #clock: { monotonicMs(): number };
  #limit = 0;
  #bytes = 0;
  #round = createRound();
  #baseMs = Infinity;
  #overshootMs = OVERSHOOT_MS.first;
  #lateRounds = 0;

  constructor(clock: { monotonicMs(): number }) {
    this.#clock = clock;
  }

  /** Whether a load with so many bytes in flight must wait. It can always get an equal share. */
  isFullFor(bytes: number): boolean {
    return this.#bytes >= this.#limit && bytes * this.loads >= this.#limit;
  }

  /** @returns the round that the put belongs to, if any */
  begin(bytes: number): Round | undefined {
    const round = this.#round;
    this.#bytes += bytes;
    if (round.isClosed) return undefined;
    round.puts += 1;
    round.unfinished += 1;
    round.bytes += bytes;
    round.peakBytes = Math.max(round.peakBytes, this.#bytes);
    round.totalMs -= this.#clock.monotonicMs();
    return round;
  }

  end(bytes: number, ownRound: Round | undefined, hasFailed: boolean): void {
    const round = this.#round;
    this.#bytes -= bytes;
    if (ownRound === round) {
      round.unfinished -= 1;
      round.totalMs += this.#clock.monotonicMs();
      round.isClosed = round.bytes >= round.peakBytes;
      round.hasFailed ||= hasFailed;
    }
    if (round.puts === 0 || round.unfinished > 0 || (!round.isClosed && this.#bytes > 0)) return;
    this.#round = createRound();
    if (!round.hasFailed) this.#resize(round);
  }

  #resize({ puts, totalMs, peakBytes }: Round): void {
    const meanMs = Math.max(1, totalMs / puts);
    const bytesPerMs = peakBytes / meanMs;
    // A slow first round may have waited for connections, so it is repeated for a true base.
    const isDoubtful = this.#baseMs === Infinity && meanMs > TARGET.plusMs;
    this.#baseMs = Math.min(this.#baseMs, meanMs);
    if (isDoubtful) return;
    const targetMs = TARGET.timesBase * this.#baseMs + TARGET.plusMs;
    if (meanMs <= targetMs) {
      this.#lateRounds = 0;
      const fitting = bytesPerMs * (targetMs + this.#overshootMs);
      this.#limit = Math.min(MAX_BYTES, Math.max(this.#limit, fitting));
      return;
    }
    this.#lateRounds += 1;
    if (this.#lateRounds >= MAX_LATE_ROUNDS) this.#baseMs = meanMs;
    this.#overshootMs = OVERSHOOT_MS.later;
    // Draining the queue corrects a base that was measured behind another client's load.
    this.#limit = Math.min(MAX_BYTES, (bytesPerMs * targetMs) / 2);
  }
}

function createRound(): Round {
  const counts = { puts: 0, bytes: 0, peakBytes: 0, unfinished: 0, totalMs: 0 };
  return { ...counts, isClosed: false, hasFailed: false };
}

/**
 * One loader's part of a window. It is full only while puts of its own are in flight, so their deadlines
 * bound every wait for room.
 */
export class Load {
  readonly #window: LoadWindow;
  #puts = 0;
  #bytes = 0;

  constructor(window: LoadWindow) {
    this.#window = window;
  }

  /** Its bytes in flight. */
  get bytes(): number {
    return this.#bytes;
  }

  get isFull(): boolean {
    const isFew = this.#puts < FEW.puts && this.#bytes < FEW.bytes;
    return !isFew && this.#bytes >= MIN_BYTES && this.#window.isFullFor(this.#bytes);
  }

  /** Counts a put. Pass the result to {@link end}. */
  begin(bytes: number): Round | undefined {
    if (this.#puts === 0) this.#window.loads += 1;
    this.#puts += 1;
    this.#bytes += bytes;
    return this.#window.begin(bytes);
  }

  end(bytes: number, round: Round | undefined, hasFailed: boolean): void {
    this.#puts -= 1;
    this.#bytes -= bytes;
    if (this.#puts === 0) this.#window.loads -= 1;
    this.#window.end(bytes, round, hasFailed);
  }
}
