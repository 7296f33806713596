/**
 * Generates the periodic ticks that drive Raft's timeouts. If the process stalls, it gets one tick
 * afterwards and not all the missed ones. So a stalled follower does not start an election before it
 * has had a chance to hear from its leader.
 */

import type { Clock } from "../wal/ports.js";

export interface TickerOptions {
  readonly clock: Clock;
  readonly tickMs: number;
  readonly onTick: (nowMs: number) => void;
  /** Called when the timer is late by a tick or more. */
  readonly onStall: (lateMs: number) => void;
}

export class Ticker {
  readonly #options: TickerOptions;
  #dueMs = 0;
  /** The time for which this process has stalled. */
  #lostMs = 0;
  #cancel: (() => void) | undefined;

  constructor(options: TickerOptions) {
    this.#options = options;
  }

  /** Milliseconds from an arbitrary origin, without the time for which the process has stalled. */
  get livedMs(): number {
    const { clock, tickMs } = this.#options;
    const nowMs = clock.monotonicMs();
    return (
      (this.#cancel === undefined ? nowMs : Math.min(nowMs, this.#dueMs + tickMs)) - this.#lostMs
    );
  }

  start(): void {
    if (this.#cancel !== undefined) return;
    this.#dueMs = this.#options.clock.monotonicMs();
    this.#schedule();
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #schedule(): void {
    const { clock, tickMs } = this.#options;
    const nowMs = clock.monotonicMs();
    // Counting from the due time keeps small delays from adding up.
    this.#dueMs = Math.max(this.#dueMs + tickMs, nowMs);
    this.#cancel = clock.schedule(this.#dueMs - nowMs, () => this.#run());
  }

  #run(): void {
    const { clock, tickMs, onTick, onStall } = this.#options;
    const nowMs = clock.monotonicMs();
    const lateMs = nowMs - this.#dueMs;
    if (lateMs >= tickMs) {
      this.#dueMs = nowMs;
      this.#lostMs += lateMs - tickMs;
      onStall(lateMs);
    }
    this.#schedule();
    onTick(nowMs);
  }
}
