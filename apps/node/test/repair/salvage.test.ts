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

test("a salvage revives nothing, keeps recent writes, and reports what it removes", async () => {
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
