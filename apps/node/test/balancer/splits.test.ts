import { describe, expect, test } from "vitest";
import { growthObstacle, type SplitReport } from "../../src/cluster/balancer/split-obstacles.js";
import { SplitProgress } from "../../src/cluster/balancer/split-progress.js";
import { decodeMap, encodeMap } from "../../src/model/map/map-schema.js";
import { layoutAt, layoutOf } from "../../src/model/map/shard-layout.js";
import { SplittingCluster } from "./support/splitting-cluster.js";

const GIB = 1024 ** 3;
const stepOf = (step: object) => ({ type: "step", step });
const waitFor = (reason: RegExp) => ({ type: "wait", reason: expect.stringMatching(reason) });
const obstacle = (reason: RegExp) => ({ ...waitFor(reason), isSplitObstacle: true });

describe("splits in the cluster map", () => {
  test("new shards get the next free numbers, and their ancestry is recorded", () => {
    const cluster = new SplittingCluster(3, 2);
    cluster.grow(5);
    cluster.settle();
    const layout = layoutOf(decodeMap(encodeMap(cluster.map)));
    expect(layout.order).toEqual([0, 4, 2, 1, 3]);
    expect(layout.sizes).toEqual([1, 2, 2, 2, 1]);
    expect(layout.rangeOf(3)).toEqual({ start: 3n << 62n, end: 1n << 64n });
    expect([0, 1, 2].map((shard) => layout.generationOf(shard))).toEqual([4, 3, 0]);
    expect([layout.descendantsOf(0), layout.descendantsOf(0, 2)]).toEqual([[2, 4], [4]]);
    expect([layout.foundingCount, layout.foundingAncestorOf(3)]).toEqual([2, 1]);
    expect(layoutAt(cluster.map, 3).order).toEqual([0, 2, 1]);
    expect(cluster.map.growth).toBeUndefined();
  });

  test("a lower shard count, a count above the limit and overlapping changes are refused", () => {
    const cluster = new SplittingCluster(3, 4);
    expect(() => cluster.grow(3)).toThrow(/has 4 shards, and shards cannot be merged/);
    expect(() => cluster.grow(1025)).toThrow(/at most 1024/);
    cluster.apply({ type: "begin-split", shard: 0 });
    expect(() => cluster.apply({ type: "begin-split", shard: 1 })).toThrow(/0 is being split/);
    const move = { add: undefined, remove: 1 };
    expect(() => cluster.apply({ type: "begin-move", shard: 0, move })).toThrow(/being split/);
  });

  test("a cancelled split attempt cannot finish or cancel the next attempt", () => {
    const cluster = new SplittingCluster(3, 1);
    cluster.apply({ type: "begin-split", shard: 0 });
    const first = { shard: 0, epoch: cluster.map.epoch };
    cluster.apply({ type: "cancel-split", ...first });
    cluster.apply({ type: "begin-split", shard: 0 });
    const late = {
      type: "finish-split",
      ...first,
      index: 99,
      revision: 99,
      founders: [1],
    } as const;
    expect(() => cluster.apply(late)).toThrow(/no such split/);
    cluster.apply({ type: "cancel-split", ...first });
    cluster.finishSplit();
    expect(() => cluster.apply(late)).toThrow(/no such split/);
    expect(cluster.map.shards).toHaveLength(2);
  });

  test("turning automatic splits off keeps a requested shard count, unless growth is stopped explicitly", () => {
    const cluster = new SplittingCluster(3, "auto");
    cluster.apply({ type: "grow-shards", target: 2, reason: "size" });
    cluster.apply({ type: "set-auto-split", isOn: false });
    expect(cluster.map.growth).toBeUndefined();
    cluster.grow(4);
    cluster.apply({ type: "set-auto-split", isOn: false });
    expect(cluster.map.growth?.target).toBe(4);
    cluster.apply({ type: "set-auto-split", isOn: false, stopsGrowth: true });
    expect(cluster.map.growth).toBeUndefined();
  });
});

