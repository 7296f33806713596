/**
 * Recovers transactions whose coordinator has failed. It polls the shards that this node leads for
 * *parts* (a shard's share of a transaction) that have been prepared for too long, and asks their
 * *home*, the deciding shard, for the *verdict*. The home aborts whatever it has not committed.
 *
 * Timing affects only progress, since the home's log orders a recovery and the coordinator's decision.
 */

import { KvError } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";
import { waitFor } from "../../model/waiting.js";
import type { ShardReplica } from "../../shard/shard-replica.js";
import type { PartName } from "../../shard/transaction-types.js";
import { BACKGROUND } from "./finisher.js";
import type { CommitDeps } from "./two-phase-commit.js";

const POLL_MS = 250;
const MAX_PARTS_PER_COMMAND = 1_000;

export class TransactionRecovery {
  readonly #deps: CommitDeps;
  /**
   * The homes with a request in flight. Each is asked independently, so that one without a majority
   * does not delay the others.
   */
  readonly #asking = new Set<number>();
  /**
   * The parts that are counted in the statistics but still prepared, so that a slow delivery does
   * not count them twice.
   */
  #counted = new Set<string>();
  #cancel: (() => void) | undefined;

  constructor(deps: CommitDeps) {
    this.#deps = deps;
  }

  start(logger: Pick<Logger, "error">): void {
    this.#cancel = this.#deps.clock.schedule(POLL_MS, () => {
      this.start(logger);
      this.#poll().catch((error: unknown) => {
        logger.error({ error }, "could not recover a transaction");
      });
    });
  }

  stop(): void {
    this.#cancel?.();
  }

  /** Waits for the verdicts that this node is delivering, so that its shutdown leaves no locks. */
  drain(timeoutMs: number): Promise<void> {
    const { clock, finisher } = this.#deps;
    return waitFor(clock, timeoutMs, undefined, (wake) => void finisher.idle().then(wake));
  }

  async #poll(): Promise<void> {
    const { view } = this.#deps;
    const byHome = new Map<number, PartName[]>();
    const counted = this.#counted;
    this.#counted = new Set();
    for (const { shard } of view.map.shards) {
      const replica = view.replica(shard);
      if (replica?.isLeader === true) this.#collect(replica, byHome, counted);
    }
    await Promise.all([...byHome].map(([home, parts]) => this.#resolve(home, parts)));
  }

  #collect(replica: ShardReplica, byHome: Map<number, PartName[]>, counted: Set<string>): void {
    // Aborting a part also aborts all older ones with the same home, so wait until those are overdue.
    const spared = new Set<number>();
    for (const { home, ticket, ageMs, patienceMs } of replica.preparedParts()) {
      if (ageMs < patienceMs) spared.add(home);
      if (spared.has(home)) continue;
      const part = { shard: replica.shard, ticket };
      if (counted.has(keyOf(part))) this.#counted.add(keyOf(part));
      if (this.#asking.has(home)) continue;
      const parts = byHome.getOrInsert(home, []);
      if (parts.length < MAX_PARTS_PER_COMMAND) parts.push(part);
    }
  }

  async #resolve(home: number, parts: readonly PartName[]): Promise<void> {
    const { finisher, stats } = this.#deps;
    const newKeys = parts.map(keyOf).map((key) => (this.#counted.has(key) ? undefined : key));
    this.#asking.add(home);
    try {
      for (const [at, verdict] of (await finisher.resolve(home, parts, BACKGROUND)).entries()) {
        const key = newKeys[at];
        if (key === undefined) continue;
        this.#counted.add(key);
        if (verdict === "abort") stats.recoveredAborts += 1;
        else if (verdict !== "forgotten") stats.recoveredCommits += 1;
      }
    } catch (error) {
      // The home is unavailable, and the next poll asks again.
      if (!(error instanceof KvError)) throw error;
    } finally {
      this.#asking.delete(home);
    }
  }
}

function keyOf({ shard, ticket }: PartName): string {
  return `${shard}/${ticket}`;
}
