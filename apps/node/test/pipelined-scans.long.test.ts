/** The first pages of scans in a pipeline, between the SDK and real nodes. */
import { TitanClient } from "@titan/client";
import { afterEach, expect, test, vi } from "vitest";
import { Admission } from "../src/calls/rpc/admission.js";
import { Router } from "../src/routing/router.js";
import { TestCluster } from "../src/testing/index.js";
import { withTitan } from "./support/titan-client.js";

const KEYS = Array.from({ length: 30 }, (_, n) => `k${String(n).padStart(2, "0")}`);

afterEach(() => vi.restoreAllMocks());

async function keysOf(client: TitanClient, options: { limit?: number; prefix?: string } = {}) {
  const keys: string[] = [];
  for await (const { key } of client.entries(options)) keys.push(key);
  return keys;
}

/** Waits until the client has learned that its node pipelines scans. @returns how later ones come */
async function observe(client: TitanClient): Promise<() => string[]> {
  const entered = vi.spyOn(Admission.prototype, "enterStream");
  const take = () => entered.mock.calls.splice(0).map(([kind]) => kind);
  do await keysOf(client, { limit: 1 });
  while (!take().includes("page"));
  return take;
}

test("a short scan opens no stream, and a long or large one continues in a stream", () =>
  withTitan(
    async ({ client, connect }) => {
      await client.putMany(KEYS.map((key) => ({ key, value: key })));
      await client.put("large", "x".repeat(300_000));
      const take = await observe(client);
      expect(await keysOf(client, { prefix: "k1" })).toEqual(KEYS.slice(10, 20));
      expect(await keysOf(client, { limit: 5 })).toEqual(KEYS.slice(0, 5));
      expect(await keysOf(client, { prefix: "none" })).toEqual([]);
      expect(take()).toEqual(["page", "page", "page"]);
      expect(await keysOf(client, { limit: 25 })).toEqual(KEYS.slice(0, 25));
      expect(take()).toEqual(["page", "scan"]);
      expect(await keysOf(client, { prefix: "large" })).toEqual(["large"]);
      expect(take()).toEqual(["page", "scan"]);
      const plain = connect({ pipelining: false });
      for (const _ of KEYS) await keysOf(plain, { limit: 1 });
      expect(new Set(take())).toEqual(new Set(["scan"]));
    },
    { scanPageKeys: 12, shards: 4 },
  ));

test("a scan's first page and the stream that continues it count as one call toward a quota", () => {
  const admission = new Admission({ concurrentRequests: 9, concurrentScans: 9, requestBytes: 9 });
  const admitCall = vi.fn<() => void>();
  admission.quotas = { admitCall, chargeCalls: () => {} };
  const request = { keyspace: "a", limit: 2 };
  const cursor = Uint8Array.of(1);
  const charges = (kind: "page" | "scan", client = "one", keyspace = "a"): number => {
    admission.enterStream(kind, client, { ...request, keyspace });
    admission.leaveStream("scan", client);
    return admitCall.mock.calls.splice(0).length;
  };
  admission.expectRest("one", request, { entries: [1, 2], cursor });
  admission.expectRest("one", request, { entries: [1], cursor: new Uint8Array(0) });
  expect(charges("scan")).toBe(1);
  admission.expectRest("one", request, { entries: [1], cursor });
  expect([charges("page"), charges("scan", "two"), charges("scan", "one", "b")]).toEqual([1, 1, 1]);
  expect([charges("scan"), charges("scan")]).toEqual([0, 1]);
});

test("the coordinator of scans rotates, and scans continue when one node has crashed", async () => {
  await using cluster = await TestCluster.start({ nodes: 4, shards: 4 });
  const endpoints = cluster.running.map((id) => cluster.endpoint(id));
  await using client = new TitanClient({ endpoints, timeoutMs: 60_000 });
  for (const key of KEYS) await client.put(key, key, { retryUnknown: true });
  const { mock } = vi.spyOn(Router.prototype, "scan");
  const listAtOnce = async () => {
    const all = await Promise.all(Array.from({ length: 16 }, () => keysOf(client)));
    for (const keys of all) expect(keys).toEqual(KEYS);
  };
  while (new Set(mock.contexts).size < 4) await listAtOnce();
  await cluster.crash(await cluster.leaderOf(0));
  for (let round = 0; round < 16; round += 1) await listAtOnce();
});
