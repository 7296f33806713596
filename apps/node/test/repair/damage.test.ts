import { expect, test } from "vitest";
import { Deadline } from "../../src/model/request-scope.js";
import { listQuorum } from "../../src/quorum/replication/quorum-list.js";
import { AREA } from "../../src/quorum/replication/store-keys.js";
import { keyOf, PASS_MS, Rig, VALUE } from "./rig.js";

const KEY = keyOf("damaged");
const read = (rig: Rig) => rig.node(2).quorum.parts.local.read(KEY).siblings.length;
const notes = (rig: Rig) => rig.node(2).quorum.disk.keys({ prefix: Buffer.of(AREA.damaged) }, 9);

/** Node 2 has restarted after it removed a damaged record, while node 1 is away. */
async function restarted(holders: readonly number[]): Promise<Rig> {
  const rig = new Rig();
  rig.away.add(1);
  await rig.store(holders, [KEY], VALUE);
  rig.node(2).disk.damage(KEY);
  expect(() => read(rig)).toThrow(/awaits repair/);
  await rig.run(100);
  rig.crash(2);
  await rig.run(100);
  return rig;
}

test("a damaged record is not absent after a restart, until it is repaired", async () => {
  const rig = await restarted([1, 2]);
  expect(() => read(rig)).toThrow(/awaits repair/);
  rig.away.clear();
  await rig.run(2 * PASS_MS);
  expect([read(rig), notes(rig)]).toEqual([1, []]);
});

test("a scan that relies on a damaged record fails, unless its range excludes the key", async () => {
  const rig = await restarted([1, 2]);
  const list = async (from: string, to: string, reverse = false) => {
    const bounds = { from: Buffer.from(from), to: Buffer.from(to), afterFrom: false, reverse };
    const page = { maxKeys: 10, maxBytes: 1_000, keysOnly: false };
    const request = { range: { keyspace: 2, ...bounds }, page };
    const settings = { r: 2, w: 2, sloppy: false } as never;
    const deadline = new Deadline(rig.clock, { timeoutMs: 100 });
    const listed = listQuorum(
      rig.node(3).quorum.parts,
      request,
      () => [0],
      settings,
      deadline,
    ).then(
      ({ records }) => records.length,
      () => "failed",
    );
    await rig.run(200);
    return listed;
  };
  expect([await list("", ""), await list("d", "e", true)]).toEqual(["failed", "failed"]);
  expect([await list("", "damaged"), await list("e", "")]).toEqual([0, 0]);
  rig.away.clear();
  expect(await list("", "")).toBe(1);
});

test("a damaged record that no other holder has is absent after a minute", async () => {
  const rig = await restarted([2]);
  rig.away.clear();
  expect(() => read(rig)).toThrow(/awaits repair/);
  await rig.run(61_000);
  expect(read(rig)).toBe(0);
  await rig.run(100);
  expect(notes(rig)).toEqual([]);
});
