/** Quotas beside writes that are in a log, but whose caller has given up or whose leader has gone. */
import { expect, onTestFinished, test } from "vitest";
import { Quotas } from "../../src/cluster/limits/quotas.js";
import { encodeCommand } from "../../src/shard/commands/command-codec.js";
import type { OpenShardReplica } from "../../src/shard/running-replica.js";
import { ShardWorld } from "../support/shard-world.js";
import { put } from "../support/transaction-commands.js";

/** Three replicas of a shard whose keyspace may have one key. */
async function setUp() {
  const all: Quotas[] = [];
  const current = {
    nodes: [],
    shards: [{ shard: 0, start: "0000000000000000", replicas: [1, 2, 3] }],
    keyspaces: [{ name: "default", number: 1, quota: { maxKeys: 1, maxBytes: 0, maxRate: 0 } }],
  };
  const quotas = (self: number): Quotas => {
    const replica = () => world.nodes.get(self)?.replica;
    const one = new Quotas({
      self,
      clock: world.clock,
      map: { current, onChange: () => undefined },
      calls: { serve: () => undefined },
      replicas: { replica, replicas: () => [replica() ?? []].flat() },
      quorumUsage: { track: () => undefined },
    } as never);
    all.push(one);
    return one;
  };
  const world: ShardWorld = new ShardWorld({ quotas });
  await world.found(3);
  onTestFinished(() => world.close());
  for (const one of all) one.start();
  await world.run(10);
  const leader = await world.leader();
  const write = (at: OpenShardReplica, key: string, timeoutMs = 5_000) => {
    const command = encodeCommand({ body: put(key, "v"), atMs: 0, writeId: undefined });
    return at.propose(command, { timeoutMs }).then(
      () => "ok",
      ({ code, outcome }: { code: string; outcome: string }) => `${code} ${outcome}`,
    );
  };
  return { world, leader, id: leader.leader ?? 0, write };
}

test("a write that has timed out keeps its quota reservation until it is applied", async () => {
  const { world, leader, id, write } = await setUp();
  world.isolate(id);
  expect(await world.settled(write(leader, "a", 10))).toBe("TIMED_OUT unknown");
  const second = write(leader, "b");
  await world.run(1);
  world.heal();
  expect(await world.settled(second)).toBe("QUOTA_EXCEEDED not-applied");
  expect(await world.get(leader, "a")).toBe("v");
});

test("a reservation is released once another leader has replaced the write", async () => {
  const { world, leader, id, write } = await setUp();
  world.isolate(id);
  expect(await world.settled(write(leader, "a", 10))).toBe("TIMED_OUT unknown");
  await world.until(() => !leader.isLeader);
  const next = await world.leader();
  world.heal();
  await world.until(() => leader.leader === next.leader);
  await world.run(20);
  next.group.transferLeadership(id);
  await world.until(() => leader.isLeader);
  expect(await world.settled(write(leader, "b"))).toBe("ok");
});

test("a new leader counts its predecessor's pending writes against the quota", async () => {
  const { world, leader, id, write } = await setUp();
  const others = [...world.nodes.values()].filter((node) => node.id !== id);
  // The entry reaches the followers, but their acknowledgements are lost.
  for (const { transport } of others) transport.cut(leader.group.status().id);
  void write(leader, "a");
  await world.run(5);
  world.isolate(id);
  await world.until(() => others.some(({ replica }) => replica.isLeader));
  const next = others.find(({ replica }) => replica.isLeader)!.replica;
  expect(await world.settled(write(next, "b"))).toBe("QUOTA_EXCEEDED not-applied");
  expect(await world.get(next, "a")).toBe("v");
});
