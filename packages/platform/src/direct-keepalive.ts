/**
 * Finds out whether the other end of a direct connection is still there.
 *
 * Any received byte is a sign of life. A ping may wait behind much data, so an end that receives data,
 * or has paused its reading, sends pongs unasked. Silence is counted in checks and not read from a
 * clock, so a stall of this process is not held against the other end.
 */

import { FRAME, HEADER_BYTES } from "./direct-frames.js";
import type { BasicClock } from "./ports.js";

/** The interval between checks while the connection is in use. */
const CHECK_MS = 500;
/** How long a ping may still take once the other end has answered on another connection. */
const GRACE_MS = 1_500;

export interface KeepaliveOptions {
  readonly clock: Pick<BasicClock, "schedule">;
  /** The silence after which an idle connection is pinged. */
  readonly idleMs: number;
  /** The further silence after which the connection is lost. */
  readonly timeoutMs: number;
  /** Whether this end waits for answers, and so pings at the first silent check. */
  readonly isWaiting?: () => boolean;
  /** Whether this end has paused its reading. */
  readonly isPaused?: () => boolean;
  /** Sends a frame without a payload. It may leave that out while other data is unsent. */
  readonly send: (kind: number) => void;
  readonly onLost: () => void;
}

export class Keepalive {
  /** Whether a ping has been unanswered for a whole check. */
  isOverdue = false;
  readonly #options: KeepaliveOptions;
  #cancel: () => void = () => undefined;
  /** Whether the timer is the long one of an idle connection. */
  #isResting = false;
  #hasHeard = false;
  #hasWritten = false;
  #owesPong = false;
  #isPinging = false;
  #silentMs = 0;
  #lostAtMs = Infinity;

  constructor(options: KeepaliveOptions) {
    this.#options = options;
    this.#checkIn(CHECK_MS);
  }

  heard(chunk: Uint8Array): void {
    this.#hasHeard = true;
    this.isOverdue = false;
    // Pongs must not provoke each other.
    if (chunk.length === HEADER_BYTES && chunk[0] === FRAME.pong) return;
    this.#owesPong = true;
    if (this.#isResting) this.#checkIn(CHECK_MS);
  }

  wrote(): void {
    this.#hasWritten = true;
    if (this.#isResting) this.#checkIn(CHECK_MS);
  }

  /** Notes that the other end has answered on another connection, so it is not merely stalled. */
  heardElsewhere(): void {
    if (this.#isPinging) this.#lostAtMs = Math.min(this.#lostAtMs, this.#silentMs + GRACE_MS);
  }

  stop(): void {
    this.#cancel();
    this.#isResting = false;
  }

  #checkIn(delayMs: number): void {
    this.#cancel();
    this.#isResting = delayMs > CHECK_MS;
    this.#cancel = this.#options.clock.schedule(delayMs, () => this.#check(delayMs));
  }

  #check(elapsedMs: number): void {
    const { idleMs, timeoutMs, isWaiting, isPaused, send, onLost } = this.#options;
    this.#isResting = false;
    const isDeaf = isPaused?.() === true;
    const isAlive = this.#hasHeard || isDeaf;
    this.#silentMs = isAlive ? 0 : this.#silentMs + elapsedMs;
    if (isAlive) this.#isPinging = false;
    if (this.#isPinging && this.#silentMs >= this.#lostAtMs) return onLost();
    this.isOverdue = this.#isPinging;
    if ((this.#owesPong || isDeaf) && !this.#hasWritten) send(FRAME.pong);
    const isExpecting = isWaiting?.() === true;
    if (!isAlive && !this.#isPinging && (isExpecting || this.#silentMs >= idleMs)) {
      this.#isPinging = true;
      this.#lostAtMs = Math.max(this.#silentMs, idleMs) + timeoutMs;
      send(FRAME.ping);
    }
    const isInUse = isDeaf || isExpecting || this.#isPinging || this.#hasWritten;
    this.#hasHeard = false;
    this.#hasWritten = false;
    this.#owesPong = false;
    this.#checkIn(isInUse ? CHECK_MS : idleMs - this.#silentMs);
  }
}
