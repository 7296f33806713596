/** Hosts whose disks are full or slow, one of them or all: leaders are where they are best off, and there always is one. */

import { afterEach, describe, expect, test } from "vitest";
import { HostWorld } from "./support/host-world.js";
import { bytes, JournalMachine } from "./support/journal-machine.js";

const VOTERS = [1, 2, 3];
const PLENTY = 2 ** 40;
const LITTLE = 2 ** 26;

let world = new HostWorld();

/** Writes at whoever leads, and tries again what was certainly not applied. */
async function write(): Promise<void> {
  for (;;) {
    const leader = await world.leader();
    const [end] = await world.settled(Promise.allSettled([leader.propose(bytes("x"))]));
    if (end.status === "fulfilled") return;
    expect(end.reason).toMatchObject({ outcome: "not-applied" });
    await world.run(10);
  }
}

afterEach(async () => {
  await world.close();
});

describe("full disks", () => {
  test("on all hosts still leave a leader for reads and for commands that free space", async () => {
    let free = LITTLE;
    world = new HostWorld({ freeBytes: () => free });
    const machines = new Map(VOTERS.map((id) => [id, new JournalMachine()]));
    await world.startGroup(3, (id) => machines.get(id)!);
    const leader = await world.leader();
    await world.settled(leader.readIndex());
    await expect(leader.propose(bytes("put"))).rejects.toMatchObject({
      code: "RAFT_HOST_NO_SPACE",
      outcome: "not-applied",
    });
    await world.settled(leader.propose(bytes("delete"), { freesSpace: true }));
    // Nothing at all: also what makes room would have to be written down, and reads would wait for that.
    free = 0;
    await world.run(1100);
    const last = await world.leader();
    await expect(last.propose(bytes("delete"), { freesSpace: true })).rejects.toMatchObject({
      code: "RAFT_HOST_NO_SPACE",
    });
    await world.settled(last.readIndex());
    free = PLENTY;
    await world.run(2000);
    const next = await world.leader();
    await world.settled(next.propose(bytes("put")));
    expect(machines.get(next.status().id)!.lines).toEqual(["delete", "put"]);
  });

  test("on the only host do not make it lose leadership", async () => {
    world = new HostWorld({ freeBytes: () => LITTLE });
    await world.startGroup(1, () => new JournalMachine());
    const leader = await world.leader();
    await world.settled(leader.propose(bytes("delete"), { freesSpace: true }));
  });

  test("on all hosts but one move leadership to the host that has space", async () => {
    const full = new Set<number>();
    world = new HostWorld({ freeBytes: (id) => (full.has(id) ? LITTLE : PLENTY) });
    await world.startGroup(3, () => new JournalMachine());
    const { id } = (await world.leader()).status();
    const roomy = VOTERS.findLast((voter) => voter !== id)!;
    for (const voter of VOTERS) if (voter !== roomy) full.add(voter);
    await world.until(() => world.host(roomy).group(1)?.role === "leader");
    await world.settled(world.host(roomy).group(1)!.propose(bytes("put")));
  });
});

describe("disks whose writes take longer than an election", () => {
  test("on all hosts slow the group down, and keep its leader", async () => {
    world = new HostWorld({ host: { tickMs: 50 } });
    await world.startGroup(3, () => new JournalMachine());
    await world.leader();
    for (const id of VOTERS) {
      const { faults } = world.machine(id).fileSystem;
      faults.add({ kind: "sync", fault: { type: "delay", milliseconds: 700 }, times: Infinity });
    }
    // Until all have noticed, leaders ask each other to take over.
    for (let at = 0; at < 5; at += 1) await write();
    const { term } = (await world.leader()).status();
    for (let at = 0; at < 10; at += 1) await write();
    expect((await world.leader()).status()).toMatchObject({ term });
  });

  test("on all hosts still let a leader be elected", async () => {
    world = new HostWorld({ host: { tickMs: 50 } });
    await world.startGroup(3, () => new JournalMachine());
    for (const id of VOTERS) {
      const { faults } = world.machine(id).fileSystem;
      faults.add({ kind: "sync", fault: { type: "delay", milliseconds: 700 }, times: Infinity });
    }
    const leader = await world.leader();
    await world.settled(leader.propose(bytes("x"), { timeoutMs: 20_000 }));
  });
});

test("a process pause during a write is not mistaken for a slow disk", async () => {
  let asleepMs = 0;
  const stalls: boolean[] = [];
  const late: number[] = [];
  world = new HostWorld({
    host: {
      observer: {
        onDiskStall: (isStalled) => stalls.push(isStalled),
        onStall: (ms) => late.push(ms),
      },
    },
    clockOf: (_, clock) => ({
      monotonicMs: () => clock.monotonicMs() + asleepMs,
      wallMs: () => clock.wallMs() + asleepMs,
      schedule: (delayMs, callback) => clock.schedule(delayMs, callback),
    }),
  });
  await world.startGroup(1, () => new JournalMachine());
  const leader = await world.leader();
  const { faults } = world.machine(1).fileSystem;
  faults.add({ kind: "sync", fault: { type: "delay", milliseconds: 250 } });
  const written = leader.propose(bytes("x"), { timeoutMs: 3_600_000 });
  await world.run(20);
  asleepMs = 60_000;
  await world.settled(written);
  expect(late).not.toEqual([]);
  expect(stalls).toEqual([]);
  expect(world.host(1).status().isFit).toBe(true);
});
