/**
 * Asks in the background for changes of the cluster, so that even a client without calls knows the
 * new members before the old ones are gone.
 *
 * Its timer keeps neither the process nor an abandoned client alive. A request in flight does, so
 * the poll pauses after a few failures until a call succeeds again.
 */

import { captureContext, type InContext } from "@titan/platform";
import { nothing } from "../model/call-scope.js";
import type { Clock } from "../model/ports.js";
import type { EndpointPool } from "./endpoint-pool.js";
import type { NodeHealth } from "./node-health.js";

/** The interval is this share of the time for which the client has been idle, within bounds. */
const IDLE_SHARE = 0.1;
const SHORTEST_MS = 2_000;
const LONGEST_MS = 10_000;
const MOST_FAILURES = 5;

export class MapPoll {
  readonly #pool: EndpointPool;
  readonly #health: NodeHealth;
  readonly #clock: Clock;
  /**
   * Polls run in the client's async context, since one may call the token function long after the
   * call that started polling has ended.
   */
  readonly #inClientContext: InContext = captureContext();
  #isRunning = false;
  #isActive = false;
  #idleMs = 0;
  #failures = 0;
  #cancel: () => void = nothing;

  constructor(pool: EndpointPool, health: NodeHealth, clock: Clock) {
    this.#pool = pool;
    this.#health = health;
    this.#clock = clock;
  }

  /** Notes that the client is in use, and starts the poll if it is not running. */
  touch(): void {
    this.#isActive = true;
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#failures = 0;
    this.#inClientContext(() => this.#schedule(SHORTEST_MS));
  }

  /** Call it when the pool closes. */
  stop(): void {
    this.#cancel();
  }

  #schedule(delayMs: number): void {
    if (this.#pool.isClosed || this.#clock.scheduleIdle === undefined) return;
    const poll = new WeakRef(this);
    this.#cancel = this.#clock.scheduleIdle(delayMs, () => void poll.deref()?.run(delayMs));
  }

  /** Polls once, `waitedMs` after the last time. */
  async run(waitedMs: number): Promise<void> {
    this.#idleMs = this.#isActive ? 0 : this.#idleMs + waitedMs;
    this.#isActive = false;
    this.#failures = (await this.#ask().catch(() => false)) ? 0 : this.#failures + 1;
    this.#isRunning = this.#failures < MOST_FAILURES;
    if (!this.#isRunning) return;
    const wantedMs = Math.max(SHORTEST_MS * 2 ** this.#failures, IDLE_SHARE * this.#idleMs);
    this.#schedule(Math.min(LONGEST_MS, wantedMs));
  }

  async #ask(): Promise<boolean> {
    const pool = this.#pool;
    if (!pool.hasFitRoute) await pool.connectFit();
    const [route] = pool.fittest();
    return route !== undefined && this.#health.probe(route);
  }
}
