/** How many bytes of large commands stay in a group's log. */

import { afterEach, expect, test } from "vitest";
import { toNodeId } from "../../src/core/ids.js";
import type { CompactionOptions } from "../../src/host/options.js";
import type { RaftGroup } from "../../src/host/raft-group.js";
import { HostWorld } from "./support/host-world.js";
import { bytes, DiskJournalMachine, JournalMachine } from "./support/journal-machine.js";

const COMMAND = bytes("x".repeat(1_000));
/** Ten commands are applied between two compactions, and nine fit with their headers. */
const BY_BYTES = { everyBytes: 10 * COMMAND.length, keepBytes: 10 * COMMAND.length };
const WITH_CHECKPOINTS = { ...BY_BYTES, checkpointEntries: 100, checkpointBytes: 2_000 };

let world = new HostWorld();

afterEach(async () => {
  await world.close();
});

function lengthOf(group: RaftGroup): number {
  const { firstIndex, lastIndex } = group.status();
  return lastIndex - firstIndex + 1;
}

/** Starts three members, and kills a follower. */
async function startWithAbsentMember(
  compaction: CompactionOptions,
  machineOf: (id: number) => JournalMachine | DiskJournalMachine,
) {
  await world.startGroup(3, machineOf, { options: { compaction } });
  const leader = await world.leader();
  const absent = [1, 2, 3].find((id) => id !== leader.status().id)!;
  const disk = await world.kill(absent);
  for (const id of world.machines.keys()) world.network.tellDown(id, toNodeId(absent));
  return { leader, absent, disk };
}

/** @returns the lengths of the leader's log after each command */
async function write(leader: RaftGroup, count: number): Promise<number[]> {
  const lengths: number[] = [];
  while (lengths.length < count) {
    await world.settled(leader.propose(COMMAND));
    await world.run(5);
    lengths.push(lengthOf(leader));
  }
  return lengths;
}

test.each([
  ["in memory", BY_BYTES, () => new JournalMachine()],
  ["on disk", WITH_CHECKPOINTS, () => new DiskJournalMachine()],
])("a compaction keeps keepBytes for a member that is down (%s)", async (_, options, machineOf) => {
  world = new HostWorld();
  const { leader } = await startWithAbsentMember(options, machineOf);
  const lengths = (await write(leader, 100)).slice(20);
  expect(Math.min(...lengths)).toBe(9);
  expect(Math.max(...lengths)).toBeLessThanOrEqual(20);
});

test("a member that is connected but has fallen silent does not hold the log", async () => {
  world = new HostWorld({ host: { tickMs: 10 } });
  await world.startGroup(3, () => new JournalMachine(), { options: { compaction: BY_BYTES } });
  const leader = await world.leader();
  await write(leader, 1);
  world.network.isolate(1 + (leader.status().id % 3), [1, 2, 3]);
  await world.run(1_000);
  expect(Math.max(...(await write(leader, 60)))).toBeLessThanOrEqual(23);
});

test.each([
  [50, { keepEntries: 50 }],
  [5_000, {}],
])("within the default keepBytes, %i entries stay", async (count, options) => {
  world = new HostWorld();
  const compaction = { everyBytes: BY_BYTES.everyBytes, ...options };
  const { leader } = await startWithAbsentMember(compaction, () => new JournalMachine());
  const lengths = (await write(leader, 100)).slice(70);
  expect(Math.min(...lengths)).toBeGreaterThanOrEqual(Math.min(count, 70));
});

test("by default, a compaction keeps at most 64 MiB", async () => {
  world = new HostWorld();
  const machine = {
    kind: "in-memory",
    apply: (commands: readonly unknown[]) => commands.map(() => undefined),
    snapshot: () => [],
    restore: async () => undefined,
  } as const;
  await world.start(1);
  const options = { compaction: { everyEntries: 10 } };
  const init = { group: 1, stateMachine: machine, founders: { voters: [1] }, options };
  const group = await world.settled(world.host(1).openGroup(init));
  const command = new Uint8Array(250_000);
  for (let count = 0; count < 300; count++) await world.settled(group.propose(command));
  await world.run(100);
  expect(lengthOf(group)).toBeGreaterThanOrEqual(268);
  expect(lengthOf(group)).toBeLessThanOrEqual(268 + 10);
});

