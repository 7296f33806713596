/** Hosts that cannot write, and elections on disks that are slow. */

import { afterEach, describe, expect, test } from "vitest";
import type { RaftGroup } from "../../src/host/raft-group.js";
import { HostWorld } from "./support/host-world.js";
import { bytes, JournalMachine } from "./support/journal-machine.js";

let world = new HostWorld();

afterEach(async () => {
  slowSyncs(0);
  await world.close();
});

function slowSyncs(milliseconds: number, ids = [...world.machines.keys()]): void {
  for (const id of ids) {
    const { faults } = world.machine(id).fileSystem;
    faults.clear();
    if (milliseconds > 0)
      faults.add({ kind: "sync", fault: { type: "delay", milliseconds }, times: Infinity });
  }
}

describe("blockedMs", () => {
  test("counts a write of the log from five seconds on, and a series of them as one", async () => {
    world = new HostWorld();
    await world.startGroup(1, () => new JournalMachine());
    const leader = await world.leader();
    await world.settled(leader.propose(bytes("first")));
    slowSyncs(7_000);
    const written = leader.propose(bytes("x"), { timeoutMs: 60_000 });
    await world.run(4_800);
    expect(world.host(1).blockedMs).toBe(0);
    await world.run(1_200);
    expect(world.host(1).blockedMs).toBeGreaterThan(5_500);
    await world.settled(written);
    await world.settled(leader.propose(bytes("y"), { timeoutMs: 60_000 }));
    expect(world.host(1).blockedMs).toBeGreaterThan(13_500);
    slowSyncs(0);
    await world.until(() => world.host(1).blockedMs === 0, 10_100);
  });

  test("counts a disk without any space, and not one that is only low", async () => {
    const free = new Map([
      [1, 0],
      [2, 2 ** 26],
    ]);
    world = new HostWorld({ freeBytes: (id) => free.get(id) ?? 2 ** 40 });
    await world.startGroup(3, () => new JournalMachine());
    await world.run(6_000);
    expect([1, 2, 3].map((id) => world.host(id).blockedMs > 0)).toEqual([true, false, false]);
    free.clear();
    await world.run(1_100);
    expect(world.host(1).blockedMs).toBe(0);
  });

  test("counts a watched write, for which the host gives up its leadership", async () => {
    world = new HostWorld();
    await world.startGroup(3, () => new JournalMachine());
    const { id } = (await world.leader()).status();
    let fail = (): void => undefined;
    world.host(id).watchWrite(new Promise((_, reject) => (fail = () => reject(new Error("full")))));
    await world.run(4_800);
    expect(world.host(id).isFit).toBe(true);
    await world.run(1_200);
    expect(world.host(id).blockedMs).toBeGreaterThan(5_500);
    expect(world.host(id)).toMatchObject({ isFit: false, isLogSlow: false });
    expect((await world.leader()).status().id).not.toBe(id);
    fail();
    await world.run(200);
    expect(world.host(id)).toMatchObject({ isFit: true, blockedMs: 0 });
  });
});

describe("a failover", () => {
  /** @returns the milliseconds from the leader's death until the next one leads */
  async function failOver(): Promise<number> {
    await world.kill((await world.leader()).status().id);
    const fromMs = world.clock.monotonicMs();
    await world.leader();
    return world.clock.monotonicMs() - fromMs;
  }

  test("ends although a vote takes longer than any election timeout", async () => {
    // The disks never count as stalled, so only the back-off gives the votes more time.
    world = new HostWorld({ host: { tickMs: 50, diskStallMs: 60_000 } });
    await world.startGroup(3, () => new JournalMachine());
    await world.leader();
    slowSyncs(1_100);
    expect(await failOver()).toBeLessThan(15_000);
  });

  test.each([1, 2, 3, 4])(
    "takes one term on busy disks that are just fit (seed %i)",
    async (seed) => {
      world = new HostWorld({ seed, host: { tickMs: 50 } });
      await world.startGroup(3, () => new JournalMachine(), { successors: () => [1, 2, 3] });
      const { term } = (await world.leader()).status();
      // Each host also has a group of its own, which keeps its log writing.
      const load = new AbortController();
      const write = async (group: RaftGroup): Promise<void> => {
        while (!load.signal.aborted) await group.propose(bytes("x"));
      };
      for (const id of [1, 2, 3]) {
        const init = { group: 1 + id, founders: { voters: [id] } };
        const own = await world.open(id, new JournalMachine(), init);
        slowSyncs(480, [id]);
        write(own).catch(() => undefined);
      }
      await world.run(1_000 + 110 * seed);
      await failOver();
      await world.run(2_000);
      load.abort();
      expect((await world.leader()).term).toBe(term + 1);
    },
  );

  test("is quick again as soon as disks that all stalled have recovered", async () => {
    world = new HostWorld({ host: { tickMs: 50 } });
    await world.startGroup(3, () => new JournalMachine());
    await world.leader();
    slowSyncs(2_600);
    for (let at = 0; at < 4; at += 1) {
      const written = (await world.leader()).propose(bytes("x"), { timeoutMs: 15_000 });
      await world.settled(Promise.allSettled([written]));
      await world.run(600);
    }
    slowSyncs(200);
    expect([1, 2, 3].map((id) => world.host(id).isFit)).toEqual([false, false, false]);
    expect(await failOver()).toBeLessThan(5_000);
  });
});
