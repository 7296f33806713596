/** Groups that were bootstrapped separately. `test/sim/foundings.long.test.ts` adds faults. */

import { afterEach, expect, test, vi } from "vitest";
import type { GroupInit } from "../../src/host/group/open-group.js";
import type { RaftGroup } from "../../src/host/raft-group.js";
import { HostWorld, type Machine } from "./support/host-world.js";
import { bytes, JournalMachine } from "./support/journal-machine.js";

const OTHER_HISTORY = { code: "RAFT_HOST_OTHER_HISTORY", outcome: "not-applied" };
const COMPACTING = { compaction: { everyEntries: 2, keepEntries: 0 } };

interface Member {
  readonly id: number;
  readonly group: RaftGroup;
  readonly journal: JournalMachine;
  readonly failures: unknown[];
  readonly refused: Set<number>;
}

let world = newWorld();

function newWorld(): HostWorld {
  return new HostWorld({ host: { tickMs: 4 }, wal: { segmentBytes: 64 * 1024 } });
}

afterEach(async () => {
  await world.close();
  world = newWorld();
});

async function start(
  id: number,
  voters: readonly number[] | undefined,
  more: { readonly disk?: Machine["fileSystem"]; readonly options?: GroupInit["options"] } = {},
): Promise<Member> {
  const failures: unknown[] = [];
  const refused = new Set<number>();
  await world.start(id, more.disk, {
    observer: {
      onGroupFailed: (_group, error) => failures.push(error),
      onDropped: (from, _reason, detail) =>
        detail.includes(OTHER_HISTORY.code) && refused.add(from),
      onLogFailed: () => undefined,
    },
  });
  const journal = new JournalMachine();
  const options = { maxEntryBytes: 1024, ...more.options };
  const group = await world.open(id, journal, { founders: voters && { voters }, options });
  return { id, group, journal, failures, refused };
}

async function found(voters: readonly number[], present = voters, options = {}): Promise<Member[]> {
  const members: Member[] = [];
  for (const id of present) members.push(await start(id, voters, { options }));
  return members;
}

async function leaderOf(members: readonly Member[]): Promise<RaftGroup> {
  const leader = () => members.find(({ group }) => group.role === "leader")?.group;
  await world.until(() => leader() !== undefined);
  return leader() as RaftGroup;
}

async function write(members: readonly Member[], ...lines: readonly string[]): Promise<void> {
  for (const line of lines) {
    await world.settled((await leaderOf(members)).propose(bytes(line)));
    await world.until(() => members.every(({ journal }) => journal.lines.includes(line)));
  }
}

async function add(
  members: readonly Member[],
  operation: "add-learner" | "add-voter",
  node: number,
) {
  await write(members, `before adding ${node}`);
  const changes = [{ operation, node }];
  await world.settled((await leaderOf(members)).changeConfig({ transition: "auto", changes }));
}

async function expectStop({ group, failures }: Member): Promise<void> {
  await world.until(() => failures.length > 0);
  expect(failures).toMatchObject([OTHER_HISTORY]);
  await expect(group.propose(bytes("late"))).rejects.toMatchObject(OTHER_HISTORY);
  await expect(group.readIndex()).rejects.toMatchObject(OTHER_HISTORY);
}

test.each([
  ["its log", {}],
  ["a snapshot", COMPACTING],
])(
  "a member stops if it returns with %s after the other members' disks were wiped",
  async (_, options) => {
    await write(await found([1, 2, 3], [1, 2, 3], options), "a", "b", "c");
    const disk = await world.kill(3);
    for (const id of [1, 2]) await world.kill(id);
    const fresh = await found([1, 2, 3], [1, 2], options);
    await write(fresh, "v", "w", "x", "y");
    const old = await start(3, [1, 2, 3], { disk, options });
    await expectStop(old);
    await write(fresh, "z");
    expect(old.journal.lines.join("")).toMatch(/^abc?$/);
    expect(fresh.map(({ failures }) => failures)).toEqual([[], []]);
    expect(fresh.map(({ refused }) => [...refused])).toEqual([[3], [3]]);
  },
);

test("a member that joined from a snapshot still has its term history after a restart", async () => {
  const first = await found([1], [1], COMPACTING);
  await write(first, "a", "b", "c");
  const joined = await start(2, undefined);
  await add(first, "add-learner", 2);
  await write([...first, joined], "d");
  expect(joined.journal.restores).toBeGreaterThan(0);
  const disk = await world.kill(2);
  await world.kill(1);
  const second = await found([1], [1], COMPACTING);
  await write(second, "u", "v", "w", "x", "y", "z");
  const old = await start(2, undefined, { disk });
  await add(second, "add-learner", 2);
  await expectStop(old);
  expect(old.journal.lines).not.toContain("u");
});

