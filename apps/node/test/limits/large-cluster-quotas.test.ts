/** What quotas cost, and how exact they stay, when a round does not ask every node. */
import { ManualClock } from "@titan/platform/testing";
import { expect, onTestFinished, test } from "vitest";
import { Quotas } from "../../src/cluster/limits/quotas.js";
import { genesisMap } from "../../src/model/map/genesis.js";
import { encodeCommand } from "../../src/shard/commands/command-codec.js";
import { put } from "../support/transaction-commands.js";

type Handler = (extent: string) => unknown;

/** Node N has the only replica of shard N - 1. */
async function setUp(size: number, quota: { maxKeys?: number; maxRate?: number }) {
  const clock = new ManualClock();
  const founders = Array.from({ length: size }, (_, at) => {
    return { id: `n${at}`, joinToken: "", zone: "", weight: 1, grpcAddr: "", raftAddr: "" };
  });
  const current = {
    ...genesisMap("c", { shards: size, replicationFactor: 1, virtualNodes: 1 }, founders),
    keyspaces: [
      { name: "default", number: 1, quota: { maxKeys: 0, maxBytes: 0, maxRate: 0, ...quota } },
    ],
  };
  const handlers = new Map<number, Handler>();
  const keys = founders.map(() => 0);
  const down = new Set<number>();
  const asked = { usage: 0, demand: 0 };
  const nodes = founders.map((_, shard) => {
    const usage = { of: () => ({ keys: keys[shard], bytes: 0 }), sizeOf: () => 0 };
    const replica = { usage, appliedIndex: 0 };
    const call = async (peer: number, _: string, extent: string) => {
      asked[extent === "everything" ? "usage" : "demand"] += 1;
      if (down.has(peer)) throw new Error("unreachable");
      return handlers.get(peer)!(extent);
    };
    return new Quotas({
      self: shard + 1,
      clock,
      map: { current, onChange: () => undefined },
      calls: { serve: (_: string, handler: Handler) => handlers.set(shard + 1, handler), call },
      replicas: {
        replica: (at: number) => (at === shard ? replica : undefined),
        replicas: () => [],
      },
      quorumUsage: { track: () => undefined, countSlice: () => false },
    } as never);
  });
  for (const node of nodes) node.start();
  onTestFinished(() => {
    for (const node of nodes) node.stop();
  });
  const settle = () => new Promise((resolve) => setImmediate(resolve));
  await settle();
  const second = async () => {
    Object.assign(asked, { usage: 0, demand: 0 });
    clock.advance(1_000);
    await settle();
    return { ...asked };
  };
  // The first nodes have asked peers that had not started.
  await second();
  return { nodes, keys, down, second };
}

test.each([12, 20])("each of %i nodes polls eight peers per second, in rotation", async (size) => {
  const { nodes, keys, second } = await setUp(size, { maxKeys: 1_000 });
  expect(nodes.every((node) => node.list()[0]?.isCounted)).toBe(true);
  keys.fill(1);
  for (let asked = 0; asked < size - 1; asked += 8)
    expect(await second()).toEqual({ usage: 8 * size, demand: 0 });
  expect(new Set(nodes.map((node) => node.list()[0]?.usedKeys))).toEqual(new Set([size]));
});

test("a silent peer is asked in every round, until it answers", async () => {
  const { down, second } = await setUp(17, { maxKeys: 1_000 });
  down.add(1);
  await second();
  await second();
  down.clear();
  expect((await second()).usage).toBeGreaterThan(8 * 17);
  expect((await second()).usage).toBe(8 * 17);
});

test("nodes that do not yet know that a keyspace is full exceed its quota by at most 5%", async () => {
  const { nodes, keys } = await setUp(10, { maxKeys: 800 });
  keys[0] = 800;
  const command = encodeCommand({ body: put("k", "v"), atMs: 0, writeId: undefined });
  for (const [shard, node] of nodes.entries()) {
    const send = async () => Uint8Array.of((keys[shard]! += 1));
    const fill = async () => {
      for (let count = 0; count < 100; count += 1)
        await node.admitWrite(shard, command, { timeoutMs: 1_000 }, send);
    };
    await expect(fill()).rejects.toMatchObject({ code: "QUOTA_EXCEEDED" });
  }
  expect(keys.reduce((sum, count) => sum + count)).toBeLessThanOrEqual(840);
});

test("only nodes that need more than an equal share of a rate limit poll all peers, and they split the rest", async () => {
  const { nodes, second } = await setUp(12, { maxRate: 24 });
  const admit = (node: Quotas): boolean => {
    try {
      node.admitCall({ keyspace: "" });
      return true;
    } catch {
      return false;
    }
  };
  const offer = () =>
    nodes.map((node, at) => Array.from({ length: at < 2 ? 25 : 1 }).filter(() => admit(node)));
  for (let round = 0; round < 3; round += 1) {
    offer();
    expect((await second()).demand).toBe(2 * (11 - 8));
  }
  expect(offer().map(({ length }) => length)).toEqual([7, 7, ...nodes.slice(2).map(() => 1)]);
});