describe("the balancer", () => {
  test.each([
    [6, 1, 16],
    [5, 3, 7],
    [7, 5, 23],
  ])("on %i nodes, grows from %i to %i shards and converges", (nodes, from, to) => {
    const cluster = new SplittingCluster(nodes, from);
    cluster.grow(to);
    expect(cluster.settle()).toEqual({ type: "even" });
    const { sizes } = layoutOf(cluster.map);
    expect(sizes).toHaveLength(to);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(2);
    const held = cluster.map.nodes.map(({ number }) =>
      cluster.map.shards.reduce(
        (sum, one) => sum + (one.replicas.includes(number) ? (sizes[one.shard] ?? 0) : 0),
        0,
      ),
    );
    const share = held.reduce((a, b) => a + b) / nodes;
    expect(Math.max(...held)).toBeLessThanOrEqual(Math.ceil(1.1 * share) + 1);
  });

  test("starts no split while paused, or while the shard is still sealed or cleaning up after its last split", () => {
    const cluster = new SplittingCluster(3, 1);
    cluster.grow(4);
    cluster.apply({ type: "pause-balancer", isPaused: true });
    expect(cluster.plan()).toEqual(waitFor(/paused/));
    cluster.apply({ type: "pause-balancer", isPaused: false });
    cluster.apply({ type: "begin-split", shard: 0 });
    cluster.finishSplit();
    for (const parent of [{ isTrimming: true }, { isSealed: true }, { generation: 0 }]) {
      cluster.statusOf = (shard) => (shard === 0 ? parent : {});
      expect(cluster.plan()).toEqual(stepOf({ type: "begin-split", shard: 1 }));
    }
    cluster.statusOf = () => ({ isTrimming: true });
    expect(cluster.settle()).toEqual(waitFor(/removing the keys/));
  });

  test("finishes the current split when a node leaves, then moves its replicas, and then resumes splitting", () => {
    const cluster = new SplittingCluster(3, 2);
    cluster.grow(4);
    cluster.apply({ type: "begin-split", shard: 0 });
    cluster.addNode();
    cluster.down.add(3);
    cluster.apply({ type: "set-node-state", node: 3, state: "draining" });
    expect(cluster.plan()).toEqual(waitFor(/shard 0 is being split/));
    const repair = { type: "begin-move", add: 4, remove: 3 };
    expect(cluster.plan({ stalled: new Set([0]) })).toEqual(stepOf({ ...repair, shard: 1 }));
    cluster.finishSplit();
    cluster.statusOf = () => ({ isTrimming: true });
    expect(cluster.plan()).toEqual(stepOf({ ...repair, shard: 0 }));
    cluster.statusOf = () => ({});
    expect(cluster.settle()).toEqual({ type: "even" });
    expect([cluster.map.shards.length, cluster.map.nodes[2]?.state]).toEqual([4, "left"]);
  });

  test.each<[Partial<SplitReport> | "down", RegExp]>([
    ["down", /node n2, which has a replica of shard 0, is not responding/],
    [{ version: "2" }, /finish the upgrade first/],
    [
      {
        troubles: [
          { kind: "damaged-replica", shard: 0, meaning: "shard 0 is damaged on this node: x" },
        ],
      },
      /n2 reports that shard 0 is damaged/,
    ],
    [{ divergent: [{ shard: 0, node: 2 }] }, /on node n2 differs/],
    [{ room: { diskBytes: GIB / 2 } }, /needs 1280 MiB of disk space.* has 512 MiB/],
    [{ room: { keyMemory: { usedBytes: GIB, maxBytes: 1.5 * GIB } } }, /1024 MiB of key memory/],
    [{ writeRate: 1 }, /near its memory limit/],
  ])("refuses to add shards and postpones splits with %j", (report, message) => {
    const cluster = new SplittingCluster(3, 1);
    cluster.statusOf = () => ({ keys: 10, liveBytes: GIB });
    expect(growthObstacle(cluster.facts().reports, cluster.map, 2)).toBeUndefined();
    if (report === "down") cluster.down.add(2);
    else cluster.reports.set(2, report);
    expect(growthObstacle(cluster.facts().reports, cluster.map, 2)).toMatch(message);
    cluster.grow(2);
    expect(cluster.plan({ placement: "load" })).toEqual(obstacle(message));
  });

  test("does not reserve the same disk space for two splits", () => {
    const cluster = new SplittingCluster(3, 2);
    cluster.reports.set(1, { room: { diskBytes: 1.5 * GIB } });
    cluster.statusOf = (shard) => ({ liveBytes: GIB, isTrimming: shard === 1 });
    expect(growthObstacle(cluster.facts().reports, cluster.map, 3)).toMatch(/has 512 MiB/);
  });

  test.each(["memory", "disk"])(
    "delays a split to leave %s for writes while an earlier split is being cleaned up",
    (kind) => {
      const cluster = new SplittingCluster(3, 4);
      cluster.grow(8);
      const planWith = (free: number, isTrimming: boolean) => {
        cluster.statusOf = (shard) => ({
          keys: 1,
          liveBytes: 100,
          isTrimming: isTrimming && shard === 3,
        });
        const keyMemory = { usedBytes: 400, maxBytes: 400 + free };
        const room = kind === "memory" ? { keyMemory } : { diskBytes: free + 100 };
        cluster.reports.set(2, { room });
        return cluster.plan({ placement: "load" });
      };
      // Even a lack of room is no obstacle while more is being freed.
      for (const free of [50, 150])
        expect(planWith(free, true)).toEqual(waitFor(/^node n2 is freeing/));
      expect(planWith(150, false)).toMatchObject({ step: { type: "begin-split", shard: 0 } });
      expect(planWith(400, true)).toMatchObject({ step: { type: "begin-split", shard: 0 } });
    },
  );

  test("excludes the index of quorum keyspaces from the memory that a split needs", () => {
    const cluster = new SplittingCluster(3, 1);
    cluster.statusOf = () => ({ keys: 1_000 });
    cluster.reports.set(1, {
      room: { keyMemory: { usedBytes: 0.6 * GIB, maxBytes: GIB } },
      quorum: { keys: 10_000_000, tombstones: 0 } as SplitReport["quorum"],
    });
    expect(growthObstacle(cluster.facts().reports, cluster.map, 2)).toBeUndefined();
  });

  test("reports a slow split, and backs off after each cancelled split", () => {
    const cluster = new SplittingCluster(3, 1);
    const progress = new SplitProgress();
    cluster.grow(2);
    cluster.statusOf = () => ({ splitProblem: "no clone" });
    let nowMs = 0;
    const after = (ms: number) => progress.assess(cluster.facts(), (nowMs += ms));
    for (const delayMs of [2_000, 4_000]) {
      cluster.apply({ type: "begin-split", shard: 0 });
      progress.begun(0, 1);
      expect(after(0).stalled.size).toBe(0);
      expect(after(30_000).stalled.get(0)).toEqual({
        kind: "split",
        shard: 0,
        meaning: "shard 0 is being split: no clone",
      });
      cluster.apply({ type: "cancel-split", shard: 0, epoch: cluster.map.epoch, failure: "a; b" });
      expect(after(0).stalled.size).toBe(0);
      expect(after(delayMs - 1).splitBackoff).toMatch(/cancelled \(a, b\)/);
      expect(after(1).splitBackoff).toBeUndefined();
    }
  });
});

