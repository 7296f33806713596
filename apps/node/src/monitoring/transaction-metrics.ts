/** Metrics of transactions and their locks. */

import type { Cluster } from "../cluster/admin/cluster.js";
import type { TransactionStats } from "../routing/transactions/transaction-stats.js";
import type { LockStats } from "../shard/transaction-types.js";
import { runningTotal, type Sampler } from "./sampler.js";

type Report = ReturnType<Cluster["transactions"]["report"]>;
type Locks = readonly (readonly [replica: object, stats: LockStats])[];

export function declareTransactions(add: Sampler<Cluster>): void {
  declareCounters(add.part(({ transactions }) => transactions.stats()));
  declareReport(add.part(({ transactions }) => transactions.report()));
  const locks = add.part<Locks>(({ replicas }) =>
    replicas.replicas().map((one) => [one, one.lockStats()]),
  );
  locks.one(
    "titan_lock_waits_total",
    "Calls that waited for a transaction's lock.",
    runningTotal(({ waits }: LockStats) => waits),
  );
  locks.one(
    "titan_lock_timeouts_total",
    "Waits for a lock that timed out.",
    runningTotal(({ waitTimeouts }: LockStats) => waitTimeouts),
  );
}

function declareCounters(add: Sampler<TransactionStats>): void {
  add.by(
    "result",
    "titan_transactions_total",
    "Transactions coordinated by this node: committed, conflict or failed.",
    (stats) => [
      ["committed", stats.committed],
      ["conflict", stats.conflicts],
      ["failed", stats.failed],
    ],
  );
  add.one("titan_transactions_active", "Transactions being coordinated.", ({ active }) => active);
  add.one(
    "titan_transaction_retries_total",
    "Attempts that this node repeated after a lock or an abort.",
    ({ lockRetries }) => lockRetries,
  );
  add.by(
    "result",
    "titan_transaction_recoveries_total",
    "Prepared parts that recovery committed or aborted.",
    (stats) => [
      ["committed", stats.recoveredCommits],
      ["aborted", stats.recoveredAborts],
    ],
  );
  add.one(
    "titan_consistent_reads_total",
    "Consistent reads of several keys.",
    (stats) => stats.consistentReads,
  );
  add.one(
    "titan_consistent_reads_locked_total",
    "Consistent reads that needed locks.",
    (stats) => stats.lockedReads,
  );
}

function declareReport(add: Sampler<Report>): void {
  add.one(
    "titan_transactions_prepared",
    "Prepared parts on the shards that this node leads.",
    ({ prepared }) => prepared,
  );
  add.by(
    "deciding_shard",
    "titan_transactions_blocked",
    "Parts prepared for over 5 s, by the shard that decides them. Absent if there are none.",
    ({ blocked }) => blocked.map(({ decidingShard, count }) => [decidingShard, count]),
  );
  add.one(
    "titan_lock_waiting_calls",
    "Calls waiting for a transaction's lock.",
    ({ waitingCalls }) => waitingCalls,
  );
}
