import { TitanClient } from "@titan/client";
import { afterAll, expect, test, vi } from "vitest";
import { MemoryDisk } from "../../src/testing/node-disk.js";
import { TestCluster } from "../../src/testing/test-cluster.js";
import type { NodeOptions } from "../../src/wiring/node.js";
import { TlsRig } from "../tls/rig.js";

vi.setConfig({ testTimeout: 120_000 });

const LONG_TIMEOUT = { timeout: 60_000 };
const MIB = 1024 * 1024;
const rig = new TlsRig();
afterAll(() => rig.close());

async function loneNode(options: NodeOptions, disk?: MemoryDisk) {
  const node = await rig.node(options, disk);
  const client = rig.client({ endpoints: [node.address], retry: { maxAttempts: 1 } });
  await client.admin.createKeyspace("carts", { quorum: true });
  await client.keyspace("carts").put("a", "12");
  return { client, carts: client.quorum("carts") };
}

function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "ok",
    ({ reason, outcome }: { reason: string; outcome: string }) => `${reason} ${outcome}`,
  );
}

test.concurrent("a quota counts existing data, siblings and writes in flight, but no tombstones", async () => {
  const { client, carts } = await loneNode({ shards: 2 });
  await carts.put("a", "345", { context: "" });
  await client.quotas.set("carts", { maxKeys: 5, maxBytes: 20 });
  expect(await client.quotas.list()).toMatchObject([{ usedKeys: 1, usedBytes: 6 }]);
  const burst = Array.from({ length: 50 }, (_, at) => outcomeOf(carts.put(`${10 + at}`, "v")));
  expect((await Promise.all(burst)).filter((outcome) => outcome === "ok")).toHaveLength(4);
  expect(await outcomeOf(carts.put("a", "678", { context: "" }))).toBe(
    "QUOTA_EXCEEDED not-applied",
  );
  await client.quotas.set("carts", { maxKeys: 1, maxBytes: 1 });
  await carts.put("a", "1234");
  await carts.delete("a");
  expect(await client.quotas.list()).toMatchObject([{ usedKeys: 4, usedBytes: 12 }]);
  await client.quotas.set("carts", { maxRate: 1 });
  const reads = await Promise.all(burst.map(() => outcomeOf(carts.get("a"))));
  expect(reads).toContain("RATE_LIMITED not-applied");
});

test.concurrent("usage counts each key once, including shards on other nodes", async () => {
  await using cluster = await TestCluster.start({ shards: 3, replicationFactor: 2 });
  await using client = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 60_000 });
  await client.admin.createKeyspace("carts", { quorum: true });
  await client.quotas.set("carts", { maxKeys: 20 });
  const carts = client.keyspace("carts");
  await carts.putMany(Array.from({ length: 20 }, (_, at) => ({ key: `${10 + at}`, value: "v" })));
  for (const id of cluster.nodes) {
    const { quotas } = cluster.client(id);
    await vi.waitFor(
      async () => expect(await quotas.list()).toMatchObject([{ usedKeys: 20, usedBytes: 60 }]),
      LONG_TIMEOUT,
    );
  }
  expect(await outcomeOf(carts.put("more", "v"))).toBe("QUOTA_EXCEEDED not-applied");
});

test.concurrent("nodes that fill a quota at the same time exceed it by 5% at most", async () => {
  await using cluster = await TestCluster.start({ shards: 3, replicationFactor: 2 });
  const admin = cluster.client("n1");
  await admin.admin.createKeyspace("carts", { quorum: true });
  await admin.quotas.set("carts", { maxKeys: 60 });
  const isCounted = async (id: string) =>
    expect(await cluster.client(id).quotas.list()).toMatchObject([{ isCounted: true }]);
  for (const id of cluster.nodes) await vi.waitFor(() => isCounted(id), LONG_TIMEOUT);
  const puts = cluster.nodes.flatMap((id) => {
    const carts = cluster.client(id).keyspace("carts");
    return Array.from({ length: 80 }, (_, at) =>
      outcomeOf(carts.put(`${id}/${at}`, "v", { timeoutMs: 60_000 })),
    );
  });
  const outcomes = await Promise.all(puts);
  expect(new Set(outcomes)).toEqual(new Set(["ok", "QUOTA_EXCEEDED not-applied"]));
  const written = outcomes.filter((outcome) => outcome === "ok").length;
  expect(written).toBeGreaterThanOrEqual(60);
  expect(written).toBeLessThanOrEqual(63);
});

test.concurrent("full key memory refuses new keys until tombstones are collected", async () => {
  const { client, carts } = await loneNode({ maxKeyMemory: MIB, repairInterval: 100 });
  const keys = Array.from({ length: 40 }, (_, at) => String(at).padStart(30_000, "k"));
  await Promise.all(keys.map((key) => outcomeOf(carts.put(key, "v"))));
  let count = 0;
  const add = () => outcomeOf(carts.put(`new${count++}`, "v"));
  await vi.waitFor(async () => expect(await add()).toBe("INDEX_FULL not-applied"), LONG_TIMEOUT);
  expect((await client.status()).store?.keyMemoryBytes).toBeGreaterThanOrEqual(MIB);
  await carts.put("a", "again");
  await Promise.all(keys.map((key) => carts.delete(key)));
  await vi.waitFor(async () => expect(await add()).toBe("ok"), LONG_TIMEOUT);
});

test.concurrent("a low disk refuses puts, but serves reads and deletes", async () => {
  const disk = new MemoryDisk();
  let freeBytes = 1000 * MIB;
  disk.ports().fileSystem!.freeBytes = async () => freeBytes;
  const { carts } = await loneNode({ minFreeBytes: 500 * MIB }, disk);
  const put = () => outcomeOf(carts.put("b", "v"));
  freeBytes = 400 * MIB;
  await vi.waitFor(async () => expect(await put()).toBe("DISK_FULL not-applied"), LONG_TIMEOUT);
  expect((await carts.get("a")).value).toBe("12");
  expect(await carts.delete("a")).toMatchObject({ existed: true });
  freeBytes = 1000 * MIB;
  await vi.waitFor(async () => expect(await put()).toBe("ok"), LONG_TIMEOUT);
});
