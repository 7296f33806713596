import { diagnose } from "@titan/client/doctor";
import { expect, test, vi } from "vitest";
import { GROWTH_LIMITS } from "../../src/cluster/balancer/growth-policy.js";
import { TestCluster } from "../../src/testing/test-cluster.js";

const WAIT_MS = 180_000;
const KEYS = Array.from({ length: 40 }, (_, at) => `key ${at}`);

test("a cluster adds shards on request when it can, and restarts with its original --shards", {
  timeout: 300_000,
}, async () => {
  await using cluster = await TestCluster.start({ shards: 2, waitTimeoutMs: WAIT_MS });
  const client = cluster.client("n1");
  const status = async () => (await client.status()).cluster;
  for (const key of KEYS) await client.put(key, key);
  await expect(client.alter.growShards(1)).rejects.toThrow("cannot be merged");
  await client.alter.growShards(2);

  await cluster.stop("n3");
  await cluster.led();
  await expect(client.alter.growShards(3)).rejects.toMatchObject({
    code: "CLIENT_FAILED_PRECONDITION",
    message: expect.stringContaining("has a replica of shard 0, is not responding"),
  });
  await cluster.start("n3");
  await cluster.settled();

  await client.admin.pauseBalancer();
  const grow = (count: number) =>
    cluster.until("the growth is accepted", () =>
      client.alter.growShards(count).then(
        () => true,
        () => false,
      ),
    );
  await grow(64);
  await client.alter.stopSplits();
  expect((await status())?.growth).toBeUndefined();
  await grow(3);
  expect(await status()).toMatchObject({
    growth: { target: 3, reason: "requested" },
    shards: { length: 2 },
  });
  await client.admin.resumeBalancer();
  await cluster.until("three shards", async () => (await status())?.shards.length === 3);
  await cluster.settled();
  expect((await status())?.shards[2]?.origin).toMatchObject({ reason: "requested" });

  // The child's log starts again, but its revisions continue the parent's.
  for (const key of KEYS) {
    const { revision } = await client.put(key, key);
    const shard = cluster.shardOf(key);
    await cluster.until(
      "the revision is shown",
      async () => ((await status())?.shards[shard]?.commitIndex ?? 0) >= revision,
    );
  }

  await cluster.crash("n2");
  await cluster.start("n2");
  await cluster.add();
  await cluster.settled();
  for (const key of KEYS) expect(await cluster.client("n4").get(key)).toBe(key);
});

test("a cluster with automatic sharding starts with one shard, and splits it for a node that stays", {
  timeout: 300_000,
}, async () => {
  await using cluster = await TestCluster.start({
    nodes: 2,
    shards: "auto",
    replicationFactor: 2,
    waitTimeoutMs: WAIT_MS,
  });
  const client = cluster.client("n1");
  const status = async () => (await client.status()).cluster;
  expect(await status()).toMatchObject({ autoSplit: true, shards: { length: 1 } });
  await cluster.add();
  await cluster.until("the doctor explains the idle node", async () => {
    const { findings } = diagnose([{ kind: "status", status: await client.status() }]);
    return findings.some(({ advice }) => advice?.includes("run `titan shards grow 8`"));
  });
  expect((await status())?.shards).toHaveLength(1);
  using _limit = vi.spyOn(GROWTH_LIMITS, "memberMs", "get").mockReturnValue(1_000);
  await cluster.until("a split", async () => (await status())?.shards[1] !== undefined);
  expect((await status())?.shards[1]?.origin).toEqual({ parent: 0, reason: "nodes" });
  await client.alter.autoSplit(false);
  expect(await status()).toMatchObject({ autoSplit: false });
  expect((await status())?.growth).toBeUndefined();
});
