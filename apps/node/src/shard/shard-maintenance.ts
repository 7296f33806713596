/**
 * Runs a shard's background maintenance. The leader proposes commands that expire keys, clear dropped
 * keyspaces and *trim* (delete the keys that a split gave to another shard), one bounded command at a
 * time. Followers run the same timer but propose nothing, so that they are ready to take over.
 */

import type { Clock } from "@titan/platform";
import { BackgroundLoop } from "../model/waiting.js";
import { decodeResult, encodeCommand } from "./commands/command-codec.js";
import type { ShardMaintenance } from "./commands/maintenance-commands.js";

interface MaintenanceDeps {
  readonly clock: Pick<Clock, "schedule" | "monotonicMs">;
  readonly now: () => number;
  readonly isLeader: () => boolean;
  /** Nothing is due before this time of the shard's clock. */
  readonly earliestDueMs: () => number;
  /** When to remove the keys that a split has left behind. @default never */
  readonly trimDueMs?: () => number;
  /** Keyspaces that are dropped and still have keys here. */
  readonly keyspacesToClear: () => readonly number[];
  readonly propose: (command: Uint8Array) => Promise<Uint8Array>;
}

/** When nothing is due, all shards poll at multiples of this interval, so an idle node wakes once. */
const POLL_MS = 5_000;
/** A follower polls this much later than a leader, and this often while something is overdue. */
const SUCCESSION_MS = 200;
/** A timer that is this late is assumed to have been suspended with the machine, and is restarted. */
const STUCK_MS = 1_000;
/** The minimum pause after a command that failed. */
const RETRY_MS = 1_000;
/**
 * The minimum time between polls. Everything that falls due within it is handled by one command.
 */
const MIN_POLL_MS = 20;
/** The pause after a search that found no keys of dropped keyspaces. It costs a seek for each. */
const SEARCH_MS = 1_000;

export class ShardMaintainer {
  readonly #deps: MaintenanceDeps;
  readonly #loop: BackgroundLoop<number>;
  /** The next poll will handle everything that is due by this monotonic time. */
  #coveredMs = Infinity;
  #nextSearchMs = -Infinity;

  constructor(deps: MaintenanceDeps) {
    this.#deps = deps;
    const poll = () => this.#poll();
    this.#loop = new BackgroundLoop(deps.clock, poll, (minMs) => this.#planPoll(minMs));
    this.#loop.runIn(this.#planPoll());
  }

  /** Called after commands were applied, since something may be due earlier now. */
  poke(): void {
    if (this.#loop.isRunning) return;
    const dueMs = this.#dueMs();
    if (dueMs === Infinity) return;
    const leftMs = this.#coveredMs - this.#deps.clock.monotonicMs();
    const isStuck = leftMs < -STUCK_MS;
    if (isStuck || dueMs - this.#deps.now() < leftMs - MIN_POLL_MS)
      this.#loop.runIn(this.#planPoll());
  }

  stop(): void {
    void this.#loop.stop();
  }

  #dueMs(): number {
    return Math.min(this.#deps.earliestDueMs(), this.#deps.trimDueMs?.() ?? Infinity);
  }

  /**
   * Plans the next poll.
   * @param minMs the minimum delay, even if something is due earlier
   * @returns the delay of that poll
   */
  #planPoll(minMs = MIN_POLL_MS): number | undefined {
    if (this.#loop.isStopped) return undefined;
    const maxWaitMs = this.#deps.isLeader() ? 0 : SUCCESSION_MS;
    const leftMs = Math.max(minMs, this.#dueMs() - this.#deps.now());
    const nowMs = this.#deps.clock.monotonicMs();
    // The next multiple of POLL_MS after `minMs`, since a timer may fire just before a multiple.
    const commonMs = POLL_MS - ((nowMs + minMs) % POLL_MS) + minMs;
    const delayMs = Math.min(commonMs, leftMs + maxWaitMs);
    this.#coveredMs = nowMs + delayMs - maxWaitMs;
    return delayMs;
  }

  /** Never rejects. @returns the least time until the next poll */
  async #poll(): Promise<number> {
    try {
      while (!this.#loop.isStopped && this.#deps.isLeader() && (await this.#step()));
      return MIN_POLL_MS;
    } catch {
      // Leadership was lost, or the shard is overloaded. The next poll or leader tries again.
      return RETRY_MS;
    }
  }

  /**
   * Proposes one command of each kind that is due, so that no kind can starve another.
   * @returns whether there may be more to do now
   */
  async #step(): Promise<boolean> {
    const nowMs = this.#deps.now();
    const isTrimDue = (this.#deps.trimDueMs?.() ?? Infinity) <= nowMs;
    if (isTrimDue) await this.#propose({ type: "trim" });
    const isExpiryDue = this.#deps.earliestDueMs() <= nowMs;
    const hasMoreExpiries = isExpiryDue && (await this.#propose({ type: "expire" }));
    const keyspace = this.#keyspaceToClear();
    if (keyspace !== undefined) await this.#propose({ type: "drop-keyspace", keyspace });
    return isTrimDue || hasMoreExpiries || keyspace !== undefined;
  }

  #keyspaceToClear(): number | undefined {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs < this.#nextSearchMs) return undefined;
    const [keyspace] = this.#deps.keyspacesToClear();
    if (keyspace === undefined) this.#nextSearchMs = nowMs + SEARCH_MS;
    return keyspace;
  }

  /** @returns whether more keys have expired than the command removed */
  async #propose(body: ShardMaintenance | { readonly type: "trim" }): Promise<boolean> {
    const command = encodeCommand({ body, atMs: 0, writeId: undefined });
    const result = decodeResult(await this.#deps.propose(command));
    return result.type === "expire" && result.isMore;
  }
}
