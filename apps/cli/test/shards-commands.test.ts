import type { ClusterStatus } from "@titan/client";
import { expect, test, vi } from "vitest";
import { balancerOf, THREE } from "./cluster-of-three.js";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

const GROWING: ClusterStatus = { ...THREE, growth: { target: 7, reason: "size" }, autoSplit: true };
const CHILD = { ...THREE.shards[0]!, shard: 6, origin: { parent: 0, reason: "size" } };
const GROWN: ClusterStatus = { ...THREE, shards: [...THREE.shards, CHILD] };

const OBSTRUCTED: ClusterStatus = {
  ...GROWING,
  balancer: balancerOf({
    plan: { kind: "cannot-split", reason: "no room", meaning: "waiting: cannot split: no room" },
  }),
};
const STALLED: ClusterStatus = {
  ...GROWING,
  balancer: balancerOf({
    stalls: [{ kind: "split", shard: 2, meaning: "shard 2 is being split: no clone" }],
  }),
};

/** The cluster takes the next state each time that the command sleeps. */
function start(...states: ClusterStatus[]) {
  const client = testClient();
  client.cluster = states.shift() ?? THREE;
  const grow = vi.spyOn(client.alter, "growShards").mockResolvedValue();
  let nowMs = 0;
  const schedule = (delayMs: number, callback: () => void) => {
    nowMs += delayMs;
    client.cluster = states.shift() ?? client.cluster;
    queueMicrotask(callback);
    return () => undefined;
  };
  const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs, schedule };
  const run = (line: string) =>
    titan(line.split(" "), { client, ...(line.includes("grow") && { ports: { clock } }) });
  return { client, grow, run };
}

test.each([
  ["shards grow", "needs the number"],
  ["shards grow 0", "the number of shards"],
  ["shards grow 1025", "the number of shards"],
  ["shards grow 8 --wait 1s --detach", "cannot be used with"],
  ["shards shrink 2", "grow, auto or stop"],
  ["shards auto maybe", "on or off"],
  ["shards stop 3", "takes no value"],
  ["shards --wait 1s", "only to shards grow"],
])("the invalid shards command %s is refused", async (line, message) => {
  const { grow, run } = start();
  expect(await run(line)).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
  expect(grow).not.toHaveBeenCalled();
});

test("shards grow shows what it waits for, and ends when the cluster has the requested shards", async () => {
  const { grow, run } = start(GROWING, OBSTRUCTED, GROWN);
  const { code, stdout, stderr } = await run("shards grow 7");
  expect(grow).toHaveBeenCalledWith(7, expect.anything());
  expect([code, stdout]).toEqual([0, "The cluster has 7 shards\n"]);
  expect(stderr).toContain("6 of 7 shards; waiting: cannot split: no room");
});

test("grow exits with 7 when the time runs out or the growth is stopped", async () => {
  const late = await start(GROWING).run("shards grow 7 --wait 2s --json");
  expect([late.code, JSON.parse(late.stdout)]).toEqual([7, { shards: 6, target: 7, done: false }]);
  const stopped = await start(GROWING, THREE).run("shards grow 7");
  expect(stopped).toMatchObject({ code: 7, stderr: expect.stringContaining("was stopped") });
  expect((await start(GROWING).run("shards grow 7 --detach")).code).toBe(0);
});

test("shards auto and shards stop are sent to the cluster", async () => {
  const { client, run } = start();
  const auto = vi.spyOn(client.alter, "autoSplit").mockResolvedValue();
  const stop = vi.spyOn(client.alter, "stopSplits").mockResolvedValue();
  for (const action of ["auto", "auto off", "stop"]) await run(`shards ${action}`);
  expect(auto.mock.calls.map(([isOn]) => isOn)).toEqual([true, false]);
  expect(stop).toHaveBeenCalledOnce();
});

test("shards, status and doctor report why shards are splitting and what blocks them", async () => {
  expect((await start(GROWN).run("shards")).stdout).toMatch(/^6 .*from 0 \(data size\)$/m);
  expect((await start(GROWING).run("status")).stdout).toContain(
    "split automatically; growing to 7 (data size)",
  );
  const blocked = await start(OBSTRUCTED).run("doctor");
  expect(blocked.stdout).toMatch(/cannot\s+go\s+on:\s+no\s+room/);
  const stuck = await start(STALLED).run("doctor");
  expect([stuck.code, stuck.stdout]).toEqual([7, expect.stringContaining("A split is stuck")]);
  expect(stuck.stdout).not.toContain("replica move");
});