/** Restarts the members that are up, with other options. */
async function restart(machines: DiskJournalMachine[], absent: number, options: CompactionOptions) {
  for (const id of [1, 2, 3].filter((one) => one !== absent)) {
    await world.settled(world.host(id).closeGroup(1));
    const machine = new DiskJournalMachine(machines[id - 1]!.disk);
    await world.open(id, machine, { options: { compaction: options } });
  }
  return world.leader();
}

test("the log stays bounded if members restart more often than they compact", async () => {
  world = new HostWorld();
  const machines = [1, 2, 3].map(() => new DiskJournalMachine());
  const { absent } = await startWithAbsentMember(WITH_CHECKPOINTS, (id) => machines[id - 1]!);
  for (let start = 0; start < 8; start++) {
    const leader = await restart(machines, absent, WITH_CHECKPOINTS);
    // Each election adds an empty entry.
    expect(Math.max(...(await write(leader, 6)))).toBeLessThanOrEqual(20 + 4);
  }
});

test("raised limits keep the log for an absent member across a restart, until they fall", async () => {
  world = new HostWorld();
  const machines = [1, 2, 3].map(() => new DiskJournalMachine());
  let everyBytes = 100 * COMMAND.length;
  const raised = { ...WITH_CHECKPOINTS, raiseLimits: () => ({ everyBytes }) };
  const { leader, absent } = await startWithAbsentMember(raised, (id) => machines[id - 1]!);
  await write(leader, 40);
  const restarted = await restart(machines, absent, raised);
  expect((await write(restarted, 40)).at(-1)).toBeGreaterThan(80);
  everyBytes = Number.NaN;
  expect((await write(restarted, 5)).at(-1)).toBeLessThanOrEqual(20);
});

test("a log that is already too long is compacted after a start, without a write", async () => {
  world = new HostWorld();
  const machines = [1, 2, 3].map(() => new DiskJournalMachine());
  const unbounded = { ...WITH_CHECKPOINTS, keepBytes: Infinity };
  const { leader, absent } = await startWithAbsentMember(unbounded, (id) => machines[id - 1]!);
  expect((await write(leader, 60)).at(-1)).toBeGreaterThan(60);
  const restarted = await restart(machines, absent, WITH_CHECKPOINTS);
  await world.run(100);
  expect(lengthOf(restarted)).toBeLessThanOrEqual(11);
});

test("one snapshot suffices for a returning member, even if far more than everyBytes is written meanwhile", async () => {
  world = new HostWorld();
  const machines = [1, 2, 3].map(() => new DiskJournalMachine());
  const { leader, absent, disk } = await startWithAbsentMember(
    WITH_CHECKPOINTS,
    (id) => machines[id - 1]!,
  );
  await write(leader, 40);
  const late = new DiskJournalMachine();
  const restore = late.restore.bind(late);
  let finishRestore: (() => void) | undefined;
  late.restore = async (snapshot) => {
    if (late.restores === 0) await new Promise<void>((resolve) => (finishRestore = resolve));
    await restore(snapshot);
  };
  await world.start(absent, disk);
  await world.open(absent, late, { options: { compaction: WITH_CHECKPOINTS } });
  await world.until(() => finishRestore !== undefined);
  // These writes outlast several election timeouts.
  for (let count = 0; count < 15; count++) {
    await write(leader, 10);
    await world.run(333);
  }
  finishRestore?.();
  const lengths = await write(leader, 100);
  await world.until(() => late.lines.length === 290);
  expect(late.restores).toBe(1);
  expect(lengths.at(-1)).toBeLessThanOrEqual(20);
});
