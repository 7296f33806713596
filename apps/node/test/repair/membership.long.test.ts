import { expect, test } from "vitest";
import { nodeById } from "../../src/model/map/cluster-map.js";
import { TestCluster } from "../../src/testing/index.js";
import { partsOf } from "../../src/wiring/running-node.js";

test("quorum data follows a join, a departure and a forced removal under load", async () => {
  // With one replica, any record that a move leaves behind is missing from the next read.
  await using cluster = await TestCluster.start({
    nodes: 1,
    replicationFactor: 1,
    shards: 2,
    repairInterval: 100,
  });
  await cluster.client().admin.createKeyspace("carts", { quorum: true });
  await cluster.client().admin.pauseBalancer();
  await cluster.add();
  const client = cluster.client("n2");
  const carts = client.keyspace("carts");
  const { map, quorum, balancer } = partsOf(cluster.node("n2")).cluster;
  let written = 0;
  for (; written < 50; written++) await carts.put(`k${written}`, "v");
  await client.admin.leave("n1");
  await client.admin.resumeBalancer();
  await cluster.until("n1 has left", async () => {
    expect(await carts.has(`k${written % 50}`)).toBe(true);
    expect(await carts.has(`k${written - 1}`)).toBe(true);
    await carts.put(`k${written++}`, "v");
    return nodeById(map.current, "n1") === undefined;
  });
  const stored = (): number => quorum.store.keys(Buffer.of(), undefined, Infinity).length;
  expect(stored()).toBe(written);

  await cluster.stop("n1");
  await client.admin.pauseBalancer();
  await cluster.crash(await cluster.add());
  await carts.delete("k0");
  await client.admin.leave("n3");
  await client.admin.resumeBalancer();
  await cluster.until("the balancer waits for n3", () =>
    JSON.stringify(balancer.status()).includes("--force"),
  );
  expect(stored()).toBe(written);
  await client.admin.leave("n3", { force: true });
  await cluster.until("the tombstone is collected", () => stored() === written - 1);
  expect(nodeById(map.current, "n3")).toBeUndefined();

  await client.admin.dropKeyspace("carts");
  await cluster.until("the keyspace is removed", () => stored() === 0);
}, 60_000);