test("a sole voter stops when a separately bootstrapped group adds it, and can join after removing its own group", async () => {
  const one = await found([1]);
  const two = await start(2, [2]);
  await write([two], "two's");
  await add(one, "add-learner", 2);
  await expectStop(two);
  expect(two.journal.lines).toEqual(["two's"]);
  await world.settled(world.host(2).removeGroup(1));
  const journal = new JournalMachine();
  await world.open(2, journal, { options: { maxEntryBytes: 1024 } });
  await write([...one, { ...two, journal }], "shared");
  expect(journal.lines).toEqual(["before adding 2", "shared"]);
});

test("a sole voter stops although it cannot answer the leader that has added it", async () => {
  const one = await found([1]);
  const two = await start(2, [2]);
  await write([two], "two's");
  world.network.cutOneWay(2, 1);
  await add(one, "add-learner", 2);
  await expectStop(two);
});

test("without an observer, a member warns once when it drops messages from a separately bootstrapped group", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  await start(2, [2]);
  await world.start(1);
  const init = { founders: { voters: [1] }, options: { maxEntryBytes: 1024 } };
  const one = await world.open(1, new JournalMachine(), init);
  await world.settled(one.propose(bytes("a")));
  const changes = [{ operation: "add-learner", node: 2 }] as const;
  await world.settled(one.changeConfig({ transition: "auto", changes }));
  await world.run(100);
  const warnings = warn.mock.calls.map(([message]) => message);
  warn.mockRestore();
  expect(warnings).toEqual([expect.stringContaining("group 1 refuses node 2")]);
});

test("a group stops if its quorum needs a separately bootstrapped voter, and that voter keeps running", async () => {
  const one = await start(1, [1]);
  const two = await start(2, [2]);
  await add([one], "add-voter", 2);
  await expectStop(one);
  await write([two], "two's");
  expect(two.journal.lines).toEqual(["two's"]);
});

test("a smaller, separately bootstrapped group stops a member only if that member has long had no leader", async () => {
  const three = await found([1, 2, 3]);
  await write(three, "a");
  await add(await found([4]), "add-learner", 3);
  await world.run(300);
  await write(three, "b");
  expect(three.flatMap(({ failures }) => failures)).toEqual([]);
  expect([...(three[2]?.refused ?? [])]).toEqual([4]);
  for (const id of [1, 2]) await world.kill(id);
  await expectStop(three[2] as Member);
});

test("an initial member stops if its list of initial members differs from the others'", async () => {
  const others = await found([1, 2, 3], [1, 2]);
  await write(others, "a");
  const odd = await start(3, [2, 3]);
  await expectStop(odd);
  expect(odd.failures).toMatchObject([{ message: expect.stringContaining("`founders` differ") }]);
  await write(others, "b");
});

test("initial members with different member lists report the mismatch instead of waiting silently", async () => {
  const one = await start(1, [1, 2]);
  await start(2, [1, 2, 3]);
  await expectStop(one);
});

test("a new member that wrongly lists itself as an initial member adopts the group's real membership", async () => {
  const members = await found([1, 2]);
  const late = await start(3, [1, 2, 3, 4]);
  await write(members, "a");
  await world.run(150);
  await add(members, "add-learner", 3);
  await write([...members, late], "b");
  expect(late.group.status().config).toMatchObject({ voters: [1, 2], learners: [3] });
  expect(late.journal.lines).toEqual(["a", "before adding 3", "b"]);
  expect(late.failures).toEqual([]);
});

test("a first leader whose entry was never committed rejoins without a false divergence report", async () => {
  const members = await found([1, 2, 3]);
  world.network.loses = (from) => members[from - 1]?.group.role === "leader";
  const first = await leaderOf(members);
  const { id } = first.status();
  world.network.loses = (from, to) => from === id || to === id;
  const idOf = (node: number) =>
    world.machine(node).wal.storage(1).initialState().hardState.history?.id;
  await write(
    members.filter((member) => member.id !== id),
    "a",
  );
  expect(new Set([1, 2, 3].map(idOf)).size).toBe(2);
  world.network.loses = () => false;
  await world.until(() => members.every(({ journal }) => journal.lines.includes("a")));
  expect(new Set([1, 2, 3].map(idOf)).size).toBe(1);
  expect(members.flatMap(({ failures, refused }) => [...failures, ...refused])).toEqual([]);
});

test("a host does not start on another node's log", async () => {
  await world.start(1);
  const disk = await world.kill(1);
  await expect(world.start(2, disk)).rejects.toMatchObject({ code: "RAFT_WAL_WRONG_NODE" });
});
