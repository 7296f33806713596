/** `addMember` and `removeMember` never leave a group without a working majority. */

import { afterEach, expect, test } from "vitest";
import type { RaftGroup } from "../../src/index.js";
import { HostWorld } from "./support/host-world.js";
import { bytes, JournalMachine } from "./support/journal-machine.js";

let world = new HostWorld();

afterEach(async () => {
  await world.close();
});

async function groupOf(count: number): Promise<RaftGroup> {
  world = new HostWorld({ host: { tickMs: 10 } });
  const options = { compaction: { everyEntries: 2, keepEntries: 0 } };
  await world.startGroup(count, () => new JournalMachine(), { options });
  const leader = await world.leader();
  for (const line of "abc") await world.settled(leader.propose(bytes(line)));
  return leader;
}

async function join(id: number): Promise<JournalMachine> {
  const machine = new JournalMachine();
  await world.start(id);
  await world.open(id, machine);
  return machine;
}

test("members that start late can be added concurrently, and adding them again has no effect", async () => {
  const leader = await groupOf(1);
  const added = Promise.all([2, 3].map((id) => leader.addMember(id)));
  await world.run(200);
  expect(leader.status().config).toMatchObject({ voters: [1], learners: [2, 3] });
  const machines = [await join(2), await join(3)];
  await world.settled(added);
  await world.run(50);
  for (const { lines } of machines) expect(lines).toEqual(["a", "b", "c"]);
  const { config } = leader.status();
  expect(config).toMatchObject({ voters: [1, 2, 3], learners: [] });
  expect(await world.settled(leader.addMember(2))).toEqual({ index: config.changedAt, config });
});

test("a member that never appears is removed again, and commits continue meanwhile", async () => {
  const leader = await groupOf(1);
  const failed = expect(leader.addMember(2, { timeoutMs: 300 })).rejects.toMatchObject({
    code: "RAFT_HOST_TIMEOUT",
    message: expect.stringMatching(/node 2 is not connected. The members are unchanged/),
  });
  await world.run(100);
  await world.settled(leader.propose(bytes("d")));
  await world.settled(failed);
  expect(leader.status().config).toMatchObject({ voters: [1], learners: [] });
});

test("a learner that had caught up and then died is not promoted", async () => {
  const leader = await groupOf(1);
  await join(2);
  const { config } = await world.settled(leader.addMember(2, { role: "learner" }));
  expect(config).toMatchObject({ voters: [1], learners: [2] });
  await world.kill(2);
  const promoted = world.settled(leader.addMember(2, { timeoutMs: 200 }));
  await expect(promoted).rejects.toThrow("It remains a learner");
  await world.settled(leader.propose(bytes("d")));
});

test("a follower redirects a membership change to the leader, and a leader can remove itself", async () => {
  const leader = await groupOf(3);
  const { id } = leader.status();
  const follower = world.host((id % 3) + 1).group(1)!;
  await expect(follower.addMember(4)).rejects.toMatchObject({
    code: "RAFT_NOT_LEADER",
    leader: id,
  });
  const { config } = await world.settled(leader.removeMember(id));
  expect(config.voters).toEqual([1, 2, 3].filter((voter) => voter !== id));
});

test("a voter that the majority needs is not removed", async () => {
  const leader = await groupOf(3);
  const { id } = leader.status();
  const [dead = 0, live = 0] = [1, 2, 3].filter((voter) => voter !== id);
  await world.kill(dead);
  world.network.tellDown(id, dead);
  const removed = world.settled(leader.removeMember(live, { timeoutMs: 100 }));
  await expect(removed).rejects.toThrow(`node ${dead} is not connected`);
  await world.settled(leader.removeMember(dead));
  await world.settled(leader.removeMember(live));
  await expect(world.settled(leader.removeMember(id))).rejects.toMatchObject({
    reason: "all-voters-removed",
  });
});

test("adding a member continues under the next leader, and a removed member can be added again", async () => {
  const first = await groupOf(3);
  const { id } = first.status();
  const next = (id % 3) + 1;
  const lost = expect(first.addMember(4)).rejects.toMatchObject({ code: "RAFT_NOT_LEADER" });
  await world.run(50);
  first.transferLeadership(next);
  await world.settled(lost);
  const leader = await world.leader();
  await join(4);
  await world.settled(leader.addMember(4));
  await world.settled(leader.removeMember(4));
  await world.settled(world.host(4).removeGroup(1));
  const machine = new JournalMachine();
  const returned = await world.open(4, machine);
  const { config } = await world.settled(leader.addMember(4));
  expect(config.voters).toEqual([1, 2, 3, 4]);
  expect(await world.settled(returned.waitForLeader())).toBe(next);
  await world.settled(returned.readIndex());
  expect(machine.lines).toEqual(["a", "b", "c"]);
});
