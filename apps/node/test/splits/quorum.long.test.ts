/** Quorum keyspaces across shard splits, which change only the map. */

import { describe, expect, it } from "vitest";
import { QuorumUsage } from "../../src/cluster/limits/quorum-usage.js";
import type { ClusterMap } from "../../src/model/map/cluster-map.js";
import { FEATURE_LEVEL } from "../../src/model/map/feature-level.js";
import type { MapCommand } from "../../src/model/map/map-command.js";
import { layoutOf } from "../../src/model/map/shard-layout.js";
import { rangeOf, shardOfKey, toHex } from "../../src/quorum/repair/key-range.js";
import { LINEARIZABLE } from "../../src/routing/replication.js";
import { HOLDERS, manyKeys, PASS_MS, Rig, ROUND_MS, TOMBSTONE, VALUE } from "../repair/rig.js";
import { QuorumNodes, SCOPE, text } from "../support/quorum-nodes.js";

const NOTHING = new Uint8Array(0);
const NAMES = Array.from({ length: 24 }, (_, at) => `k${String(at).padStart(2, "0")}`);

function split(shard: number, mapOf: () => ClusterMap, change: (command: MapCommand) => unknown) {
  if (mapOf().featureLevel !== FEATURE_LEVEL)
    change({ type: "raise-feature-level", level: FEATURE_LEVEL, ifEpoch: mapOf().epoch });
  change({ type: "begin-split", shard });
  const { epoch } = mapOf();
  change({ type: "finish-split", shard, epoch, index: epoch, revision: epoch, founders: HOLDERS });
}

function splitRig(rig: Rig, ...shards: number[]): void {
  for (const shard of shards)
    split(
      shard,
      () => rig.map,
      (command) => rig.change(command),
    );
}

/** Only node 1 learns of it directly. */
function splitWorld(world: QuorumNodes, ...shards: number[]): void {
  const mapOf = () => world.node(1).map.current;
  for (const shard of shards) split(shard, mapOf, (command) => world.change(command, [1]));
}

function scan(world: QuorumNodes, node: number, prefix = "") {
  const bounds = { prefix: Buffer.from(prefix), start: NOTHING, end: NOTHING, cursor: NOTHING };
  const request = { ...bounds, keyspace: 2, reverse: false, limit: 0, keysOnly: true, pageSize: 4 };
  return world.node(node).plain.scan(request, { ...LINEARIZABLE, r: "all" }, SCOPE);
}

describe("a quorum keyspace after shard splits", () => {
  it("replica placement and repair assign every key to the same shard as the cluster map", () => {
    const rig = new Rig(3);
    splitRig(rig, 0, 0, 3, 1);
    const { placement } = rig.node(1).quorum;
    const found = new Set<number>();
    for (const [at, key] of manyKeys(300).entries()) {
      const shard = layoutOf(rig.map).shardOf(`k${at}`);
      const { from, to } = rangeOf(rig.map, shard);
      expect([placement.of(key).shard, shardOfKey(rig.map, toHex(key))]).toEqual([shard, shard]);
      expect(from <= toHex(key) && toHex(key) < to).toBe(true);
      found.add(shard);
    }
    expect(found.size).toBe(7);
  });

  it("the fallback nodes for hinted writes keep their order", async () => {
    const world = await QuorumNodes.start({ sloppy: true });
    const { placement } = world.node(1).quorum;
    const before = placement.fallbacks(placement.ofShard(0));
    splitWorld(world, 0);
    expect(placement.fallbacks(placement.ofShard(1))).toEqual(before);
  });

  it.each(["", "{a}", "{b}", "{c}", "{d}"])(
    "a node with an old map continues with its listing of %j",
    async (prefix) => {
      const world = await QuorumNodes.start();
      const names = NAMES.map((name) => prefix + name);
      await Promise.all(names.map((name) => world.node(1).put(name, "v")));
      const keys: string[] = [];
      for await (const { entries } of scan(world, 4, prefix)) {
        if (keys.length < 12) splitWorld(world, 0);
        keys.push(...entries.map(({ key }) => text(key)));
      }
      expect(keys).toEqual(names);
      expect(world.node(4).map.current.shards).toHaveLength(4);
    },
  );

  it("a write with a causal context from before the split still replaces the siblings that it has seen", async () => {
    const world = await QuorumNodes.start();
    const written = await Promise.all(NAMES.map((name) => world.node(4).put(name, "old")));
    splitWorld(world, 0, 1);
    for (const [at, name] of NAMES.entries()) {
      await world.node(5).put(name, "new", { context: written[at]!.context, w: "all" });
      expect(await world.node(2).values(name)).toEqual(["new"]);
    }
  });

  it("quota usage is counted for each half of a split shard", async () => {
    const world = await QuorumNodes.start();
    const usage = new QuorumUsage(world.node(1).quorum);
    const count = (): (number | undefined)[] => {
      usage.track(new Set([2]));
      while (usage.countSlice());
      return [0, 1].map((shard) => usage.of(2, shard)?.keys);
    };
    await Promise.all(NAMES.map((name) => world.node(1).put(name, "v", { w: "all" })));
    expect(count()).toEqual([24, 0]);
    splitWorld(world, 0);
    const layout = layoutOf(world.node(1).map.current);
    const upper = NAMES.filter((name) => layout.shardOf(name) === 1).length;
    expect([0, 1].map((shard) => usage.of(2, shard))).toMatchObject([
      { keys: 24 - upper, cursor: undefined },
      { keys: upper, cursor: undefined },
    ]);
    // The last of these divides a cell, so the keys are counted again.
    splitWorld(world, ...Array.from({ length: 10 }, () => 0));
    expect(usage.of(2, 1)?.cursor).toBeDefined();
    expect(count()[1]).toBe(upper);
  });
});

