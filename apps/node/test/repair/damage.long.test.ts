import assert from "node:assert/strict";
import { EMPTY } from "@titan/versions";
import { expect, test } from "vitest";
import { Deadline } from "../../src/model/request-scope.js";
import { listQuorum } from "../../src/quorum/replication/quorum-list.js";
import { AREA, userKeyOf } from "../../src/quorum/replication/store-keys.js";
import { keyOf, manyKeys, PASS_MS, Rig, VALUE } from "./rig.js";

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

test("a damaged record is not reported as absent after a restart, until it is repaired", async () => {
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

test("a damaged record that no other replica has is an error until the key is deleted", async () => {
  const rig = await restarted([2]);
  rig.away.clear();
  expect(() => read(rig)).toThrow(/awaits repair/);
  const deleteKey = () => rig.node(2).quorum.parts.local.merge(KEY, EMPTY);
  await deleteKey();
  await rig.run(61_000);
  expect(() => read(rig)).toThrow(/"damaged" is damaged and was not repaired/);
  await deleteKey();
  expect(read(rig)).toBe(0);
  await rig.run(100);
  expect(notes(rig)).toEqual([]);
});

test("no damaged record is reported as absent, however many there are, and repair clears their markers", async () => {
  const rig = new Rig();
  const keys = manyKeys(1_100);
  rig.away.add(1);
  await rig.store([1, 2], keys, VALUE);
  for (const key of keys) {
    rig.node(2).disk.damage(key);
    rig.node(2).quorum.store.get(key);
  }
  const names = keys.map((key) => Buffer.from(userKeyOf(key)).toString()).sort();
  for (const restarts of [false, true]) {
    if (restarts) rig.crash(2);
    await rig.run(100);
    const { local } = rig.node(2).quorum.parts;
    const range = { keyspace: 2, from: Buffer.of(), to: Buffer.of(), afterFrom: false };
    const list = (reverse: boolean, limit: number) =>
      local.keys({ ...range, reverse }, limit).map((key) => Buffer.from(key).toString());
    expect(list(false, Infinity)).toEqual(names);
    expect(list(true, 10)).toEqual(names.toReversed().slice(0, 10));
    for (const key of keys) assert.throws(() => local.read(key), /awaits repair/);
  }
  rig.away.clear();
  await rig.run(2 * PASS_MS);
  expect([rig.counts()[1], notes(rig)]).toEqual([keys.length, []]);
});
