/**
 * Slows writers down when merging does not keep up with them, so that garbage stays within its bound.
 *
 * The *pressure* measures the garbage. Halfway between `MIN_PRESSURE` and `BOUND_PRESSURE`, a round
 * that writes 1 MiB *owes* 8 MiB: the next round waits until the merge has read that much. At the
 * bound it owes 16 MiB. If the merge's last slice has read more, the excess counts for the next
 * writes. A merge that cannot run delays no writes.
 */
import { yieldToEventLoop } from "@titan/platform";

/** The pressure above which writers wait. From 1 on, the merge's rate is not limited. */
const MIN_PRESSURE = 1.1;
/** Pressure at which the bound is reached. */
export const BOUND_PRESSURE = 4 / 3;
/** Bytes that must be merged for each one written, at the bound. */
const MAX_OWED_PER_BYTE = 16;

/**
 * The merge's current activity. "finishing" completes on its own, while "waiting" needs writes to
 * continue.
 */
export type MergePhase = "idle" | "reading" | "finishing" | "waiting";

export class WriteThrottle {
  readonly #pressure: () => number;
  /** Called when writers wait, to wake a sleeping merge. */
  readonly #onWait: () => void;
  #phase: MergePhase = "idle";
  /** The bytes to merge before the next write. It is negative if the merge is ahead. */
  #owed = 0;
  #release: (() => void) | undefined;

  constructor(pressure: () => number, onWait: () => void) {
    this.#pressure = pressure;
    this.#onWait = onWait;
  }

  /** Begins a phase, and releases a waiting writer. */
  enter(phase: MergePhase): void {
    this.#phase = phase;
    this.#owed = 0;
    this.#release?.();
  }

  /** Lets writes go on while the merge waits for them, then returns to its phase. */
  async whileWaiting(wait: () => Promise<void>): Promise<void> {
    const phase = this.#phase;
    this.enter("waiting");
    await wait().finally(() => this.enter(phase));
  }

  /** Notes that the merge has read `bytes` more. Credit from earlier slices is dropped. */
  merged(bytes: number): void {
    this.#owed = Math.max(0, this.#owed) - bytes;
    if (this.#owed <= 0) this.#release?.();
  }

  get owedBytes(): number {
    return Math.max(0, this.#owed);
  }

  /** Whether a merge, or the writing of a hint, is in progress. */
  get isMerging(): boolean {
    return this.#phase !== "idle";
  }

  get isOn(): boolean {
    return this.isMerging && this.#pressure() > MIN_PRESSURE;
  }

  /** Notes a write of `bytes`. @returns a promise when the next write has to wait for it */
  wrote(bytes: number): Promise<void> | undefined {
    if (this.#phase === "idle" || bytes === 0) return undefined;
    const excess = (this.#pressure() - MIN_PRESSURE) / (BOUND_PRESSURE - MIN_PRESSURE);
    if (excess <= 0) return undefined;
    const isNear = excess < 1;
    if (this.#phase === "waiting" || (this.#phase === "finishing" && isNear))
      return yieldToEventLoop();
    this.#owed += bytes * MAX_OWED_PER_BYTE * Math.min(1, excess);
    if (this.#owed <= 0) return undefined;
    this.#onWait();
    return new Promise((resolve) => {
      this.#release = () => {
        this.#release = undefined;
        resolve();
      };
    });
  }
}
