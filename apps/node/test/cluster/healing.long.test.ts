import { TitanClient } from "@titan/client";
import { diagnose } from "@titan/client/doctor";
import { expect, test } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";

const WAIT = { timeout: 240_000, interval: 250 };

test("two dead nodes are reported, and their replicas are rebuilt once there are enough other nodes", async () => {
  await using cluster = await TestCluster.start({
    nodes: 5,
    replicationFactor: 5,
    shards: 2,
    replaceAfter: 5_000,
    httpAddr: "127.0.0.1:0",
  });
  await using client = new TitanClient({
    endpoints: [cluster.endpoint("n1")],
    discovery: false,
    timeoutMs: 60_000,
  });
  const activity = async () => (await client.status()).cluster?.balancer.activity;
  const underReplicated = async () => {
    const page = await (await fetch(`http://${cluster.node("n1").httpAddress}/metrics`)).text();
    return /^titan_cluster_shards_under_replicated (\d+)/m.exec(page)?.[1];
  };
  await cluster.settled();
  await client.admin.createKeyspace("carts", { quorum: true });
  await client.keyspace("carts").put("k", "v");
  await cluster.crash("n4");
  await cluster.crash("n5");
  await expect.poll(underReplicated, WAIT).toBe("2");
  await expect
    .poll(async () => diagnose([{ kind: "status", status: await client.status() }]).findings, WAIT)
    .toContainEqual(
      expect.objectContaining({
        meaning: expect.stringContaining("nodes n4 and n5 cannot be rebuilt"),
        advice: expect.stringContaining("--join"),
      }),
    );

  await cluster.add();
  await cluster.add();
  await expect.poll(underReplicated, WAIT).toBe("0");
  await expect
    .poll(activity, WAIT)
    .toMatch(/blocked: the collection of quorum tombstones waits .*leave n5 --force/);
  expect(await client.keyspace("carts").get("k")).toBe("v");
}, 600_000);
