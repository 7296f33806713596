/**
 * What a shard's leader does unasked: proposes to expire keys and sessions when they are due by the shard's clock, and
 * to remove the keys of dropped keyspaces, one bounded command at a time.
 *
 * Whoever does not lead only looks at the time. Never two commands at once; what fails is tried again a little later.
 */
import type { Clock } from "@titan/bitcask";
import { decodeResult, encodeCommand } from "./commands/command-codec.js";
import type { ShardUpkeep } from "./commands/upkeep-commands.js";

interface UpkeepDeps {
  readonly clock: Pick<Clock, "schedule" | "monotonicMs">;
  readonly now: () => number;
  readonly isLeader: () => boolean;
  /** Nothing is due before this time of the shard's clock. */
  readonly earliestDueMs: () => number;
  /** Keyspaces that are dropped and still have keys here. */
  readonly keyspacesToClear: () => readonly number[];
  readonly propose: (command: Uint8Array) => Promise<Uint8Array>;
}

/** The longest time between two looks: hundreds of replicas that look more often keep an idle node from sleeping. */
const LOOK_MS = 5_000;
/** Between two looks of a replica that does not lead, where what is due has not been done: it may lead by then. */
const SUCCESSION_MS = 200;
/** A timer that is late by more stood still while time went on, as where the machine slept. */
const STUCK_MS = 1_000;
/** At least, after a command that failed. */
const RETRY_MS = 1_000;
/** The shortest: what is due within it is done in one command. */
const LEAST_MS = 20;

export class ShardUpkeeper {
  readonly #deps: UpkeepDeps;
  #cancel: () => void = () => undefined;
  #isBusy = false;
  #isStopped = false;
  /** Monotonic: what is due by then the next look finds. */
  #coveredMs = Infinity;

  constructor(deps: UpkeepDeps) {
    this.#deps = deps;
    this.#arm();
  }

  /** Commands were applied: something may be due earlier than it was. */
  poke(): void {
    if (this.#isBusy) return;
    const dueMs = this.#deps.earliestDueMs();
    if (dueMs === Infinity) return;
    const leftMs = this.#coveredMs - this.#deps.clock.monotonicMs();
    const isStuck = leftMs < -STUCK_MS;
    if (isStuck || dueMs - this.#deps.now() < leftMs - LEAST_MS) this.#arm();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  /** @param leastMs until the next look, whatever is due */
  #arm(leastMs = LEAST_MS): void {
    this.#cancel();
    if (this.#isStopped) return;
    const patienceMs = this.#deps.isLeader() ? 0 : SUCCESSION_MS;
    const leftMs = Math.max(leastMs, this.#deps.earliestDueMs() - this.#deps.now());
    const delayMs = Math.min(LOOK_MS, leftMs + patienceMs);
    this.#coveredMs = this.#deps.clock.monotonicMs() + delayMs - patienceMs;
    this.#cancel = this.#deps.clock.schedule(delayMs, () => {
      void this.#look();
    });
  }

  /** Never rejects. */
  async #look(): Promise<void> {
    if (this.#isBusy || this.#isStopped) return;
    this.#isBusy = true;
    let leastMs = LEAST_MS;
    try {
      while (!this.#isStopped && this.#deps.isLeader() && (await this.#step()));
    } catch {
      // No leader any more, overloaded, out of time: the next look tries again, or the next leader.
      leastMs = RETRY_MS;
    }
    this.#isBusy = false;
    this.#arm(leastMs);
  }

  /** @returns whether there may be more to do now */
  async #step(): Promise<boolean> {
    if (this.#deps.earliestDueMs() <= this.#deps.now()) return this.#propose({ type: "expire" });
    const [keyspace] = this.#deps.keyspacesToClear();
    return keyspace === undefined ? false : this.#propose({ type: "drop-keyspace", keyspace });
  }

  async #propose(body: ShardUpkeep): Promise<boolean> {
    const command = encodeCommand({ body, atMs: 0, writeId: undefined });
    const result = decodeResult(await this.#deps.propose(command));
    return result.type === "drop-keyspace" || (result.type === "expire" && result.isMore);
  }
}
