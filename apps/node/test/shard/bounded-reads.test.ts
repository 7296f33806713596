import { expect, test } from "vitest";
import { failure, newWorld, nodeOf, others, read } from "../support/shard-calls.js";

test("a bounded-staleness read does not reuse a read index request that was sent to the previous leader", async () => {
  const world = newWorld();
  await world.found(3);
  await world.put("a", "1");
  const leader = await world.leader();
  const [next, follower] = others(world, leader);
  const bounded = { type: "stale", maxStalenessMs: 60_000, atLeast: 0 } as const;
  world.isolate(nodeOf(world, follower!));
  const lost = read(follower!, "a", bounded, 90);
  lost.catch(() => {});
  await world.run(10);
  world.heal();
  leader.group.transferLeadership(nodeOf(world, next!));
  await world.until(() => follower!.leader === nodeOf(world, next!));
  const [found] = await world.settled(read(follower!, "a", bounded));
  expect(Buffer.from(found?.entry?.value ?? []).toString()).toBe("1");
  expect((await failure(world, lost)).code).toBe("TOO_STALE");
});
