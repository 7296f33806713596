/**
 * The event loop of a process that can die, stall and start again. Callbacks of a process that has
 * died never run, and those due during a stall wait until it ends.
 */

import type { QueuedEvent } from "@titan/platform/testing";
import type { Clock } from "../wal/ports.js";
import { type SimLoop, US_PER_MS } from "./sim-loop.js";

/** An arbitrary date, so that the wall clock shows a realistic time. */
const START_WALL_MS = Date.UTC(2026, 0, 1);

export class SimProcess {
  readonly clock: Clock;
  /** The wall clock's offset from the elapsed time. */
  wallOffsetMs = START_WALL_MS;
  /** Counts the times that the process has ended, to tell its incarnations apart. */
  epoch = 0;
  isPaused = false;
  /** Called before anything of this process runs. */
  onRun: (() => void) | undefined;
  readonly #loop: SimLoop;
  #deferred: (() => void)[] = [];
  /**
   * The total time for which the monotonic clock has been stopped, and when the current stop began.
   */
  #stoppedUs = 0;
  #suspendedAtUs: number | undefined;

  /** @param clockRate how fast its clocks run, 1 for the true rate */
  constructor(loop: SimLoop, clockRate: number) {
    this.#loop = loop;
    const usPerMs = US_PER_MS / clockRate;
    this.clock = {
      monotonicMs: () => ((this.#suspendedAtUs ?? loop.nowUs) - this.#stoppedUs) / usPerMs,
      wallMs: () => loop.nowUs / usPerMs + this.wallOffsetMs,
      schedule: (delayMs, callback) => {
        const event = this.after(Math.ceil(Math.max(0, delayMs) * usPerMs), callback);
        return () => {
          event.isCancelled = true;
        };
      },
    };
  }

  /** Runs `run` in this incarnation, `delayUs` from now at the earliest. */
  after(delayUs: number, run: () => void): QueuedEvent {
    const epoch = this.epoch;
    const guarded = (): void => {
      if (epoch !== this.epoch || event.isCancelled) return;
      if (this.isPaused) {
        this.#deferred.push(guarded);
        return;
      }
      this.onRun?.();
      run();
    };
    const event = this.#loop.after(delayUs, guarded);
    return event;
  }

  /** Runs `run` in this incarnation, among the promise callbacks of the current event. */
  promptly(run: () => void): void {
    const epoch = this.epoch;
    queueMicrotask(() => {
      if (epoch !== this.epoch) return;
      if (this.isPaused) {
        this.after(0, run);
        return;
      }
      this.onRun?.();
      run();
    });
  }

  /** Resolves `delayUs` from now at the earliest; never, if this incarnation ends first. */
  sleep(delayUs: number): Promise<void> {
    return new Promise((resolve) => void this.after(delayUs, resolve));
  }

  /** Ends this incarnation. */
  end(): void {
    this.epoch += 1;
    this.isPaused = false;
    this.#deferred = [];
    this.#wakeClock();
  }

  /**
   * @param isSuspended whether the whole machine is suspended, which also stops its monotonic clock
   */
  pause(isSuspended = false): void {
    this.isPaused = true;
    if (isSuspended) this.#suspendedAtUs ??= this.#loop.nowUs;
  }

  /** Ends a stall, and runs the callbacks that waited, in order. */
  resume(): void {
    if (!this.isPaused) return;
    this.isPaused = false;
    this.#wakeClock();
    for (const run of this.#deferred.splice(0)) this.#loop.after(0, run);
  }

  #wakeClock(): void {
    if (this.#suspendedAtUs !== undefined)
      this.#stoppedUs += this.#loop.nowUs - this.#suspendedAtUs;
    this.#suspendedAtUs = undefined;
  }
}
