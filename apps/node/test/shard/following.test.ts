/** A watch waits only at a replica that follows its shard. */

import { afterEach, expect, test } from "vitest";
import { ShardWorld } from "../support/shard-world.js";

const POLL = { timeoutMs: 60_000 };

let world = new ShardWorld();

afterEach(async () => {
  await world.close();
});

async function found() {
  world = new ShardWorld({ shard: { bufferMs: 10 } });
  await world.found(3);
  await world.put("a", "1");
  await world.run(100);
  const follower = [...world.nodes.values()].find(({ replica }) => !replica.isLeader)!;
  return { ...follower, revision: follower.replica.appliedIndex };
}

test("a follower that is cut off ends the wait, and still serves the changes that it has", async () => {
  const { id, replica, revision } = await found();
  const waiting = replica.changes(revision, 30_000, POLL);
  world.isolate(id);
  const fromMs = world.clock.monotonicMs();
  await expect(world.settled(waiting)).rejects.toMatchObject({ code: "NO_LEADER" });
  expect(world.clock.monotonicMs() - fromMs).toBeLessThan(3_000);
  expect(await replica.changes(revision - 1, 30_000, POLL)).toMatchObject({ changes: [{}] });
  world.heal();
  await world.until(() => replica.isFollowing);
});

test("a wait lasts through an ordinary election", async () => {
  const { replica, revision } = await found();
  const waiting = replica.changes(revision, 30_000, POLL);
  await world.kill(replica.leader!);
  await world.put("b", "2");
  expect(await world.settled(waiting)).toMatchObject({ changes: [{ kind: "put" }] });
});

test("a full disk that blocks only the store blocks the host, until there is room", async () => {
  const { host, replica, fileSystem } = await found();
  fileSystem.faults.add({
    kind: "write",
    fault: { type: "error", code: "ENOSPC" },
    times: Infinity,
  });
  await world.put("b", "2");
  await world.until(() => host.blockedMs > 0, 6_000);
  await world.until(() => !replica.isFollowing, 100);
  const waiting = replica.changes(replica.appliedIndex, 30_000, POLL);
  await expect(waiting).rejects.toMatchObject({ code: "NOT_LEADER" });
  fileSystem.faults.clear();
  await world.until(() => replica.isFollowing && host.blockedMs === 0, 1_000);
});
