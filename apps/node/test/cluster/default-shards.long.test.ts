/** What nodes do without `--shards`. */
import { TitanClient } from "@titan/client";
import { expect, test } from "vitest";
import type { RunningNode } from "../../src/wiring/running-node.js";
import { withNodes } from "./support/nodes.js";

const DEFAULT = { shards: undefined };

async function shapeOf(node: RunningNode | undefined) {
  const { cluster } = (await node?.status()) ?? {};
  return { shards: cluster?.shards.length, autoSplit: cluster?.autoSplit };
}

test("a cluster keeps its count and its mode when nodes restart or join", () =>
  withNodes(async (nodes) => {
    const first = await nodes.start({ nodeId: "n1", shards: 2 });
    await first.close();
    const again = await nodes.start({ nodeId: "n1", ...DEFAULT });
    const joined = await nodes.start({ nodeId: "n2", join: again.address, ...DEFAULT });
    for (const node of [again, joined])
      expect(await shapeOf(node)).toEqual({ shards: 2, autoSplit: false });
  }));

test("a new cluster has one shard, and its quorum keyspaces keep their keys through splits", () =>
  withNodes(async (nodes) => {
    const started = await nodes.startAll(await nodes.peers(["n1", "n2", "n3"]), DEFAULT);
    expect(await shapeOf(started[0])).toEqual({ shards: 1, autoSplit: true });
    const endpoints = started.map(({ address }) => address);
    await using client = new TitanClient({ endpoints, timeoutMs: 120_000 });
    await client.admin.createKeyspace("carts", { quorum: true });
    const carts = client.keyspace("carts");
    const keys = Array.from({ length: 100 }, (_, at) => `cart ${at}`);
    await Promise.all(keys.map((key) => carts.put(key, key)));
    await nodes.start({ nodeId: "n4", join: endpoints, ...DEFAULT });
    await expect.poll(() => client.alter.growShards(2).then(() => true)).toBe(true);
    const isSpread = async () =>
      (await client.status()).cluster?.nodes.every(({ replicas }) => replicas > 0);
    await expect.poll(isSpread).toBe(true);
    expect(await carts.getMany(keys)).toEqual(keys);
  }));
