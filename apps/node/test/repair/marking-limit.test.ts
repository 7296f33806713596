/** Tombstone collection when a round has too little memory for all marks. */

import { expect, test } from "vitest";
import { HOLDERS, manyKeys, PASS_MS, Rig, ROUND_MS, TOMBSTONE } from "./rig.js";

/** A round marks one page of tombstones. */
const MARKED_BYTES = 1;
const TOMBSTONES = 1_500;

/** @param first the node that marks the tombstones; node 1 leads the rounds */
async function rigWithTombstones(first: number): Promise<Rig> {
  const rig = new Rig(1, MARKED_BYTES);
  const replicas = [first, ...HOLDERS.filter((node) => node !== first)];
  rig.map = { ...rig.map, shards: rig.map.shards.map((shard) => ({ ...shard, replicas })) };
  rig.createKeyspace("other");
  for (const { map } of rig.nodes) map.offer(rig.map);
  await rig.store(HOLDERS, manyKeys(TOMBSTONES), TOMBSTONE);
  return rig;
}

test.each([1, 2])("a round that met its limit on node %i is followed at once", async (first) => {
  const rig = await rigWithTombstones(first);
  await rig.run(ROUND_MS + PASS_MS);
  expect(rig.counts()).toEqual([0, 0, 0, 0]);
  expect(rig.total("collectionRounds")).toBeGreaterThan(1);
});

test("a round below its limit is followed by the usual pause", async () => {
  const rig = new Rig();
  await rig.store(HOLDERS, manyKeys(10), TOMBSTONE);
  // This tombstone remains, because node 3 refuses it.
  rig.node(3).isFull = true;
  await rig.store([1, 2], manyKeys(1, "partial"), TOMBSTONE);
  await rig.run(2 * ROUND_MS - PASS_MS);
  expect(rig.total("collectionRounds")).toBe(1);
});
