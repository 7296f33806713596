/**
 * The time of a queue on a cluster. It is the middle one of three clocks: the cluster's time, which
 * never jumps but keeps any error that it once had; the wall clock of a node; and this program's.
 * So a single wrong clock has no effect, and a program whose clock is right uses exactly that.
 *
 * A *reading* holds the first two, and the monotonic clock carries it forward.
 */
import type { CallOptions, Origin } from "@titan/kv-common";
import type { Clock } from "@titan/platform";

type QueueClock = Pick<Clock, "monotonicMs" | "wallMs" | "schedule">;
type ReadClocks = NonNullable<Origin["readClocks"]>;

/** Each field is a time minus the monotonic time. */
interface Reading {
  readonly earliestMs: number;
  readonly latestMs: number;
  /** This program's wall clock when the reading was taken. */
  readonly ownMs: number;
}

/** After this long, a queue that is in use takes a new reading, so that drift does not add up. */
const READING_LIFE_MS = 60_000;
/** A larger move of the wall clock is a jump, or a sleep that the monotonic clock has missed. */
const MAX_UNNOTICED_JUMP_MS = 1_000;

export class ClusterTime implements QueueClock {
  readonly #clock: QueueClock;
  readonly #readClocks: ReadClocks;
  /** It is undefined if the server does not tell its time. */
  #reading: Reading | undefined;
  #askedAtMs: number | undefined;
  #pending: Promise<void> | undefined;

  constructor(clock: QueueClock, readClocks: ReadClocks) {
    this.#clock = clock;
    this.#readClocks = readClocks;
  }

  /** Whether `wallMs` can be trusted without waiting for `update`. */
  get isKnown(): boolean {
    if (this.#reading === undefined) return this.#askedAtMs !== undefined;
    const ownMs = this.#clock.wallMs() - this.#clock.monotonicMs();
    return Math.abs(ownMs - this.#reading.ownMs) <= MAX_UNNOTICED_JUMP_MS;
  }

  wallMs(): number {
    if (!this.isKnown) this.#readInBackground();
    const wallMs = this.#clock.wallMs();
    if (this.#reading === undefined) return wallMs;
    const { earliestMs, latestMs } = this.#reading;
    const monotonicMs = this.#clock.monotonicMs();
    return Math.min(Math.max(wallMs, Math.floor(monotonicMs + earliestMs)), monotonicMs + latestMs);
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  schedule(...args: Parameters<QueueClock["schedule"]>): ReturnType<QueueClock["schedule"]> {
    return this.#clock.schedule(...args);
  }

  /**
   * Takes a reading if one is due. Only a caller that cannot trust the time has to wait for it.
   * @param call without it, the callers share one request, which none of them can abort
   */
  update(call?: CallOptions): Promise<void> | undefined {
    if (!this.isKnown) return call === undefined ? this.#readOnce() : this.#read(call);
    if (this.monotonicMs() - (this.#askedAtMs ?? 0) > READING_LIFE_MS) this.#readInBackground();
    return undefined;
  }

  #readInBackground(): void {
    // The queue's other calls report a failure of the cluster.
    if (this.#pending === undefined) this.#readOnce().catch(() => {});
  }

  #readOnce(): Promise<void> {
    return (this.#pending ??= this.#read({}).finally(() => {
      this.#pending = undefined;
    }));
  }

  async #read({ timeoutMs, signal }: CallOptions): Promise<void> {
    const askedAtMs = this.monotonicMs();
    // If the clock moves during the request, this reading is doubted in its turn.
    const ownMs = this.#clock.wallMs() - askedAtMs;
    const times = await this.#readClocks({ timeoutMs, signal });
    this.#askedAtMs = askedAtMs;
    // The node has read its clocks at some point of the round trip, and rounded them down.
    this.#reading = times && {
      earliestMs: Math.min(...times) - this.monotonicMs(),
      latestMs: Math.max(...times) + 1 - askedAtMs,
      ownMs,
    };
  }
}
