/** Runs the testkit's transaction workloads on simulated clients. */
import type { TitanClient } from "@titan/client";
import {
  backupContents,
  CROSS_SHARD_COMMITS,
  type Environment,
  TRANSACTION_WORKLOADS,
  type TransactionWorkloadName,
} from "@titan/testkit/transactions";
import { currentProcess } from "@titan/testkit/world";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { Workload } from "../workloads/workload.js";

const STEPS_PER_BURST = 3;
const COMMIT_WITHIN_MS = 70_000;

function follow(cluster: SimCluster, watch: (sdk: TitanClient) => Promise<void>): void {
  const watcher = new SimClient(cluster, "watcher");
  watcher.run(async () => {
    await watch(watcher.sdk).catch((error: unknown) => {
      if (!cluster.libraries.isClientError(error)) throw error;
      cluster.world.note(watcher.name, "the watch ends", error);
      const mayLoseHistory =
        cluster.counts["crashes"] ||
        cluster.victim ||
        cluster.nodes.some((node) => node.hadDiskErrors);
      const isExplained =
        error.code === "CLIENT_UNAVAILABLE" ||
        (error.code === "CLIENT_COMPACTED" && mayLoseHistory);
      if (!isExplained) watcher.fail("watches complete", `${error.code}: ${error.message}`);
    });
    await watcher.close();
  });
}

function environmentOf(cluster: SimCluster, name: string): Environment {
  const { backup, readBackup } = cluster.libraries.backups;
  const prefix = `${name}/`;
  // A slow copy lets faults destroy the snapshots that it has yet to read.
  const onProgress = () => currentProcess().sleep(cluster.world.random.pick([0, 0, 1_500]));
  return {
    prefix,
    tags: cluster.shardTags,
    expiryToleranceMs: () => cluster.time.toleranceMs,
    backup: (db) =>
      backupContents(
        (stream) => backup(db as TitanClient, stream, { prefix, timeoutMs: 4_000, onProgress }),
        readBackup,
      ),
    follow: (watch) => follow(cluster, watch),
    count: (what) => cluster.count(`${name}: ${what}`),
  };
}

const simulated =
  (name: TransactionWorkloadName): Workload =>
  (cluster) => {
    const turns = cluster.scenario.transactions?.turns ?? [];
    const workload = new TRANSACTION_WORKLOADS[name](environmentOf(cluster, name));
    const burst = (client: SimClient, atMs: number): Promise<void> =>
      client.burst(atMs, STEPS_PER_BURST, () => workload.step(client));
    for (const { atMs } of turns.filter((turn) => turn.workload === name)) {
      for (const client of cluster.clients) client.run(() => burst(client, atMs));
    }
    // Only the workloads of the first turns also run at splits, which keeps a run short.
    const isWoken = turns.slice(0, 4).some((turn) => turn.workload === name);
    for (const client of isWoken ? cluster.clients : []) client.onWoken(() => burst(client, 0));
    return async (checker) => {
      const commits = (): number => cluster.counts[`${name}: ${CROSS_SHARD_COMMITS}`] ?? 0;
      const before = commits();
      const endMs = checker.nowMs + COMMIT_WITHIN_MS;
      while (commits() === before) {
        if (checker.nowMs > endMs) checker.fail("commits", `${name} commits nothing after healing`);
        await workload.step(checker);
        await checker.sleep(20);
      }
      await workload.verify(checker);
    };
  };

export const CROSS_SHARD_WORKLOADS = {
  append: simulated("append"),
  bank: simulated("bank"),
  skew: simulated("skew"),
  guards: simulated("guards"),
  batches: simulated("batches"),
} satisfies Record<TransactionWorkloadName, Workload>;
