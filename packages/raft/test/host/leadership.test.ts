/** Waiting for a leader, hearing of a new one, a sole voter, and failures that nobody observes. */

import { afterEach, expect, test, vi } from "vitest";
import type { CoreEvent, HostObserver } from "../../src/index.js";
import { HostWorld } from "./support/host-world.js";
import { bytes, JournalMachine } from "./support/journal-machine.js";

const ELECTION_MS = 1000;

let world = new HostWorld();

afterEach(async () => {
  await world.close();
  vi.restoreAllMocks();
});

function journal(): JournalMachine {
  return new JournalMachine();
}

async function sole(observer: HostObserver = {}, machine = journal()) {
  world = new HostWorld({ host: { observer } });
  await world.start(1);
  const init = { group: 1, stateMachine: machine, founders: { voters: [1] } };
  return world.host(1).openGroup(init);
}

test("waitForLeader resolves on every member, and the leader then accepts a change", async () => {
  world = new HostWorld();
  const groups = await world.startGroup(3, journal);
  const results = groups.map(async (group, at) => {
    const leader = await group.waitForLeader();
    const changes = [{ operation: "add-learner", node: 4 }] as const;
    if (leader === at + 1) await group.changeConfig({ transition: "auto", changes });
    return leader;
  });
  const leaders = await world.settled(Promise.all(results));
  const { id, config } = (await world.leader()).status();
  expect(leaders).toEqual([id, id, id]);
  expect(config.learners).toEqual([4]);
});

test.each([
  [{ founders: { voters: [1, 2, 3] } }, /after 500 ms: it reaches 1 of the voters 1, 2, 3.*node 2/],
  [{}, /has not been added to the group; call addMember\(1\)/],
])("a RAFT_NO_LEADER error explains why there is no leader: %j", async (init, why) => {
  world = new HostWorld();
  await world.start(1);
  const group = await world.open(1, journal(), init);
  const code = "RAFT_NO_LEADER";
  await expect(world.settled(group.waitForLeader({ timeoutMs: 500 }))).rejects.toMatchObject({
    code,
    message: expect.stringMatching(why),
  });
  const advice = { code, message: expect.stringContaining("Use waitForLeader()") };
  await expect(world.settled(group.propose(bytes("a")))).rejects.toMatchObject(advice);
  await expect(world.settled(group.readIndex())).rejects.toMatchObject(advice);
  expect(() => group.transferLeadership(2)).toThrow("Use waitForLeader()");
});

test("closing a group ends a waitForLeader call that has no timeout", async () => {
  world = new HostWorld();
  await world.start(1);
  const waiting = (await world.open(1, journal())).waitForLeader({ timeoutMs: Infinity });
  const ended = expect(waiting).rejects.toMatchObject({ code: "RAFT_HOST_CLOSED" });
  await world.close();
  await ended;
});

test("observers and listeners on all members are notified of leader changes", async () => {
  world = new HostWorld();
  const reported = new Map<number, CoreEvent>();
  for (const id of [1, 2, 3]) {
    const onGroupEvent = (_: number, event: CoreEvent) =>
      void (event.type === "became" && reported.set(id, event));
    await world.start(id, undefined, { observer: { onGroupEvent } });
  }
  const groups = await world.startGroup(3, journal);
  const heard = groups.map((group) => {
    const leaders: (number | undefined)[] = [];
    group.onLeaderChange((leader) => leaders.push(leader));
    return leaders;
  });
  const removed = vi.fn<() => void>();
  groups[0]!.onLeaderChange(removed)();
  const first = await world.leader();
  const { id } = first.status();
  const next = (id % 3) + 1;
  await world.run(10);
  for (const event of reported.values()) expect(event).toMatchObject({ leader: id });
  first.transferLeadership(next);
  await world.run(50);
  for (const event of reported.values()) expect(event).toMatchObject({ leader: next });
  await world.close();
  for (const leaders of heard) {
    expect(leaders.filter((leader) => leader !== undefined)).toEqual([id, next]);
    expect(leaders.slice(-2)).toEqual([next, undefined]);
  }
  expect(removed).not.toHaveBeenCalled();
});

test("a sole voter serves calls made right after opening, and resigns at once", async () => {
  const group = await sole();
  const startMs = world.clock.monotonicMs();
  const changes = [{ operation: "add-learner", node: 2 }] as const;
  const change = group.changeConfig({ transition: "auto", changes });
  await world.settled(Promise.all([group.propose(bytes("a")), group.readIndex(), change]));
  expect(await world.settled(world.host(1).resign())).toBe(false);
  expect(world.clock.monotonicMs() - startMs).toBeLessThan(ELECTION_MS / 2);
});

test("a group that has shrunk to one voter serves reads right after a restart", async () => {
  world = new HostWorld();
  await world.startGroup(2, journal);
  const leader = await world.leader();
  const { id } = leader.status();
  await world.settled(leader.removeMember(3 - id));
  await world.settled(leader.propose(bytes("a")));
  await world.kill(3 - id);
  const { host } = await world.start(id, await world.kill(id));
  const machine = journal();
  const startMs = world.clock.monotonicMs();
  const opened = host.openGroup({ group: 1, stateMachine: machine, founders: undefined });
  await world.settled(opened.then((group) => group.readIndex()));
  expect(machine.lines).toEqual(["a"]);
  expect(world.clock.monotonicMs() - startMs).toBeLessThan(ELECTION_MS / 2);
});

test.each([false, true])("a failed group is reported once (observer: %s)", async (isObserved) => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  const onGroupFailed = vi.fn<() => void>();
  const machine = journal();
  machine.apply = () => Promise.reject(new Error("out of seats"));
  const group = await sole(isObserved ? { onGroupFailed } : {}, machine);
  await expect(world.settled(group.propose(bytes("a")))).rejects.toThrow("out of seats");
  expect(group.failure).toMatchObject({ code: "RAFT_HOST_GROUP_FAILED" });
  await expect(group.waitForLeader()).rejects.toBe(group.failure);
  expect(onGroupFailed).toHaveBeenCalledTimes(isObserved ? 1 : 0);
  expect(warn.mock.calls.map(([message]) => message)).toEqual(
    isObserved ? [] : [expect.stringMatching(/group 1 has stopped.*out of seats.*onGroupFailed/)],
  );
});

test("an observer that throws causes a warning, and the group continues", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  const group = await sole({
    onGroupEvent: () => {
      throw new Error("typo");
    },
  });
  await world.settled(group.propose(bytes("a")));
  expect(warn.mock.calls.map(([warning]) => String(warning))).toEqual([
    expect.stringMatching(/observer.onGroupEvent failed.*typo/),
  ]);
});
