import { afterAll, beforeAll, expect, it } from "vitest";
import { createQuorumKeyspace } from "../../src/cluster/admin/quorum-keyspaces.js";
import { readiness } from "../../src/monitoring/probes.js";
import { recordKey } from "../../src/quorum/replication/store-keys.js";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { partsOf } from "../../src/wiring/running-node.js";

let cluster: TestCluster;
const parts = (id: string) => partsOf(cluster.node(id)).cluster;

beforeAll(async () => {
  cluster = await TestCluster.start();
  await createQuorumKeyspace(parts("n1"), { name: "carts", defaultTtlMs: 0 });
  await createQuorumKeyspace(parts("n1"), { name: "edge", defaultTtlMs: 0, r: 1, w: 1 });
}, 60_000);
afterAll(() => cluster.shutdown());

it("a quorum keyspace serves ordinary calls, and refuses those that need consensus", async () => {
  const carts = cluster.client("n1").keyspace("carts");
  await carts.put("a", "1", { ttlMs: 600_000 });
  await carts.putMany([
    { key: "c", value: "3" },
    { key: "b", value: "2" },
  ]);
  await carts.delete("c");
  expect(await carts.getMany(["a", "b", "c"])).toEqual(["1", "2", undefined]);
  expect((await carts.getEntry("a"))?.ttlMs).toBeGreaterThan(0);
  const keys = [];
  for await (const key of carts.keys()) keys.push(key);
  expect(keys).toEqual(["a", "b"]);
  await expect(carts.increment("a")).rejects.toMatchObject({
    reason: "NEEDS_CONSENSUS",
    outcome: "not-applied",
  });
  await expect(
    createQuorumKeyspace(parts("n1"), { name: "wide", defaultTtlMs: 0, w: 4 }),
  ).rejects.toThrow("replication factor (3)");
}, 60_000);

it("a lone node serves a quorum keyspace after a power failure, and later hands its writes to its peers", async () => {
  await cluster.client("n1").keyspace("edge").put("before", "1");
  await cluster.until("every node has stored it", () =>
    cluster.nodes.every((id) => parts(id).quorum.store.get(recordKey(3, Buffer.from("before")))),
  );
  for (const id of cluster.nodes) await cluster.crash(id);
  await cluster.start("n2");
  expect(
    readiness({ cluster: parts("n2"), health: partsOf(cluster.node("n2")).health }).status,
  ).toBe(200);
  const edge = cluster.client("n2").keyspace("edge");
  await edge.put("alone", "2");
  expect(await edge.getMany(["before", "alone"])).toEqual(["1", "2"]);
  await Promise.all([cluster.start("n1"), cluster.start("n3")]);
  await cluster.until("the hints are delivered", () => parts("n2").quorum.hints.count === 0);
  await cluster.crash("n2");
  expect(await cluster.client("n3").keyspace("edge").get("alone")).toBe("2");
}, 60_000);
