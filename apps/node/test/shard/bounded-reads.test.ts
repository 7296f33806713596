import { expect, test } from "vitest";
import { failure, newWorld, nodeOf, others, read } from "../support/shard-calls.js";

/** This bound is shorter than the election timeout, after which an index read is repeated. */
const YOUNG = { type: "stale", maxStalenessMs: 50, atLeast: 0 } as const;

/** The follower still trusts its leader. */
async function cutOffFollower() {
  const world = newWorld();
  await world.found(3);
  await world.put("a", "1");
  const follower = others(world, await world.leader())[0]!;
  world.isolate(nodeOf(world, follower));
  return { world, follower };
}

test("a replica whose leader does not respond reports that it has none", async () => {
  const { world, follower } = await cutOffFollower();
  expect(await failure(world, read(follower, "a", YOUNG, 30))).toMatchObject({
    code: "TOO_STALE",
    metadata: { leaderless: "true" },
    cause: { code: "TIMED_OUT" },
  });
});

test("a replica confirms its age again if the first confirmation outlasted the bound", async () => {
  const { world, follower } = await cutOffFollower();
  const reading = read(follower, "a", YOUNG);
  await world.run(30);
  world.heal();
  const [found] = await world.settled(reading);
  expect(Buffer.from(found?.entry?.value ?? []).toString()).toBe("1");
});