describe("quorum repair after a shard split", () => {
  it("rebuilds both hash trees, also if a split interrupts that, and compares them", async () => {
    const rig = new Rig();
    await rig.store(HOLDERS, manyKeys(300), VALUE);
    await rig.run(PASS_MS);
    splitRig(rig, 0);
    await rig.run(5);
    splitRig(rig, 0, 1);
    await rig.store([2], manyKeys(40, "late"), VALUE);
    await rig.run(2 * PASS_MS);
    expect(rig.counts()).toEqual([340, 340, 340, 0]);
    expect(HOLDERS.map((node) => rig.node(node).repair.stats.records)).toEqual([340, 340, 340]);
    const sent = rig.total("recordsSent");
    await rig.run(PASS_MS);
    expect(rig.total("recordsSent")).toBe(sent);
  });

  it("abandons a round of tombstone collection, and completes the next", async () => {
    const rig = new Rig();
    await rig.store(HOLDERS, manyKeys(40), TOMBSTONE);
    rig.onMessage = ({ body }) => {
      if (body.includes('"flush"') && rig.map.shards.length === 1) splitRig(rig, 0, 0);
    };
    await rig.run(ROUND_MS + PASS_MS);
    expect([rig.map.shards.length, rig.total("collectionRounds")]).toEqual([3, 0]);
    expect(rig.counts()).toEqual([40, 40, 40, 0]);
    await rig.run(ROUND_MS);
    expect(rig.counts()).toEqual([0, 0, 0, 0]);
  });

  it("moves only the records of the half that moves", async () => {
    const rig = new Rig();
    const keys = manyKeys(80);
    await rig.store(HOLDERS, keys, VALUE);
    splitRig(rig, 0, 0);
    const moved = keys.filter((key) => shardOfKey(rig.map, toHex(key)) === 2).length;
    const move = { add: 4, remove: 3 };
    rig.change({ type: "begin-move", shard: 2, move });
    expect((await rig.transfers()).copies.get(2)).toBeUndefined();
    rig.change({ type: "finish-move", shard: 2, move, replicas: [1, 2, 4] });
    await rig.run(2 * PASS_MS);
    expect(rig.counts()).toEqual([80, 80, 80 - moved, moved]);
  });

  it("delivers hints from before a split", async () => {
    const world = await QuorumNodes.start();
    world.isolated = [3];
    await Promise.all(NAMES.map((name) => world.node(2).put(name, "v")));
    splitWorld(world, 0, 0);
    world.node(3).map.offer(world.node(1).map.current);
    world.isolated = [];
    for (let round = 0; round < 10 && world.node(2).quorum.hints.count > 0; round += 1)
      await world.pass(500);
    expect(NAMES.map((name) => world.node(3).stored(name))).toEqual(NAMES.map(() => ["v"]));
  });

  it("keeps both halves of a salvaged shard hidden until they are refilled", async () => {
    const rig = new Rig();
    const keys = manyKeys(40);
    await rig.store(HOLDERS, keys, VALUE);
    rig.node(3).disk.isSalvaged = true;
    rig.away.add(2);
    rig.crash(3);
    await rig.run(PASS_MS);
    splitRig(rig, 0);
    const { map, quorum } = rig.node(3);
    map.offer(rig.map);
    expect([...quorum.salvage.shards]).toEqual([0, 1]);
    for (const key of keys) expect(() => quorum.parts.local.read(key)).toThrow(/refilled/);
    rig.away.clear();
    await rig.run(2 * PASS_MS);
    expect([quorum.salvage.isActive, rig.counts()]).toEqual([false, [40, 40, 40, 0]]);
  });
});
