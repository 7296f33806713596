import { ManualClock } from "@titan/bitcask/testing";
import type { RaftGroup } from "@titan/raft";
import { expect, test, vi } from "vitest";
import { campaignEarly } from "./first-leader.js";

test("the preferred first leader starts an election once a majority is reachable, and stops as a candidate", () => {
  const clock = new ManualClock();
  const campaign = vi.fn<() => void>();
  const group = {
    state: "running" as const,
    role: "follower" as RaftGroup["role"],
    leader: undefined,
    campaign,
  };
  let isUp = false;
  const calls = { isReachable: () => isUp };
  for (const self of [1, 2]) campaignEarly(group, () => [1, 2, 3], { self, calls, clock });
  clock.advance(10_000);
  expect(campaign).not.toHaveBeenCalled();
  isUp = true;
  clock.advance(50);
  group.role = "candidate";
  clock.advance(500);
  expect(campaign).toHaveBeenCalledTimes(1);
});