describe("automatic splits", () => {
  const reasonsOf = ({ map }: SplittingCluster) =>
    map.shards.flatMap(({ origin }) => origin?.reason ?? []);
  const shareOf = ({ map }: SplittingCluster, shard: number): number => {
    const { start, end } = layoutOf(map).rangeOf(shard);
    return Number(end - start) / 2 ** 64;
  };

  test("are triggered by shard size, but only when enabled", () => {
    const cluster = new SplittingCluster(3, 3);
    cluster.statusOf = (shard) => ({ liveBytes: 10 * GIB * shareOf(cluster, shard) });
    cluster.settle();
    expect(cluster.map.shards).toHaveLength(3);
    cluster.apply({ type: "set-auto-split", isOn: true });
    cluster.settle();
    expect(reasonsOf(cluster)).toEqual(Array.from({ length: 9 }, () => "size"));
  });

  test("are triggered by key count only if the index is in memory", () => {
    const cluster = new SplittingCluster(3, "auto");
    cluster.statusOf = (shard) => ({ keys: 1.5e6 * shareOf(cluster, shard) });
    cluster.settle();
    expect(reasonsOf(cluster)).toEqual([]);
    cluster.reports.set(2, { room: { keyMemory: { usedBytes: 1, maxBytes: GIB } } });
    cluster.settle();
    expect(reasonsOf(cluster)).toEqual(["keys"]);
  });

  test.each(["keys", "size"])(
    "happen before a shard outgrows a small node's limit on %s",
    (reason) => {
      const cluster = new SplittingCluster(3, "auto");
      const counts = [0, 10, 15, 30, 60, 90, 100].map((percent) => {
        cluster.statusOf = (shard) => {
          const part = 1_000 * percent * shareOf(cluster, shard);
          return { keys: part, liveBytes: part };
        };
        const keyMemory = { usedBytes: percent, maxBytes: 100 };
        const diskBytes = 1_000 * (100 - percent);
        cluster.reports.set(2, { room: reason === "keys" ? { keyMemory } : { diskBytes } });
        expect(cluster.settle()).toEqual({ type: "even" });
        return cluster.map.shards.length;
      });
      expect(counts).toEqual([1, 1, 2, 4, 8, 8, 8]);
      expect(new Set(reasonsOf(cluster))).toEqual(new Set([reason]));
    },
  );

  test("say what to do about a shard that has outgrown half of the key memory", () => {
    const cluster = new SplittingCluster(3, "auto");
    cluster.statusOf = (shard) => ({ keys: 1_000 * shareOf(cluster, shard) });
    const limitTo = (maxBytes: number) =>
      cluster.reports.set(2, { room: { keyMemory: { usedBytes: GIB, maxBytes } } });
    limitTo(1.5 * GIB);
    expect(cluster.settle()).toEqual(
      obstacle(/^node n2 .* restart it with --max-key-memory above 2048 MiB/),
    );
    limitTo(2 * GIB + 1);
    expect(cluster.settle()).toEqual({ type: "even" });
    expect(reasonsOf(cluster)).toEqual(["keys", "keys", "keys"]);
  });

  test("do not begin because other files have filled a disk", () => {
    const cluster = new SplittingCluster(3, "auto");
    cluster.statusOf = () => ({ liveBytes: 1_000 });
    cluster.reports.set(2, { room: { diskBytes: -5 } });
    expect(cluster.settle()).toEqual({ type: "even" });
  });

  test("end after one split if all data has one hash tag", () => {
    const cluster = new SplittingCluster(3, "auto");
    cluster.statusOf = (shard) => ({
      liveBytes: layoutOf(cluster.map).shardOf("{tag}") === shard ? 500 * GIB : 0,
    });
    expect(cluster.settle()).toEqual({ type: "even" });
    expect(cluster.map.shards).toHaveLength(2);
  });

  /** Lets time pass, and returns the number of shards. */
  const run = (cluster: SplittingCluster, seconds: number, utilization = 0): number => {
    cluster.utilization = utilization;
    const endMs = cluster.nowMs + 1000 * seconds;
    for (; cluster.nowMs < endMs; cluster.nowMs += 10_000) cluster.settle();
    return cluster.map.shards.length;
  };
  const leave = (cluster: SplittingCluster, node: number): void =>
    cluster.apply({ type: "set-node-state", node, state: "draining" });

  test.each([
    [1, 3, 1],
    [3, 3, 1],
    [5, 5, 1],
    [5, 3, 8],
    [9, 3, 16],
    [2, 1, 8],
  ])(
    "are not needed by %i founders with %i replicas, who begin with %i",
    (nodes, factor, count) => {
      const cluster = new SplittingCluster(nodes, "auto", factor);
      expect([cluster.map.shards.length, run(cluster, 4_000)]).toEqual([count, count]);
    },
  );

  test("are triggered once nodes have outnumbered the replication factor for an hour", () => {
    const cluster = new SplittingCluster(3, "auto");
    run(cluster, 7_200);
    cluster.addNode();
    expect(run(cluster, 1_800)).toBe(1);
    // A restart does not begin the hour again.
    cluster.down.add(4);
    run(cluster, 60);
    cluster.down.clear();
    expect([run(cluster, 1_730), run(cluster, 20)]).toEqual([1, 8]);
    expect(reasonsOf(cluster)).toEqual(Array.from({ length: 7 }, () => "nodes"));
  });

  test.each([
    [3, 1],
    [6, 8],
  ])("are not triggered by replacing %i nodes in turn, each joining first", (nodes, shards) => {
    const cluster = new SplittingCluster(nodes, "auto");
    run(cluster, 7_200);
    cluster.addNode();
    for (let old = 1; old <= nodes; old += 1) {
      run(cluster, 1_500);
      // The next node joins before this one leaves, so the surplus never ends.
      if (old < nodes) cluster.addNode();
      leave(cluster, old);
    }
    expect(run(cluster, 7_200)).toBe(shards);
  });

  test("are not triggered by the replacement of a dead node, even if that returns briefly", () => {
    const cluster = new SplittingCluster(3, "auto");
    run(cluster, 7_200);
    cluster.down.add(3);
    cluster.addNode();
    run(cluster, 7_200);
    cluster.down.clear();
    expect(run(cluster, 600)).toBe(1);
  });

  test("are not triggered by load while every node has every shard", () => {
    expect(run(new SplittingCluster(3, "auto"), 7_200, 1)).toBe(1);
  });

  test("are triggered by five minutes of saturation, until there is one shard per node", () => {
    const cluster = new SplittingCluster(3, "auto");
    cluster.addNode();
    const loads = [
      [290, 1],
      [30, 0.5],
      [290, 1],
      [30, 1],
      [2_000, 1],
    ] as const;
    const counts = loads.map(([seconds, utilization]) => run(cluster, seconds, utilization));
    expect(counts).toEqual([1, 1, 1, 2, 4]);
    expect(reasonsOf(cluster)).toEqual(["load", "load", "load"]);
  });
});
