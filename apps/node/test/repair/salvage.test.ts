import { expect, test } from "vitest";
import { HOLDERS, keyOf, PASS_MS, Rig, recordOf, VALUE } from "./rig.js";

const [KEPT, DELETED, RECENT, LOST] = ["kept", "deleted", "recent", "lost"].map((name) =>
  keyOf(name),
) as [Buffer, Buffer, Buffer, Buffer];

async function salvage(rig: Rig, nodes: readonly number[]): Promise<void> {
  for (const node of nodes) {
    rig.node(node).disk.isSalvaged = true;
    rig.crash(node);
    await rig.node(node).quorum.store.open();
  }
}

async function fence(rig: Rig): Promise<void> {
  const map = rig.change({ type: "fence-quorum" });
  for (const node of rig.nodes) {
    node.map.offer(map);
    await node.quorum.epochs.save();
  }
}

/** Node 2 has a collected value again, as a record and as a hint, and lacks an acknowledged write. */
async function reverted(): Promise<Rig> {
  const rig = new Rig(2);
  await rig.run(100);
  await rig.store(HOLDERS, [KEPT], VALUE);
  await rig.store([1], [LOST], VALUE);
  await rig.store([2], [DELETED], VALUE);
  await rig.node(2).quorum.parts.local.hint(3, DELETED, VALUE);
  await fence(rig);
  await rig.store([2], [RECENT], recordOf("new"));
  return rig;
}

test("salvaging a store revives no deleted value, keeps recent writes, and reports what it removes", async () => {
  const rig = await reverted();
  await salvage(rig, [2]);
  await expect(rig.run(PASS_MS)).rejects.toMatchObject({ actual: [{ records: 1 }] });
  rig.warnings.length = 0;
  rig.crash(2);
  await rig.run(2 * PASS_MS);
  expect(rig.node(2).disk.isSalvaged).toBe(false);
  expect([KEPT, LOST, DELETED, RECENT].map((key) => rig.values(key).join())).toEqual([
    "old,old,old,-",
    "old,old,old,-",
    "-,-,-,-",
    "new,new,new,-",
  ]);
});

test("a salvaged replica answers no read until every other one has refilled it", async () => {
  const rig = await reverted();
  rig.away.add(1);
  await salvage(rig, [2]);
  await rig.run(2 * PASS_MS);
  const read = () => rig.node(2).quorum.parts.local.read(LOST).siblings.length;
  expect(read).toThrow(/refilled/);
  expect(rig.values(DELETED)).toEqual(["-", "-", "-", "-"]);
  await rig.store([3], [DELETED], recordOf("again", "b"));
  rig.away.clear();
  await rig.run(2 * PASS_MS);
  expect(read()).toBe(1);
  expect(rig.values(DELETED)).toEqual(["again", "again", "again", "-"]);
});

test("replicas that are all salvaged keep their records", async () => {
  const rig = new Rig();
  await rig.store(HOLDERS, [KEPT], VALUE);
  await fence(rig);
  await salvage(rig, HOLDERS);
  await rig.run(2 * PASS_MS);
  expect(rig.values(KEPT)).toEqual(["old", "old", "old", "-"]);
  expect(rig.nodes.some(({ disk }) => disk.isSalvaged)).toBe(false);
});

test("replicas that are all salvaged keep what any of them has", async () => {
  const rig = new Rig();
  const keys = HOLDERS.map((node) => keyOf(`lost by ${node}`));
  for (const [at, key] of keys.entries()) await rig.store(HOLDERS.toSpliced(at, 1), [key], VALUE);
  await fence(rig);
  // They return one after the other, so one of them finishes its refill first.
  rig.away.add(3);
  await salvage(rig, [1, 2]);
  await rig.run(PASS_MS / 2);
  rig.away.clear();
  await salvage(rig, [3]);
  await rig.run(1_000);
  const { local } = rig.node(3).quorum.parts;
  expect(keys.map((key) => local.read(key).siblings.length)).toEqual([1, 1, 1]);
  await rig.run(3 * PASS_MS);
  expect(keys.map((key) => rig.values(key).join())).toEqual(keys.map(() => "old,old,old,-"));
  expect(rig.nodes.some(({ disk }) => disk.isSalvaged)).toBe(false);
});

test("salvaged replicas keep their records when the only other one is replaced", async () => {
  const rig = new Rig();
  await rig.store(HOLDERS, [KEPT], VALUE);
  await fence(rig);
  rig.away.add(3);
  await salvage(rig, [1, 2]);
  const move = { add: 4, remove: 3 };
  rig.change({ type: "force-leave", node: 3 });
  rig.change({ type: "begin-move", shard: 0, move });
  expect((await rig.transfers()).copies.get(0)).toBeUndefined();
  rig.change({ type: "finish-move", shard: 0, move, replicas: [1, 2, 4] });
  await rig.run(3 * PASS_MS);
  expect(rig.values(KEPT)).toEqual(["old", "old", "old", "old"]);
  expect(rig.nodes.some(({ disk }) => disk.isSalvaged)).toBe(false);
});
