import { afterEach, expect, test } from "vitest";
import { toNodeId } from "../../src/core/ids.js";
import { HostWorld } from "./support/host-world.js";
import { bytes, JournalMachine } from "./support/journal-machine.js";

/** Much longer than the network takes, and shorter than the time between two heartbeats. */
const DELAY_MS = 60;
const PROMPT_MS = 10;

let world = new HostWorld();

afterEach(async () => {
  await world.close();
});

/** A group of three, just after a heartbeat. */
async function start(commitNoticeDelayMs = DELAY_MS) {
  world = new HostWorld();
  const machines = [1, 2, 3].map(() => new JournalMachine());
  const options = { commitNoticeDelayMs };
  const groups = await world.startGroup(3, (id) => machines[id - 1]!, { options });
  const leader = await world.leader();
  await world.run(300);
  const sent = { frames: 0 };
  world.network.onFrame = () => {
    sent.frames += 1;
  };
  await world.until(() => sent.frames > 0);
  await world.run(PROMPT_MS);
  sent.frames = 0;
  const at = groups.findIndex((group) => group !== leader);
  const put = (line: string) => world.settled(leader.propose(bytes(line)));
  return { leader, follower: groups[at]!, machine: machines[at]!, sent, put };
}

test("a write takes one frame to each follower and one back", async () => {
  const { put, sent, machine } = await start();
  for (const line of ["a", "b", "c"]) await put(line);
  await world.run(PROMPT_MS);
  expect(sent.frames).toBe(3 * 4);
  expect(machine.lines).toEqual(["a", "b"]);
  await world.until(() => machine.lines.length === 3, DELAY_MS);
});

test("a linearizable read at a follower does not wait for the commit notification delay", async () => {
  const { put, follower, machine } = await start();
  await put("a");
  const beganMs = world.clock.monotonicMs();
  await world.settled(follower.readIndex());
  expect(machine.lines).toEqual(["a"]);
  expect(world.clock.monotonicMs() - beganMs).toBeLessThan(PROMPT_MS);
});

test("a follower is notified of commits immediately while it has declared that it expects them", async () => {
  const { put, follower, machine } = await start();
  await put("held");
  follower.expectCommits(3_000);
  await world.until(() => machine.lines.length === 1, PROMPT_MS);
  await world.run(2_500);
  await put("expected");
  await world.until(() => machine.lines.length === 2, PROMPT_MS);
  await world.run(2_000);
  await put("held again");
  await world.run(PROMPT_MS);
  expect(machine.lines).toHaveLength(2);
});

test("expecting commits does not keep a group from quiescing, and still applies when it wakes", async () => {
  const { put, follower, machine } = await start();
  follower.expectCommits(60_000);
  await world.until(() => [1, 2, 3].every((id) => world.host(id).status().sleepingGroups === 1));
  await world.run(2_000);
  await put("a");
  await world.until(() => machine.lines.length === 1, PROMPT_MS);
});

test("followers are notified immediately when a membership change commits", async () => {
  const { leader, follower } = await start();
  const changes = [{ operation: "add-learner", node: toNodeId(4) }] as const;
  const { index } = await world.settled(leader.changeConfig({ changes, transition: "auto" }));
  await world.until(() => follower.commitIndex >= index, PROMPT_MS);
});

test("a leader sends its delayed commit notifications when it closes its group", async () => {
  const { put, leader, machine } = await start();
  await put("a");
  await world.settled(world.host(leader.status().id).closeGroup(leader.id));
  await world.until(() => machine.lines.length === 1, PROMPT_MS);
});

test.each([-1, 0.5, Number.NaN])(
  "a commit notification delay of %d is refused",
  async (delayMs) => {
    await expect(start(delayMs)).rejects.toThrow(/commitNoticeDelayMs/);
  },
);
