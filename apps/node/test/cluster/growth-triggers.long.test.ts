import type { MemoryFileSystem } from "@titan/bitcask/testing";
import { afterEach, expect, test, vi } from "vitest";
import { GROWTH_LIMITS } from "../../src/cluster/balancer/growth-policy.js";
import { MemoryDisk } from "../../src/testing/node-disk.js";
import { TestCluster, type TestClusterOptions } from "../../src/testing/test-cluster.js";

const WAIT_MS = 180_000;
const CALL = { timeoutMs: WAIT_MS };

vi.setConfig({ testTimeout: 2 * WAIT_MS });
afterEach(() => void vi.restoreAllMocks());

async function start(options: TestClusterOptions) {
  const cluster = await TestCluster.start({ shards: "auto", waitTimeoutMs: WAIT_MS, ...options });
  const client = cluster.client("n1");
  const status = async () => (await client.status(undefined, CALL)).cluster;
  return {
    cluster,
    client,
    status,
    async fill(count: number, value: string): Promise<void> {
      const keys = Array.from({ length: count }, (_, at) => `key ${at}`);
      while (keys.length > 0) {
        const puts = keys.splice(0, 500).map((key) => ({ type: "put", key, value }) as const);
        await client.batch(puts, CALL);
      }
    },
    async firstReason(meanwhile?: () => Promise<unknown>): Promise<string | undefined> {
      await cluster.until("a split", async () => {
        await meanwhile?.();
        return (await status())?.shards[1];
      });
      return (await status())?.shards[1]?.origin?.reason;
    },
    [Symbol.asyncDispose]: () => cluster.shutdown(),
  };
}

test.each([
  ["size", "maxShardBytes", 50_000],
  ["keys", "maxShardKeys", 90],
] as const)("a shard is split automatically because of its %s", async (reason, limit, value) => {
  vi.spyOn(GROWTH_LIMITS, limit, "get").mockReturnValue(value);
  await using rig = await start({ nodes: 1 });
  await rig.fill(100, "x".repeat(600));
  expect(await rig.firstReason()).toBe(reason);
});

test("a node with little key memory splits its shard while it still has enough memory to do so", async () => {
  await using rig = await start({ nodes: 1, maxKeyMemory: 1024 ** 2 });
  await rig.client.admin.pauseBalancer();
  await rig.fill(3_000, "");
  await rig.client.admin.resumeBalancer();
  expect(await rig.firstReason()).toBe("keys");
});

test("a saturated leader's shard is split", async () => {
  vi.spyOn(GROWTH_LIMITS, "saturatedMs", "get").mockReturnValue(1);
  const ports: MemoryDisk["ports"] = Reflect.get(MemoryDisk.prototype, "ports");
  const cpuUsage = () => ({ threadMs: 0, processMs: 2 * performance.now(), cores: 1 });
  vi.spyOn(MemoryDisk.prototype, "ports").mockImplementation(function (this: MemoryDisk) {
    return { ...ports.call(this), cpuUsage };
  });
  await using rig = await start({ nodes: 1, replicationFactor: 1 });
  await rig.cluster.add();
  expect(await rig.firstReason(() => rig.client.put("key", "", CALL))).toBe("load");
});

test("the status says why a split was cancelled, and the growth resumes", async () => {
  const ports = vi.spyOn(MemoryDisk.prototype, "ports");
  await using rig = await start({ nodes: 1, shards: 1 });
  const disk = (ports.mock.contexts[0] as MemoryDisk).ports().fileSystem as MemoryFileSystem;
  const fault = { type: "error", code: "ENOSPC" } as const;
  const heal = disk.faults.add({ fault, kind: "write", path: /\/shards\/1\//u, times: Infinity });
  await rig.client.alter.growShards(2, CALL);
  const shown = /cannot split: .* cancelled \(no majority could clone its store: node 1: /;
  await rig.cluster.until("the reason is shown", async () =>
    shown.test((await rig.status())?.balancer.activity ?? ""),
  );
  heal();
  expect(await rig.firstReason()).toBe("requested");
});

test("a single-node cluster gains nodes, and adds shards while one leaves and the replication factor changes", async () => {
  await using rig = await start({ nodes: 1, replicationFactor: 1 });
  const { cluster, client, status } = rig;
  await client.alter.autoSplit(false, CALL);
  await rig.fill(50, "value");
  await cluster.add();
  await cluster.add();
  await cluster.until("the growth is accepted", () =>
    client.alter.growShards(3).then(
      () => true,
      () => false,
    ),
  );
  await rig.firstReason();
  await client.alter.replicationFactor(2, CALL);
  await client.admin.leave("n3", CALL);
  await cluster.until("all three changes are complete", async () => {
    const { nodes = [], shards = [] } = (await status()) ?? {};
    const isWhole = shards.every(({ replicas }) => replicas.length === 2);
    return nodes.length === 2 && shards.length === 3 && isWhole;
  });
  for (let at = 0; at < 50; at += 1) expect(await client.get(`key ${at}`, CALL)).toBe("value");
});
