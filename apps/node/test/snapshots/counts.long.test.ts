/** Counts through the SDK, on nodes that each have only some shards and take short steps. */
import { TitanClient } from "@titan/client";
import { openCollection } from "@titan/collections";
import { expect, onTestFinished, test, vi } from "vitest";
import { PeerNetwork } from "../../src/peer/peer-network.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { RoutingRig } from "../splits/routing-rig.js";

const LIMITS = { timeoutMs: 60_000 };
const RECORDS = Array.from({ length: 1500 }, (_, id) => ({ id }));

async function start(index: "memory" | "disk") {
  const sizes =
    index === "disk" ? { scanPageKeys: 4, indexMemtableBytes: 65_536 } : { scanPageKeys: 20 };
  const rig = await RoutingRig.start({
    nodes: 3,
    replicationFactor: 1,
    shards: 3,
    index,
    ...sizes,
  });
  const db = new TitanClient({
    endpoints: [rig.cluster.endpoint("n1")],
    discovery: false,
    ...LIMITS,
  });
  onTestFinished(() => db.close());
  onTestFinished(() => void vi.restoreAllMocks());
  const spread = await openCollection(db, "items", { key: "id" });
  const tagged = await openCollection(db, "{shop}items", { key: "id" });
  await Promise.all([spread.putMany(RECORDS), tagged.putMany(RECORDS)]);
  return { rig, db, spread, tagged };
}

test("counts are right during splits and transactions across shards, with a disk index", async () => {
  const { rig, db, spread, tagged } = await start("disk");
  const end = new AbortController();
  const repeat = async (work: (round: number) => Promise<unknown>): Promise<void> => {
    for (let round = 0; round < 3 || !end.signal.aborted; round += 1) await work(round);
  };
  const move = (id: number): Promise<void> =>
    db.transaction(async (tx) => {
      for (const items of [spread.in(tx), tagged.in(tx)]) {
        await items.delete(id);
        await items.put({ id: id + RECORDS.length });
      }
    });
  const check = async (): Promise<void> =>
    expect(await Promise.all([spread.count(), tagged.count()])).toEqual([1500, 1500]);
  await Promise.all([repeat(move), repeat(check), rig.split(0, 1, 2).finally(() => end.abort())]);
  await check();
});

test("keys are counted on the nodes, and a hash tag involves one shard", async () => {
  const { rig, spread, tagged } = await start("memory");
  const calls = vi.spyOn(PeerNetwork.prototype, "call");
  const sent = (name: string): number =>
    calls.mock.calls.filter(([, call]) => call.name === name).length;
  expect(await tagged.count()).toBe(1500);
  // One shard counts at one instant without any cut.
  expect([sent("takeShardCut"), sent("takeCut")]).toEqual([0, 0]);
  expect([await spread.count(), await spread.count({ limit: 1200 })]).toEqual([1500, 1200]);
  expect(sent("scanSnapshot")).toBe(0);

  const { snapshots } = partsOf(rig.cluster.node("n1")).front.recovery;
  const { id } = await snapshots.open({ owner: "", forBackup: false }, LIMITS);
  const step = (from: string, cursor: Uint8Array) => {
    const range = {
      keyspace: 1,
      from: Buffer.from(from),
      to: Buffer.alloc(0),
      afterFrom: false,
      reverse: false,
    };
    return snapshots.count({ id, range, limit: 0, maxWork: 10, cursor }, LIMITS);
  };
  const { cursor } = await step("a", Buffer.alloc(0));
  await expect(step("z", cursor)).rejects.toMatchObject({ code: "FIELD_INVALID" });
  await expect(step("a", cursor.subarray(0, -1))).rejects.toMatchObject({ code: "FIELD_INVALID" });
  expect(await spread.count({ gte: 400 })).toBe(1100);
});
