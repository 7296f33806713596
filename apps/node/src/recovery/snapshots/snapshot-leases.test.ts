import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import type { CutView } from "../../shard/cut/cut-view.js";
import type { SnapshotLeaseCall } from "./snapshot-bodies.js";
import { SnapshotLeases } from "./snapshot-leases.js";

const LIMIT = { code: "QUOTA_EXCEEDED", metadata: { snapshot: "limit" } };
const idOf = (name: string): Uint8Array => Buffer.from(name);

function rig() {
  const clock = new ManualClock();
  const views: { isOpen: boolean }[] = [];
  const world = { isDiskLow: false, claimed: Promise.resolve() };
  const leases = new SnapshotLeases({
    clock,
    limits: { cuts: 3, clientCuts: 2, maxAgeMs: 60_000 },
    isDiskLow: async () => world.isDiskLow,
    async claim({ shard, revision }) {
      if (shard === 1) await world.claimed;
      const view = { shard, revision, isOpen: true, release: () => void (view.isOpen = false) };
      views.push(view);
      return view as unknown as CutView;
    },
  });
  const shards = [0, 1].map((shard) => ({ shard, revision: 7, nowMs: 0, committed: [] }));
  const acquire = (name: string, cut = name, more: Partial<SnapshotLeaseCall> = {}) => {
    const source = { type: "cut", id: cut, shards } as const;
    return leases.acquire({ id: idOf(name), owner: "ada", forBackup: false, source, ...more });
  };
  const renewFor = async (ms: number, ...names: string[]): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 10_000) {
      for (const name of names) leases.renew(idOf(name));
      await clock.advanceAsync(10_000);
    }
  };
  const openViews = () => views.filter(({ isOpen }) => isOpen).length;
  return { clock, leases, views, world, acquire, renewFor, openViews };
}

test("an abandoned snapshot ends with its lease, and leaves no view or timer", async () => {
  const { clock, leases, acquire, openViews } = rig();
  await acquire("a");
  await clock.advanceAsync(29_000);
  expect(leases.view(idOf("a"), 0).revision).toBe(7);
  await clock.advanceAsync(1_000);
  expect(() => leases.renew(idOf("a"))).toThrow("not renewed for 30 s");
  expect([openViews(), clock.timerCount, leases.ends.expired]).toEqual([0, 0, 1]);
});

test("renewals keep a snapshot open up to the maximum age, and a backup's snapshot even longer", async () => {
  const { leases, acquire, renewFor } = rig();
  await acquire("a");
  await acquire("b", "b", { forBackup: true });
  await renewFor(60_000, "a", "b");
  expect(() => leases.view(idOf("a"), 0)).toThrow("--max-snapshot-age");
  expect([leases.size, leases.oldestAgeMs]).toEqual([1, 60_000]);
});

test("low disk space closes old snapshots, including those of backups, but not new ones", async () => {
  const { leases, acquire, renewFor, world, openViews } = rig();
  await acquire("old", "old", { forBackup: true });
  await renewFor(40_000, "old");
  await acquire("new");
  world.isDiskLow = true;
  await renewFor(10_000, "old", "new");
  expect(() => leases.view(idOf("old"), 0)).toThrow("to free disk space");
  expect([leases.size, openViews()]).toEqual([1, 2]);
});

test("memory is freed by ending the old snapshots, also those of backups", async () => {
  const { clock, leases, acquire, openViews } = rig();
  await acquire("old", "old", { forBackup: true });
  await clock.advanceAsync(5_000);
  await acquire("new");
  leases.freeMemory(5_000);
  expect(() => leases.view(idOf("old"), 0)).toThrow("--max-key-memory");
  expect([leases.size, leases.ends.memory, openViews()]).toEqual([1, 1, 2]);
});

test("snapshot limits apply separately to each client, to the node and to backups", async () => {
  const { leases, acquire } = rig();
  await Promise.all([acquire("a"), acquire("b")]);
  await expect(acquire("c")).rejects.toMatchObject(LIMIT);
  await acquire("d", "d", { owner: "grace" });
  await expect(acquire("e", "e", { owner: "grace" })).rejects.toThrow("--max-snapshots");
  await acquire("f", "f", { forBackup: true });
  leases.release(idOf("a"));
  await acquire("c");
  expect(leases.size).toBe(4);
});

test("snapshots of the same instant share their replica views, and are still limited in number", async () => {
  const { leases, acquire, openViews } = rig();
  const names = Array.from({ length: 127 }, (_, at) => `s${at}`);
  await Promise.all(names.map((name) => acquire(name, "cut")));
  await acquire("fork", "", { source: { type: "snapshot", id: idOf("s0") } });
  await expect(acquire("excess", "cut")).rejects.toMatchObject(LIMIT);
  for (const name of names) leases.release(idOf(name));
  expect([openViews(), leases.view(idOf("fork"), 1).isOpen]).toEqual([2, true]);
  leases.release(idOf("fork"));
  expect(openViews()).toBe(0);
});

test("a lagging replica does not delay opening a snapshot, and the view that it opens late is not leaked", async () => {
  const { clock, leases, acquire, world, views, openViews } = rig();
  let catchUp = (): void => {};
  world.claimed = new Promise((resolve) => {
    catchUp = resolve;
  });
  const answer = acquire("a");
  await clock.advanceAsync(200);
  expect(await answer).toEqual({ held: [{ shard: 0, revision: 7 }], isPending: true });
  expect(() => leases.view(idOf("a"), 1)).toThrow(expect.objectContaining({ code: "NOT_LEADER" }));
  leases.release(idOf("a"));
  catchUp();
  await clock.advanceAsync(0);
  expect([views.length, openViews()]).toEqual([2, 0]);
});

test("a lease request that arrives after its release is refused", async () => {
  const { leases, acquire, views } = rig();
  leases.release(idOf("a"));
  await expect(acquire("a")).rejects.toThrow("it was released");
  expect(views).toEqual([]);
});

test("a snapshot that loses one shard names that shard in its error, and other shards stay readable", async () => {
  const { leases, acquire } = rig();
  await acquire("a");
  leases.view(idOf("a"), 1).release();
  const lost = expect.objectContaining({ metadata: { snapshot: "lost", shards: "1" } });
  expect(() => leases.views(idOf("a"), [0, 1])).toThrow(lost);
  expect(leases.view(idOf("a"), 0).isOpen).toBe(true);
});
