/** Checkpoints keep starts short, and cost neither peers nor watches anything that they need. */
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { groupOfShard } from "../../src/model/map/cluster-map.js";
import { newWorld, nodeOf, others, putCommand } from "../support/shard-calls.js";
import { LIMITS, type NodeRemains, type ShardWorld } from "../support/shard-world.js";

const compaction = { checkpointEntries: 8, keepEntries: 4, everyEntries: 1000 };
const logOf = ({ log }: NodeRemains) => log.storage(groupOfShard(0));

async function fill(world: ShardWorld, count: number): Promise<void> {
  const leader = await world.leader();
  const puts = Array.from({ length: count }, (_, at) => putCommand(`k${at}`, "v"));
  await world.settled(Promise.all(puts.map((put) => leader.propose(put, LIMITS))));
  await world.run(30);
}

async function stopCleanly(world: ShardWorld, id: number): Promise<NodeRemains> {
  await world.settled(world.node(id).replica.close());
  return world.stop(id);
}

test("a clean stop compacts the log and leaves nothing to replay, and watches can resume", async () => {
  const world = newWorld({ compaction });
  await world.found(1);
  await fill(world, 5);
  expect(logOf(world.node(1)).firstIndex()).toBe(2);
  const remains = await stopCleanly(world, 1);
  const log = logOf(remains);
  expect(log.snapshot()?.meta.index).toBe(log.lastIndex());
  expect(log.lastIndex() - log.firstIndex() + 1).toBe(compaction.keepEntries);
  const fileSystem = remains.fileSystem.crash();
  const again = await world.start(1, undefined, { ...remains, fileSystem });
  await world.put("later", "v");
  expect(await world.settled(again.changes(0, 0, LIMITS))).toHaveProperty("changes.length", 6);
});

test("large commands trigger checkpoints earlier, which keeps the log small", async () => {
  const world = newWorld({
    compaction: { checkpointEntries: 1000, keepEntries: 1000, checkpointBytes: 4_000 },
  });
  await world.found(1);
  for (let at = 0; at < 40; at += 1) await world.put(`k${at}`, "v".repeat(1_000));
  await world.run(30);
  const log = logOf(world.node(1));
  const checkpoint = log.snapshot()?.meta.index ?? 0;
  expect(log.lastIndex() - checkpoint).toBeLessThanOrEqual(4);
  expect(checkpoint - log.firstIndex() + 1).toBe(4);
});

test("after a crash, the log is not compacted until the watch history has been rebuilt", async () => {
  const world = newWorld({ compaction: { ...compaction, keepEntries: 300 } });
  await world.found(1);
  await fill(world, 290);
  const again = await world.start(1, undefined, await world.kill(1));
  await fill(world, 290);
  expect(await world.settled(again.changes(0, 0, LIMITS))).toHaveProperty("changes.length", 580);
  await fill(world, 10);
  expect(logOf(world.node(1)).firstIndex()).toBeGreaterThan(290);
});

test("checkpoints and clean stops keep the entries that an absent member needs", async () => {
  const world = newWorld({ compaction });
  await world.found(3);
  const absent = nodeOf(world, others(world, await world.leader())[0]!);
  const remains = await world.kill(absent);
  await fill(world, 30);
  await fill(world, 2);
  for (const id of [1, 2, 3].filter((one) => one !== absent)) {
    await world.start(id, undefined, await stopCleanly(world, id));
    expect(logOf(world.node(id)).snapshot()?.meta.index).toBeGreaterThan(32);
    expect(logOf(world.node(id)).firstIndex()).toBe(2);
  }
  expect(await world.get(await world.start(absent, undefined, remains), "k29")).toBe("v");
  // A snapshot would have come as another store.
  expect(await remains.fileSystem.list("/data/shards/0")).toContain("store-1");
  await fill(world, 10);
  for (const node of world.nodes.values()) expect(logOf(node).firstIndex()).toBeGreaterThan(30);
});

test("a leader keeps entries for a member that lags, up to the usual bound", async () => {
  const world = newWorld({ compaction: { ...compaction, everyEntries: 40 } });
  await world.found(3);
  const leader = await world.leader();
  const log = logOf(world.node(nodeOf(world, leader)));
  // Its node can still be reached.
  await world.settled(others(world, leader)[0]!.close());
  await fill(world, 20);
  expect(log.firstIndex()).toBe(2);
  await fill(world, 30);
  expect(log.firstIndex()).toBeGreaterThan(30);
});

test("a store that is lost after a checkpoint is rebuilt if the log has all commands", async () => {
  const world = newWorld();
  await world.found(1);
  await fill(world, 5);
  const { log } = await stopCleanly(world, 1);
  const again = await world.start(1, undefined, { log, fileSystem: new MemoryFileSystem() });
  expect(again.status().keys).toBe(5);
});

test("no checkpoint is written at shutdown if the store cannot be synced", async () => {
  const world = newWorld({ compaction });
  await world.found(1);
  await fill(world, 5);
  world.node(1).fileSystem.faults.add({ kind: "sync", fault: { type: "error", code: "EIO" } });
  const { log, fileSystem } = await stopCleanly(world, 1);
  expect(logOf({ log, fileSystem }).snapshot()?.meta.index).toBe(1);
  const again = await world.start(1, undefined, { log, fileSystem: fileSystem.crash() });
  expect(await world.get(again, "k4")).toBe("v");
});
