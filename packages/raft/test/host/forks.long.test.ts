/** A majority is rolled back to earlier disks. `pnpm sim --forks` does the same to whole nodes. */

import { MemoryFileSystem } from "@titan/bitcask/testing";
import { afterEach, expect, test } from "vitest";
import type { GroupOptions } from "../../src/host/options.js";
import type { RaftGroup } from "../../src/host/raft-group.js";
import { MAX_TERMS } from "../../src/wal/term-codec.js";
import { HostWorld, type Machine } from "./support/host-world.js";
import { bytes, JournalMachine } from "./support/journal-machine.js";

const FORKED = { code: "RAFT_HOST_OTHER_HISTORY", message: expect.stringContaining("forked") };
const COMPACTING = { compaction: { everyEntries: 2, keepEntries: 0 } };
const QUIET = { onGroupFailed() {}, onDropped() {}, onLogFailed() {}, onSnapshotFailed() {} };
type Disk = Machine["fileSystem"];

let world: HostWorld;
let options: GroupOptions;
const journals = new Map<number, JournalMachine>();

afterEach(() => world.close());

const groupOf = (id: number): RaftGroup => world.host(id).group(1) as RaftGroup;
const textOf = (id: number): string | undefined => journals.get(id)?.lines.join("");

async function start(id: number, disk?: Disk): Promise<void> {
  await world.start(id, disk);
  const journal = new JournalMachine();
  journals.set(id, journal);
  await world.open(id, journal, { founders: { voters: [1, 2, 3] }, options });
}

/** Ends the process, and keeps what it has not synced. */
async function stop(id: number): Promise<Disk> {
  await world.settled(world.machine(id).wal.sync());
  return world.kill(id);
}

async function write(lines: string): Promise<void> {
  for (const line of lines) await world.settled((await world.leader()).propose(bytes(line)));
  await world.run(20);
}

async function changeLeader(times: number): Promise<void> {
  for (let count = 0; count < times; count += 1) {
    const leader = await world.leader();
    const next = leader.leader === 1 ? 2 : 1;
    leader.transferLeadership(next);
    await world.until(() => groupOf(next).role === "leader");
    await world.settled(groupOf(next).waitForLeader());
  }
}

/** Commits "a", copies the disks of 1 and 2, and commits "bcd". @returns what rolls them back */
async function prepare(lostTerms: number, more: GroupOptions = {}): Promise<() => Promise<void>> {
  world = new HostWorld({ host: { tickMs: 2, observer: QUIET }, wal: { segmentBytes: 64 * 1024 } });
  options = { maxEntryBytes: 1024, ...more };
  for (const id of [1, 2, 3]) await start(id);
  await write("a");
  const copies = [1, 2].map((id) => world.machine(id).fileSystem.snapshot());
  await changeLeader(lostTerms);
  await write("bcd");
  return async () => {
    for (const id of [1, 2]) await world.kill(id);
    await world.run(50);
    for (const [at, copy] of copies.entries()) {
      await start(at + 1, new MemoryFileSystem({ clock: world.clock }, copy));
    }
  };
}

async function expectFork(): Promise<void> {
  await world.until(() => groupOf(3).state === "failed", 500);
  await expect(groupOf(3).readIndex()).rejects.toMatchObject(FORKED);
  await write("!");
  expect(textOf(3)).toBe("abcd");
  expect([1, 2].map((id) => groupOf(id).state)).toEqual(["running", "running"]);
}

test.each(
  [0, 1, 2].flatMap((lostTerms) =>
    ["", "xyz", "stuvwxyz"].flatMap((later) =>
      [false, true].map((compacts) => ({ lostTerms, later, compacts })),
    ),
  ),
)(
  "after two members are rolled back, the third stops whenever it returns, and keeps its state: %o",
  async ({ lostTerms, later, compacts }) => {
    const rollBack = await prepare(lostTerms, compacts ? COMPACTING : {});
    const disk = await stop(3);
    await rollBack();
    await world.leader();
    await write(later);
    await start(3, disk);
    await expectFork();
    await start(3, await world.kill(3));
    await expectFork();
  },
);

test.each([0, 1, 2])(
  "a member that stayed up behind a partition stops after the others are rolled back (%i lost terms)",
  async (lostTerms) => {
    const rollBack = await prepare(lostTerms, COMPACTING);
    world.network.loses = (from, to) => from === 3 || to === 3;
    await rollBack();
    await write("wxyz");
    world.network.loses = () => false;
    await expectFork();
  },
);

test("nothing is lost or reported if the member that was not rolled back wins the election", async () => {
  const rollBack = await prepare(1);
  world.network.loses = (from, to) => from !== 3 && to !== 3;
  await rollBack();
  await write("e");
  expect([1, 2, 3].map(textOf)).toEqual(["abcde", "abcde", "abcde"]);
});

test("diverged logs are detected even after more terms than a member remembers", async () => {
  const rollBack = await prepare(1, COMPACTING);
  const disk = await stop(3);
  await rollBack();
  await write("vwxyz");
  await changeLeader(MAX_TERMS + 5);
  const { history } = world.machine(1).wal.storage(1).initialState().hardState;
  expect(history?.terms).toHaveLength(MAX_TERMS);
  await start(3, disk);
  await expectFork();
});

test("a member that was away for more terms than are remembered rejoins without a false divergence report", async () => {
  await prepare(2, COMPACTING);
  const disk = await stop(3);
  await changeLeader(MAX_TERMS + 5);
  await start(3, disk);
  await write("e");
  await world.until(() => textOf(3) === "abcde", 500);
});

test.each([true, false])(
  "a removed member can verify its history (rollback: %s)",
  async (isRolledBack) => {
    const rollBack = await prepare(1, COMPACTING);
    const disk = await stop(3);
    if (isRolledBack) await rollBack();
    await write("x");
    await world.settled((await world.leader()).removeMember(3));
    world.network.loses = (from, to) => from === 3 && to === 2;
    await start(3, disk);
    const unanswered = world.settled(groupOf(3).verifyHistory(2, { timeoutMs: 10 }));
    await expect(unanswered).rejects.toMatchObject({ code: "RAFT_HOST_TIMEOUT" });
    const verified = world.settled(groupOf(3).verifyHistory(1));
    await (isRolledBack ? expect(verified).rejects.toMatchObject(FORKED) : verified);
  },
);
