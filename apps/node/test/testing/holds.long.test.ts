import { TitanClient } from "@titan/client";
import { expect, test } from "vitest";
import { TestCluster } from "../../src/testing/index.js";

test("take() works in a new cluster with one member down, and its reservations survive a leader change", async () => {
  await using cluster = await TestCluster.start({ shards: 2 });
  const endpoints = cluster.nodes.map((id) => cluster.endpoint(id));
  await using client = new TitanClient({ endpoints, timeoutMs: 60_000, exactlyOnce: true });
  const take = async () => (await client.take({ prefix: "q", holdMs: 3_600_000 }))[0]?.key;
  const first = await cluster.leaderOf("q1");
  await cluster.stop(first);
  await client.putMany(["q1", "q2"].map((key) => ({ key, value: "job" })));
  expect(await take()).toBe("q1");
  await cluster.start(first);
  await cluster.stop(await cluster.leaderOf("q1"));
  expect([await take(), await take()]).toEqual(["q2", undefined]);
});
