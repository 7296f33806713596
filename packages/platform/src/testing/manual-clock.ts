/** Clocks whose time stands still until a test moves it. */
import type { BasicClock, Clock, Uptime } from "../ports.js";
import { yieldToEventLoop } from "../system/timers.js";
import { EventQueue } from "./event-queue.js";

/** A clock that moves only by `advance`. Its wall time starts on 1 January 2026. */
export class VirtualClock implements BasicClock {
  private readonly queue = new EventQueue();
  private elapsedMs = 0;
  private wallOffsetMs = Date.UTC(2026, 0, 1);

  monotonicMs(): number {
    return this.elapsedMs;
  }

  wallMs(): number {
    return this.wallOffsetMs + this.elapsedMs;
  }

  schedule(delayMs: number, callback: () => void): () => void {
    const event = this.queue.add(this.elapsedMs + Math.max(0, delayMs), callback);
    return () => {
      event.isCancelled = true;
    };
  }

  /** Moves time forward. Each callback that falls due runs at its time, newly scheduled ones too. */
  advance(milliseconds: number): void {
    const endMs = this.elapsedMs + milliseconds;
    while (this.runNextBy(endMs));
  }

  /** Like `advance`, but lets promises settle first and after each callback. */
  async advanceAsync(milliseconds: number): Promise<void> {
    const endMs = this.elapsedMs + milliseconds;
    await yieldToEventLoop();
    while (this.runNextBy(endMs)) await yieldToEventLoop();
  }

  /** Moves time forward without running callbacks, as a blocked event loop does. */
  stall(milliseconds: number): void {
    this.elapsedMs += milliseconds;
  }

  /** Milliseconds until the next callback is due, if there is one. */
  get nextInMs(): number | undefined {
    const at = this.queue.nextAt;
    return at === undefined ? undefined : Math.max(0, at - this.elapsedMs);
  }

  /** Sets the wall clock forward or back, as NTP does. Monotonic time is not affected. */
  jumpWall(milliseconds: number): void {
    this.wallOffsetMs += milliseconds;
  }

  /** Runs the next callback due by `endMs`. If there is none, moves there and returns false. */
  private runNextBy(endMs: number): boolean {
    const at = this.queue.nextAt;
    const isDue = at !== undefined && at <= endMs;
    this.elapsedMs = Math.max(this.elapsedMs, isDue ? at : endMs);
    if (isDue) this.queue.take()?.run();
    return isDue;
  }
}

/** A clock that moves only by `advance`, on a machine that can also sleep and restart. */
export class ManualClock extends VirtualClock implements Clock {
  private sleptMs = 0;
  private starts = 1;
  private startedAtMs = 0;
  /** Kept outside the queue, so that a cancelled callback can be garbage-collected at once. */
  private readonly callbacks = new Map<object, () => void>();

  /** @param wallMs milliseconds since the Unix epoch at the start; @default 1 January 2025 */
  constructor(wallMs: number = Date.UTC(2025, 0, 1)) {
    super();
    super.jumpWall(wallMs - super.wallMs());
  }

  /** The number of callbacks that are still to be called. */
  get timerCount(): number {
    return this.callbacks.size;
  }

  uptime(): Uptime | undefined {
    const ms = super.monotonicMs() + this.sleptMs - this.startedAtMs;
    return { start: `start-${this.starts}`, ms };
  }

  override schedule(delayMs: number, callback: () => void): () => void {
    const timer = {};
    this.callbacks.set(timer, callback);
    const cancel = super.schedule(delayMs, () => {
      const due = this.callbacks.get(timer);
      this.callbacks.delete(timer);
      due?.();
    });
    return () => {
      cancel();
      this.callbacks.delete(timer);
    };
  }

  /** Moves time forward by a finite span. Each callback that falls due runs at its time. */
  override advance(milliseconds: number): void {
    if (!(milliseconds >= 0 && milliseconds < Number.POSITIVE_INFINITY)) {
      throw new RangeError(`the time step must be finite and not negative, got ${milliseconds}`);
    }
    super.advance(milliseconds);
  }

  /** Lets the machine sleep: only the wall clock and the uptime move. */
  sleep(milliseconds: number): void {
    this.sleptMs += milliseconds;
    this.jumpWall(milliseconds);
  }

  /** Turns the machine off for `offMs`. The test itself has to end what ran on it. */
  restart(offMs: number): void {
    this.starts += 1;
    this.startedAtMs = super.monotonicMs() + this.sleptMs;
    this.jumpWall(offMs);
  }
}
