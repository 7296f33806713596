/** A replica confirms its age at its first bounded read, so the test reads each shard only once. */

import { setTimeout as pause } from "node:timers/promises";
import { expect, test } from "vitest";
import { TestCluster } from "../../src/testing/index.js";
import { text } from "../support/routed-shard.js";

const SHARDS = 8;
const BOUNDED = { consistency: "stale", maxStalenessMs: 120_000, atLeast: new Map() } as const;

/** Writes one key to each shard. The keys are in the order of their shards. */
async function writeKeys(cluster: TestCluster): Promise<string[]> {
  const candidates = Array.from({ length: 1_000 }, (_, at) => `key/${at}`);
  const keys = Array.from(
    { length: SHARDS },
    (_, shard) => candidates.find((key) => cluster.shardOf(key) === shard)!,
  );
  await Promise.all(keys.map((key) => cluster.client().put(key, "v")));
  await cluster.caughtUp();
  return keys;
}

/** Calls the routers directly, because the SDK's retries could hide a refusal. */
async function expectReads(cluster: TestCluster, key: string): Promise<void> {
  const reads = cluster.running.map(async (id) => {
    const { router } = cluster.node(id);
    const limits = { timeoutMs: 60_000 };
    const { entry } = await router.get(router.keyspace(""), Buffer.from(key), BOUNDED, limits);
    expect(text(entry?.value)).toBe("v");
  });
  await Promise.all(reads);
}

test("bounded stale reads succeed during a leadership transfer", async () => {
  await using cluster = await TestCluster.start({ shards: SHARDS });
  for (const [shard, key] of (await writeKeys(cluster)).entries()) {
    const leader = await cluster.leaderOf(shard);
    const next = cluster.nodes.find((id) => id !== leader)!;
    await Promise.all([
      cluster.client(leader).admin.transferLeader(shard, next),
      // Each shard is read at a different moment of its transfer.
      pause(shard).then(() => expectReads(cluster, key)),
    ]);
  }
});
