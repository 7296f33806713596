/** No read returns a key after its expiry, whether or not the log has recorded that. */

import { expect, test } from "vitest";
import type { Freshness } from "../../src/shard/shard-replica.js";
import { newWorld, nodeOf, others, read } from "../support/shard-calls.js";
import { LIMITS, LINEARIZABLE } from "../support/shard-world.js";
import { get, part, range } from "../support/transaction-commands.js";

const ANY_AGE: Freshness = { type: "stale", maxStalenessMs: 0, atLeast: 0 };
const TWO_KEYS = { maxKeys: 2, maxBytes: 1_000, keysOnly: true };

test("a follower that is cut off stops serving keys when they expire", async () => {
  const world = newWorld();
  await world.found(3);
  const follower = others(world, await world.leader())[0]!;
  await world.put("c", "lasting");
  for (const key of ["a1", "a2", "a3", "e1", "e2", "e3"]) await world.put(key, "brief", 1_000);
  await world.run(200);
  world.isolate(nodeOf(world, follower));
  const stale = async () => (await world.settled(read(follower, "a1", ANY_AGE)))[0]?.entry;
  expect(await stale()).toBeDefined();
  await world.run(1_000);
  expect(await stale()).toBeUndefined();
  for (const reverse of [false, true]) {
    const scan = follower.scan({ ...range("", ""), reverse }, TWO_KEYS, ANY_AGE, LIMITS);
    expect(
      (await world.settled(scan)).entries.map(({ key }) => Buffer.from(key).toString()),
    ).toEqual(["c"]);
  }
});

test.each(["get", "scan", "inspect"])(
  "a linearizable %s just after a key expires waits for the replicated log",
  async (call) => {
    const world = newWorld();
    await world.found(3);
    const leader = await world.leader();
    // The leader pauses after it has removed the first key, so the second is due for a moment.
    await world.put("first", "brief", 100);
    await world.put("a", "brief", 105);
    const [before] = await world.settled(read(leader, "a", LINEARIZABLE));
    await world.run(before!.entry!.expiresAtMs! - before!.nowMs);
    const found = async () => {
      if (call === "get") return (await read(leader, "a", LINEARIZABLE))[0]?.entry;
      if (call === "scan")
        return (await leader.scan(range("", ""), TWO_KEYS, LINEARIZABLE, LIMITS)).entries[0];
      const [step] = (await leader.inspect(part([get("a")]), LIMITS)).ifTrue.results;
      return step?.type === "get" ? step.entry : step;
    };
    expect(await world.settled(found())).toBeUndefined();
  },
);
