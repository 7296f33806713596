/** What a node reports about transactions. Any user may see it, so it names no key or keyspace. */

import type { Clock } from "@titan/platform";
import { z } from "zod";
import type { TransactionStats } from "../../routing/transactions/transaction-stats.js";
import type { OpenShardReplica } from "../../shard/running-replica.js";

const count = z.int().min(0);

/** The fields of `TransactionStatus` in cluster.proto. */
export const transactionReportSchema = z.object({
  committed: count,
  conflicts: count,
  failed: count,
  recovered: count,
  recentCommitted: count,
  recentConflicts: count,
  prepared: count,
  waitingCalls: count,
  blocked: z.array(z.object({ shard: count, decidingShard: count, count, oldestMs: count })),
});

type TransactionReport = z.output<typeof transactionReportSchema>;
type Blocked = TransactionReport["blocked"][number];
type Replica = Pick<OpenShardReplica, "shard" | "isLeader" | "preparedParts" | "lockStats">;

interface TransactionReporterDeps {
  readonly clock: Pick<Clock, "schedule">;
  readonly replicas: { replicas(): readonly Replica[] };
  readonly stats: () => TransactionStats;
}

/**
 * A prepared transaction is reported as blocked after this time. An election followed by recovery
 * normally takes less.
 */
const BLOCKED_AFTER_MS = 5_000;
const SAMPLE_MS = 15_000;
const SAMPLES = 4;

export class TransactionReporter {
  readonly stats: () => TransactionStats;
  readonly #deps: TransactionReporterDeps;
  /** The counters during the last minute, oldest first. */
  #samples: Pick<TransactionStats, "committed" | "conflicts">[] = [];
  #cancel: (() => void) | undefined;

  constructor(deps: TransactionReporterDeps) {
    this.#deps = deps;
    this.stats = deps.stats;
  }

  start(): void {
    const { committed, conflicts } = this.stats();
    this.#samples = [...this.#samples, { committed, conflicts }].slice(-SAMPLES);
    this.#cancel = this.#deps.clock.schedule(SAMPLE_MS, () => this.start());
  }

  stop(): void {
    this.#cancel?.();
  }

  report(): TransactionReport {
    const { committed, conflicts, failed, recoveredCommits, recoveredAborts } = this.stats();
    const replicas = this.#deps.replicas.replicas();
    // Count only leaders, because a lagging follower may still hold locks of transactions that have
    // finished.
    const led = replicas.filter(({ isLeader }) => isLeader);
    return {
      committed,
      conflicts,
      failed,
      recovered: recoveredCommits + recoveredAborts,
      recentCommitted: committed - (this.#samples[0]?.committed ?? 0),
      recentConflicts: conflicts - (this.#samples[0]?.conflicts ?? 0),
      prepared: led.reduce((sum, replica) => sum + replica.lockStats().prepared, 0),
      waitingCalls: replicas.reduce((sum, replica) => sum + replica.lockStats().waiting, 0),
      blocked: led.flatMap(blockedOn),
    };
  }
}

function blockedOn(replica: Replica): Blocked[] {
  const byHome = new Map<number, Blocked>();
  for (const { home, ageMs } of replica.preparedParts()) {
    if (ageMs < BLOCKED_AFTER_MS) continue;
    const empty = { shard: replica.shard, decidingShard: home, count: 0, oldestMs: 0 };
    const group = byHome.getOrInsert(home, empty);
    group.count += 1;
    group.oldestMs = Math.max(group.oldestMs, Math.floor(ageMs));
  }
  return [...byHome.values()];
}
