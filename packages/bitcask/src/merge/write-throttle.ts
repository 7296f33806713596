/**
 * Slows writers down once merging does not keep up with them, so that garbage stays within its bound. For
 * each byte written, some have to be merged before the next group of writes; the closer the bound, the
 * more. A merge that cannot run holds nobody up.
 */
import { turnOfEventLoop } from "@titan/platform";

/** Pressure from which on writers wait; the merge has been going as fast as it can from 1 on. */
const FIRST_PRESSURE = 1.1;
/** Pressure at which the bound is reached. */
export const BOUND_PRESSURE = 4 / 3;
/** Bytes merged for one written, at the bound. */
const MOST_OWED = 16;

/**
 * What merging is about: nothing, reading what it merges, something else that ends by itself, or waiting for
 * writes, which must go on then.
 */
export type MergePhase = "idle" | "reading" | "finishing" | "waiting";

export class WriteThrottle {
  readonly #pressure: () => number;
  /** Told when writers wait: a merge that rests is to go on. */
  readonly #onWait: () => void;
  #phase: MergePhase = "idle";
  /** Bytes to be merged before more is written. */
  #owed = 0;
  #release: (() => void) | undefined;

  constructor(pressure: () => number, onWait: () => void) {
    this.#pressure = pressure;
    this.#onWait = onWait;
  }

  /** A phase begins. Who waits may write again, and is told anew whether to wait. */
  enter(phase: MergePhase): void {
    this.#phase = phase;
    this.merged(this.#owed);
  }

  /** Lets writes go on while the merge waits for them, then returns to its phase. */
  async whileWaiting(wait: () => Promise<void>): Promise<void> {
    const phase = this.#phase;
    this.enter("waiting");
    await wait().finally(() => this.enter(phase));
  }

  /** The merge has read so much more. */
  merged(bytes: number): void {
    this.#owed = Math.max(0, this.#owed - bytes);
    if (this.#owed === 0) this.#release?.();
  }

  /** Whether writers are being slowed down. */
  get isOn(): boolean {
    return this.#phase !== "idle" && this.#pressure() > FIRST_PRESSURE;
  }

  /** So much was written. @returns a promise when the next write has to wait for it */
  wrote(bytes: number): Promise<void> | undefined {
    if (this.#phase === "idle" || bytes === 0) return undefined;
    const excess = (this.#pressure() - FIRST_PRESSURE) / (BOUND_PRESSURE - FIRST_PRESSURE);
    if (excess <= 0) return undefined;
    const isNear = excess < 1;
    if (this.#phase === "waiting" || (this.#phase === "finishing" && isNear))
      return turnOfEventLoop();
    this.#owed += bytes * MOST_OWED * Math.min(1, excess);
    this.#onWait();
    return new Promise((resolve) => {
      this.#release = () => {
        this.#release = undefined;
        resolve();
      };
    });
  }
}
