/** Times to live follow the time that has passed, whatever wall clocks show. */

import { expect, test } from "vitest";
import { ClusterClock } from "../../src/model/time/cluster-clock.js";
import { encodeCommand } from "../../src/shard/commands/command-codec.js";
import type { OpenShardReplica } from "../../src/shard/running-replica.js";
import { newWorld, nodeOf, read } from "../support/shard-calls.js";
import { LIMITS, LINEARIZABLE, type ShardWorld } from "../support/shard-world.js";

const YEAR = 365 * 86_400_000;

async function ttlLeftMs(world: ShardWorld, replica: OpenShardReplica, key: string) {
  const [found] = await world.settled(read(replica, key, LINEARIZABLE));
  return (found?.entry?.expiresAtMs ?? 0) - (found?.nowMs ?? 0);
}

test.each([YEAR, -YEAR])("a wall clock that jumps by %i ms moves no deadline", async (jumpMs) => {
  const world = newWorld();
  const [replica] = (await world.found(3)) as [OpenShardReplica];
  await world.put("long", "1", 60_000);
  world.clock.jumpWall(jumpMs);
  await world.put("short", "1", 1_000);
  await world.run(500);
  expect(await world.get(replica, "short")).toBe("1");
  await world.run(600);
  expect(await world.get(replica, "short")).toBeUndefined();
  expect(await world.get(replica, "long")).toBe("1");
  const leftMs = await ttlLeftMs(world, replica, "long");
  expect(leftMs).toBeGreaterThan(58_000);
  expect(leftMs).toBeLessThan(60_000);
});

test("a shard whose clock a leader has advanced continues from that time", async () => {
  const world = newWorld();
  await world.found(3);
  const leader = await world.leader();
  // As a leader of a release does that stamps the wall clock's time.
  const body = { type: "delete", keyspace: 1, key: Buffer.from("none") } as const;
  const atMs = world.clock.wallMs() + YEAR;
  await world.settled(leader.group.propose(encodeCommand({ body, atMs, writeId: undefined })));
  await world.put("a", "1", 1_000);
  await world.run(1_100);
  expect(await world.get(leader, "a")).toBeUndefined();

  // The next leader, too, and after all have been opened again.
  await world.put("b", "1", 1_000);
  await world.kill(nodeOf(world, leader));
  const next = await world.leader();
  expect(await world.get(next, "b")).toBe("1");
  await world.run(1_100);
  expect(await world.get(next, "b")).toBeUndefined();
  for (const id of [...world.nodes.keys()]) await world.start(id, undefined, await world.stop(id));
  await world.put("c", "1", 1_000);
  const last = await world.leader();
  expect(await world.get(last, "c")).toBe("1");
  await world.run(1_100);
  expect(await world.get(last, "c")).toBeUndefined();
});

test("restarts do not reset a key's TTL in a shard whose clock is ahead", async () => {
  const world = newWorld();
  let [replica] = (await world.found(1)) as [OpenShardReplica];
  const body = { type: "delete", keyspace: 1, key: Buffer.from("none") } as const;
  const atMs = world.clock.wallMs() + YEAR;
  await world.settled(replica.group.propose(encodeCommand({ body, atMs, writeId: undefined })));
  await world.put("a", "1", 150_000);
  for (let starts = 0; starts < 3; starts += 1) {
    for (let seconds = 0; seconds < 70; seconds += 1) {
      world.clock.advance(1_000);
      await world.run(2);
    }
    replica = await world.start(1, undefined, await world.stop(1));
    await world.leader();
  }
  expect(await world.get(replica, "a")).toBeUndefined();
});

test("a key that expired while there was no leader is not served after the election", async () => {
  const world = newWorld();
  await world.found(3);
  await world.put("a", "1", 500);
  const remains = new Map<number, Awaited<ReturnType<ShardWorld["kill"]>>>();
  for (const id of [...world.nodes.keys()]) remains.set(id, await world.kill(id));
  await world.run(1_000);
  for (const [id, left] of remains) await world.start(id, undefined, left);
  const leader = await world.leader();
  const found = await world.settled(leader.read(1, [Buffer.from("a")], LINEARIZABLE, LIMITS));
  expect(found[0]?.entry).toBeUndefined();
});

test("a write waits until nodes agree on the time, so that its key cannot expire early", async () => {
  let time: ClusterClock | undefined;
  const world = newWorld({
    time: (clock) => {
      const keep = (): void => undefined;
      time = new ClusterClock({ clock, machine: undefined, kept: undefined, keep });
      return time;
    },
  });
  const [replica] = (await world.found(1)) as [OpenShardReplica];
  const writing = world.put("a", "1", 1_000);
  await world.run(100);
  expect(replica.status().keys).toBe(0);
  time?.agree(new Set());
  await world.settled(writing);
  expect(await world.get(replica, "a")).toBe("1");
});

test("a leader with an unconfirmed time neither expires keys nor starts TTLs", async () => {
  const known = { isGuess: false, aheadMs: 0, isAgreed: true, agreed: Promise.resolve() };
  const world = newWorld({
    time: (clock) =>
      Object.assign(known, {
        nowMs: () => clock.wallMs() + known.aheadMs,
        steadyMs: () => clock.monotonicMs(),
      }),
  });
  await world.found(1);
  await world.put("old", "1", 60_000);
  const left = await world.stop(1);
  Object.assign(known, { isGuess: true, aheadMs: YEAR });
  const replica = await world.start(1, undefined, left);
  await world.put("lasting", "1");
  const bytes = { key: Buffer.from("new"), value: Buffer.from("1") };
  const body = { type: "put", keyspace: 1, ...bytes, ttlMs: 10_000 } as const;
  const writing = replica.propose(encodeCommand({ body, atMs: 0, writeId: undefined }), LIMITS);
  await world.run(100);
  Object.assign(known, { isGuess: false, aheadMs: 30_000 });
  await world.settled(writing);
  await world.put("lasting", "2");
  expect(await world.get(replica, "old")).toBe("1");
  expect(await ttlLeftMs(world, replica, "new")).toBeGreaterThan(9_000);
});
