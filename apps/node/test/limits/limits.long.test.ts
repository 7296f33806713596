import { TitanClient } from "@titan/client";
import { TcpProxy } from "@titan/testkit";
import { expect, test } from "vitest";
import { nodePorts } from "../../src/model/store-ports.js";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { withNodes } from "../cluster/support/nodes.js";
import { unpackRelease } from "../support/released-data.js";
import { withNode } from "../support/test-node.js";

const LONG_TIMEOUT = { timeout: 120_000 };

function clientOf(address: string, maxAttempts = 1_000) {
  return new TitanClient({ endpoints: [address], timeoutMs: 60_000, retry: { maxAttempts } });
}

function reasonOf(call: Promise<unknown>): Promise<string | undefined> {
  return call.then(
    () => "OK",
    (error: unknown) => (error as { readonly reason?: string }).reason,
  );
}

test(
  "a quota counts data written by an older release, and refuses only writes that increase usage",
  LONG_TIMEOUT,
  () =>
    withNodes(async (nodes) => {
      await unpackRelease("e77ed7d", "stopped", nodes.dataDir("n1"));
      const node = await nodes.start({ nodeId: "n1" });
      await using client = clientOf(node.address);
      const sessions = client.keyspace("sessions");
      const usage = async () => (await client.quotas.list())[0];
      await client.quotas.set("sessions", { maxKeys: 2 });
      await client.quotas.set("sessions", { maxBytes: 20 });
      expect(await usage()).toMatchObject({
        maxKeys: 2,
        maxRate: null,
        usedKeys: 1,
        usedBytes: 12,
      });
      await expect(sessions.put("bob", "123456")).rejects.toMatchObject({
        code: "CLIENT_RESOURCE_EXHAUSTED",
        outcome: "not-applied",
        metadata: { keyspace: "sessions", limit: "20", unit: "bytes" },
      });
      await sessions.put("bob", "12345");
      await client.quotas.set("sessions", { maxBytes: 1 });
      await sessions.put("bob", "1");
      await client.quotas.set("sessions", { maxBytes: null });
      expect(await reasonOf(sessions.increment("eve"))).toBe("QUOTA_EXCEEDED");
      expect(await reasonOf(sessions.batch([{ type: "put", key: "eve", value: "" }]))).toBe(
        "QUOTA_EXCEEDED",
      );
      await client.put("another keyspace", "is not limited");
      await sessions.delete("bob");
      await sessions.put("eve", "", { ttlMs: 1 });
      await expect.poll(usage, LONG_TIMEOUT).toMatchObject({ usedKeys: 1, usedBytes: 12 });

      await client.quotas.set("sessions", { maxRate: 2 });
      await using impatient = clientOf(node.address, 1);
      const gets = Array.from({ length: 50 }, () => impatient.keyspace("sessions").get("ada"));
      const reasons = await Promise.all(gets.map(reasonOf));
      expect(new Set(reasons)).toEqual(new Set(["OK", "RATE_LIMITED"]));
      expect(await sessions.get("ada")).toBe("logged in");

      await client.quotas.clear("sessions");
      expect(await client.quotas.list()).toEqual([]);
      expect(await reasonOf(client.quotas.clear("unknown"))).toBe("KEYSPACE_UNKNOWN");
      await expect(client.quotas.set("sessions", { maxKeys: 0 })).rejects.toThrow(RangeError);
    }),
);

test("a quota covers the shards of other nodes, and outlasts a crash", LONG_TIMEOUT, async () => {
  await using cluster = await TestCluster.start({ nodes: 2, replicationFactor: 1 });
  await using client = clientOf(cluster.endpoint("n1"));
  await client.quotas.set("default", { maxKeys: 20 });
  for (let at = 0; at < 20; at += 1) await client.put(`key ${at}`, "");
  await cluster.crash("n2");
  await cluster.start("n2");
  const known = () => cluster.nodes.map((id) => partsOf(cluster.node(id)).cluster.quotas.list()[0]);
  const full = { usedKeys: 20, isCounted: true };
  await expect.poll(known, LONG_TIMEOUT).toMatchObject([full, full]);
  for (const key of "abcdefgh") expect(await reasonOf(client.put(key, ""))).toBe("QUOTA_EXCEEDED");
});

test("a client that floods a node does not get another client refused", LONG_TIMEOUT, () =>
  withNode(
    async ({ node }) => {
      await using noisy = clientOf(node.address, 1);
      await using quiet = clientOf(node.address, 1);
      for (let round = 0; round < 20; round += 1) {
        const flood = Array.from({ length: 200 }, (_, at) => reasonOf(noisy.put(`${at}`, "")));
        expect(await reasonOf(quiet.put("quiet", ""))).toBe("OK");
        expect(await Promise.all(flood)).toContain("OVERLOADED");
      }
    },
    { maxConcurrentRequests: 16, shards: 1, sync: "always" },
  ),
);

test("puts stop while a majority is short of disk space, and deletes continue", LONG_TIMEOUT, () =>
  withNodes(async (nodes) => {
    const peers = [...(await nodes.peers(["n1", "n2", "n3"]))];
    const low = new Set(["n2", "n3"]);
    const starts = peers.map(({ id }) => {
      const { fileSystem } = nodePorts();
      fileSystem.freeBytes = () => Promise.resolve(low.has(id) ? 1e8 : 1e12);
      return nodes.start({ nodeId: id, peers, shards: 1, ports: { fileSystem } });
    });
    await Promise.all(starts);
    await using client = clientOf(peers[0]?.grpcAddr ?? "");
    const put = () => client.put("key", "value").catch((error: unknown) => error);
    await expect.poll(put, LONG_TIMEOUT).toMatchObject({
      reason: "DISK_FULL",
      outcome: "not-applied",
      message: expect.stringContaining("2 of the 3 nodes"),
    });
    await client.delete("key");
    low.delete("n2");
    await expect.poll(put, LONG_TIMEOUT).toHaveProperty("revision");
  }),
);

test("nodes 600 ms apart serve with longer timeouts, even if those differ", LONG_TIMEOUT, () =>
  withNodes(async (nodes) => {
    const real = await nodes.peers(["n1", "n2", "n3"]);
    const weather = () => ({ isBlocked: false, delayMs: 300 });
    const proxies = await Promise.all(
      real.map(({ raftAddr }) => TcpProxy.listen({ target: raftAddr, weather })),
    );
    try {
      const peers = real.map((peer, at) => ({ ...peer, raftAddr: proxies[at]?.address ?? "" }));
      const common = { peers, shards: 1, heartbeatInterval: "500ms", leaderLease: true };
      const starts = real.map(({ id, raftAddr }, at) =>
        nodes.start({ ...common, nodeId: id, raftAddr, electionTimeout: 3_000 + at * 1_000 }),
      );
      const started = await Promise.all(starts);
      await using writer = clientOf(started[0]?.address ?? "");
      await writer.put("key", "far away");
      const reads = started.map(async ({ address }) => {
        const options = { endpoints: [address], timeoutMs: 60_000, discovery: false };
        await using reader = new TitanClient(options);
        expect(await reader.get("key")).toBe("far away");
      });
      await Promise.all(reads);
    } finally {
      await Promise.all(proxies.map((proxy) => proxy.close()));
    }
  }),
);
