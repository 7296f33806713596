/** The SDK and plain gRPC clients on a quorum keyspace of three nodes. */
import { TitanClient } from "@titan/client";
import { ClusterServiceDefinition, KvServiceDefinition } from "@titan/proto";
import { createChannel, createClient } from "nice-grpc";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../../src/testing/index.js";

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3 });
  await cluster.client().admin.createKeyspace("carts", { quorum: true });
});
afterAll(() => cluster.shutdown());

test("every node serves a new keyspace at once", async () => {
  const clients = cluster.nodes.map((id) => cluster.client(id));
  await Promise.all(clients.map((client) => client.get("k")));
  await cluster.client().admin.createKeyspace("new", { quorum: true });
  await Promise.all(clients.map((client, at) => client.keyspace("new").put(`k${at}`, "v")));
  expect(await cluster.client().keyspace("new").getMany(["k0", "k1", "k2"])).toEqual([
    "v",
    "v",
    "v",
  ]);
});

test("siblings that are too large for the pipeline are returned whole", async () => {
  const carts = cluster.client().quorum("carts");
  for (const letter of "abc") await carts.put("large", letter.repeat(60_000), { context: "" });
  expect((await carts.get("large")).values.map(({ length }) => length)).toEqual([
    60_000, 60_000, 60_000,
  ]);
});

test("gRPC: a resent put is one sibling, and options that would be ignored are refused", async () => {
  const channel = createChannel(cluster.endpoint("n1"));
  onTestFinished(() => channel.close());
  const kv = createClient(KvServiceDefinition, channel);
  const at = { keyspace: "carts", key: Buffer.from("raw") };
  const quorum = { context: Buffer.of(), requestId: Buffer.alloc(16, 1) };
  await kv.put({ ...at, quorum });
  await kv.put({ ...at, quorum });
  expect(await kv.get(at)).toMatchObject({ found: true, versions: { count: 1 } });
  await expect(kv.batch({ keyspace: "carts", quorum })).rejects.toThrow("quorum.context");
  await expect(kv.get({ ...at, quorum: { level: 9 as never } })).rejects.toThrow("quorum.level");
  const writeId = { sessionId: Buffer.of(1), sequence: 1 };
  await expect(kv.put({ ...at, writeId })).rejects.toThrow("needs consensus");
  const admin = createClient(ClusterServiceDefinition, channel);
  const keyspace = { name: "other", quorum: {} };
  await expect(admin.createKeyspace({ keyspace })).rejects.toThrow("CreateQuorumKeyspace");
});

test("each consistency level needs its number of replicas, and a lone node can serve a new client", async () => {
  const endpoints = cluster.nodes.map((id) => cluster.endpoint(id));
  const put = async (consistency: "one" | "quorum" | "all"): Promise<string | undefined> => {
    await using client = new TitanClient({
      endpoints,
      exactlyOnce: true,
      retry: { maxAttempts: 1 },
    });
    await client.keyspace("carts").put("k", consistency, { consistency });
    return await client.keyspace("carts").get("k", { consistency });
  };
  const unavailable = {
    code: "CLIENT_UNAVAILABLE",
    reason: "QUORUM_UNAVAILABLE",
    outcome: "not-applied",
  };
  expect(await put("all")).toBe("all");
  await cluster.crash("n3");
  await expect(put("all")).rejects.toMatchObject(unavailable);
  expect(await put("quorum")).toBe("quorum");
  await cluster.crash("n2");
  await expect(put("quorum")).rejects.toMatchObject(unavailable);
  expect(await put("one")).toBe("one");
});
