/** `putMany` between the SDK and a real node, where it travels in batches. */
import { setTimeout as sleep } from "node:timers/promises";
import type { TitanClient } from "@titan/client";
import { createTestServer } from "@titan/client/testing";
import { afterEach, expect, test, vi } from "vitest";
import { Router } from "../src/routing/router.js";
import { withTitan } from "./support/titan-client.js";

afterEach(() => vi.restoreAllMocks());

const entriesOf = (prefix: string, count: number, value = "v") =>
  Array.from({ length: count }, (_, at) => ({ key: `${prefix}/${at}`, value }));

/** Counts the puts and batches that reach the node during `work`. */
async function callsOf(work: () => Promise<unknown>) {
  const [put, batch] = [vi.spyOn(Router.prototype, "put"), vi.spyOn(Router.prototype, "batch")];
  await work();
  const counts = { puts: put.mock.calls.length, batches: batch.mock.calls.length };
  vi.restoreAllMocks();
  return counts;
}

async function learnShards(client: TitanClient): Promise<void> {
  while ((await callsOf(() => client.putMany(entriesOf("first", 50)))).batches === 0)
    await sleep(10);
}

async function keysOf(client: TitanClient, prefix: string): Promise<number> {
  let count = 0;
  for await (const _ of client.keys({ prefix })) count += 1;
  return count;
}

test.each([false, true])("each shard gets one batch (exactlyOnce: %s)", (exactlyOnce) =>
  withTitan(
    async ({ connect }) => {
      const client = connect({ exactlyOnce });
      await learnShards(client);
      await using watch = client.watch({ prefix: "k/" });
      await watch.next();
      const entries = [...entriesOf("k", 199), { key: "k/own", value: "v", ttlMs: 900_000 }];
      const calls = await callsOf(() => client.putMany(entries, { ttlMs: 600_000 }));
      expect(calls).toEqual({ puts: 0, batches: 4 });
      expect((await client.getEntry("k/0"))?.ttlMs).toBeLessThanOrEqual(600_000);
      expect((await client.getEntry("k/own"))?.ttlMs).toBeGreaterThan(600_000);
      const seen: string[] = [];
      for await (const event of watch) {
        if (event.type === "put" && seen.push(event.key) === entries.length) break;
      }
      expect(seen.toSorted()).toEqual(entries.map(({ key }) => key).toSorted());
    },
    { shards: 4 },
  ),
);

test("a new client turns to batches within its first call, and large values go alone", () =>
  withTitan(
    async ({ connect }) => {
      const client = connect({ maxConcurrentCalls: 16 });
      const { puts } = await callsOf(() => client.putMany(entriesOf("k", 3_000)));
      expect(puts).toBeLessThan(1_500);
      expect(await keysOf(client, "k/")).toBe(3_000);
      const large = entriesOf("large", 9, "v".repeat(40_000));
      expect(await callsOf(() => client.putMany(large))).toEqual({ puts: 9, batches: 0 });
    },
    { shards: 4 },
  ));

test("the limits of batches do not apply, and a refusal is that of the put", () =>
  withTitan(
    async ({ client }) => {
      await learnShards(client);
      await client.putMany(entriesOf("k", 100));
      expect(await keysOf(client, "k/")).toBe(100);
      const large = entriesOf("large", 3, "v".repeat(2_000));
      const refusal = { code: "CLIENT_INVALID_ARGUMENT", reason: "VALUE_TOO_LARGE" };
      await expect(client.putMany(large)).rejects.toMatchObject({
        ...refusal,
        outcome: "not-applied",
      });
      await expect(client.putMany([...large, { key: "small", value: "v" }])).rejects.toMatchObject({
        ...refusal,
        outcome: "unknown",
      });
      expect(await client.get("small")).toBe("v");
    },
    { shards: 1, maxBatchOperations: 8, maxValueBytes: 1_000 },
  ));

test("a keyspace's default time to live and its quota hold for each key", () =>
  withTitan(
    async ({ client, connect }) => {
      await client.admin.createKeyspace("shop", { defaultTtlMs: 600_000 });
      await client.quotas.set("shop", { maxKeys: 70 });
      const shop = connect({}).keyspace("shop");
      await learnShards(shop);
      expect((await shop.getEntry("first/0"))?.ttlMs).toBeGreaterThan(500_000);
      await expect(shop.putMany(entriesOf("k", 50))).rejects.toMatchObject({
        reason: "QUOTA_EXCEEDED",
        outcome: "unknown",
      });
      expect(await keysOf(shop, "k/")).toBe(20);
    },
    { shards: 1 },
  ));

test("a client that has missed a split still writes every key", () =>
  withTitan(
    async ({ client, connect }) => {
      await learnShards(client);
      await connect({}).alter.growShards(4);
      let rounds = 0;
      do await client.putMany(entriesOf(`k/${rounds++}`, 40));
      while ((await client.status()).cluster!.shards.length < 4);
      expect(await keysOf(client, "k/")).toBe(40 * rounds);
    },
    { shards: 1 },
  ));

test("interceptors, rate limits and the test server still see each put", async () => {
  const singly = async (client: TitanClient): Promise<void> => {
    const calls = await callsOf(() => client.putMany(entriesOf("k", 600)));
    expect(calls).toEqual({ puts: 600, batches: 0 });
  };
  await withTitan(async ({ client, connect }) => {
    await singly(connect({ interceptors: [(_, next) => next()] }));
    await client.quotas.set("default", { maxRate: 100_000 });
    await singly(connect({}));
  });
  await withTitan(({ client }) => singly(client), { maxClientRate: 100_000 });
  await using server = createTestServer();
  const client = server.client();
  server.failNext({ method: "batch", times: Infinity, outcome: "unknown" });
  await client.putMany(entriesOf("k", 600));
  expect(await keysOf(client, "k/")).toBe(600);
});
