import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { sleep } from "../../model/waiting.js";
import { MetaGroup, type MetaGroupDeps } from "./meta-group.js";

/** Refreshes the map at a member whose read takes four seconds. @returns the outcome and its time */
async function refresh(role: string, isFit: boolean, { hasLeader = true, blockedMs = 0 } = {}) {
  const clock = new ManualClock();
  const group = { role, leader: hasLeader ? 2 : undefined, readIndex: () => sleep(clock, 4_000) };
  const deps = { map: {}, clock, group, host: { isFit, blockedMs } };
  const startedMs = clock.monotonicMs();
  const outcome = new MetaGroup(deps as unknown as MetaGroupDeps)
    .refresh({ timeoutMs: 5_000 })
    .then(
      () => "ok",
      ({ code, outcome }) => `${code}, ${outcome}`,
    )
    .then((end) => [end, clock.monotonicMs() - startedMs]);
  await clock.advanceAsync(5_000);
  return outcome;
}

test("a follower with a bad disk gives up a refresh of the map in time for another node", async () => {
  expect(await refresh("follower", false)).toEqual(["NO_LEADER, not-applied", 1_000]);
});

test("without a leader, only a follower that cannot write gives up", async () => {
  expect(await refresh("follower", false, { hasLeader: false })).toEqual(["ok", 4_000]);
  const blocked = await refresh("follower", false, { hasLeader: false, blockedMs: 5_000 });
  expect(blocked).toEqual(["NO_LEADER, not-applied", 1_000]);
});

test("the leader and a follower with a good disk keep waiting", async () => {
  expect(await refresh("leader", false)).toEqual(["ok", 4_000]);
  expect(await refresh("follower", true)).toEqual(["ok", 4_000]);
});
