/** The balancer beside nodes that respond but cannot write. */

import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { describeBalancer } from "../../src/cluster/balancer/activity.js";
import { BALANCER_DEFAULTS, Balancer } from "../../src/cluster/balancer/balancer.js";
import type { SplitReport } from "../../src/cluster/balancer/split-obstacles.js";
import { OutgrownDisk } from "../../src/cluster/control/outgrown-disk.js";
import { FEATURE_LEVEL } from "../../src/model/map/feature-level.js";
import { ToyCluster, toyNode } from "./support/toy-cluster.js";

const REPLACE_AFTER_MS = 60_000;
const SHARDS = 8;

/** A toy cluster under a real balancer, with a disk on each node that can hang or fill. */
class Rig {
  readonly cluster: ToyCluster;
  readonly balancer: Balancer;
  readonly hung = new Set<number>();
  /** How many replicas fill each node's disk. Like a quota, it does not show in the free space. */
  readonly fullAt = new Map<number, number>();
  /** The nodes that have no room for the file of a snapshot. */
  readonly tight = new Set<number>();
  readonly #clock = new ManualClock();
  readonly #blockedSinceMs = new Map<number, number>();
  readonly #disks = new Map<number, OutgrownDisk>();

  private constructor(count: number) {
    const nodes = Array.from({ length: count }, (_, at) => toyNode(at + 1));
    this.cluster = new ToyCluster(nodes, SHARDS, 3);
    this.cluster.commonLevel = FEATURE_LEVEL;
    const port = {
      isInCharge: true,
      look: async () => ({ ...this.cluster.facts(), reports: this.#reports() }),
      perform: async (step: Parameters<ToyCluster["perform"]>[0]) => this.cluster.perform(step),
      schedule: (ms: number, callback: () => void) => this.#clock.schedule(ms, callback),
      monotonicMs: () => this.#clock.monotonicMs(),
      onDefect: (error: unknown) => expect.unreachable(String(error)),
    };
    this.balancer = new Balancer(port, { ...BALANCER_DEFAULTS, replaceAfterMs: REPLACE_AFTER_MS });
  }

  static async balanced(count: number): Promise<Rig> {
    const rig = new Rig(count);
    rig.balancer.start();
    await rig.run(2 * REPLACE_AFTER_MS);
    expect(rig.activity).toBe("everything is in its place");
    rig.cluster.moves = 0;
    return rig;
  }

  get activity(): string {
    return describeBalancer(this.balancer.status());
  }

  heldBy(node: number): number {
    return this.cluster.map.shards.filter(({ replicas }) => replicas.includes(node)).length;
  }

  async run(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 250) {
      this.#clock.advance(250);
      await new Promise((resolve) => setImmediate(resolve));
      this.cluster.tick(250);
    }
  }

  #reports(): Map<number, SplitReport> {
    const up = this.cluster.map.nodes.filter(({ number }) => !this.cluster.down.has(number));
    return new Map(up.map(({ number }) => [number, this.#reportOf(number)]));
  }

  #reportOf(node: number): SplitReport {
    const base = {
      version: "",
      featureLevel: FEATURE_LEVEL,
      divergent: [],
      troubles: [],
      shards: [],
    };
    const nowMs = this.#clock.monotonicMs();
    const replicas = this.heldBy(node);
    const capacityBytes = this.fullAt.get(node) ?? Infinity;
    const isFull = replicas >= capacityBytes;
    if (!isFull && !this.hung.has(node)) this.#blockedSinceMs.delete(node);
    else if (!this.#blockedSinceMs.has(node)) this.#blockedSinceMs.set(node, nowMs - 1);
    const blockedMs = nowMs - (this.#blockedSinceMs.get(node) ?? nowMs);
    const disk = this.#disks.get(node) ?? new OutgrownDisk(REPLACE_AFTER_MS);
    this.#disks.set(node, disk);
    if (isFull) disk.noteLackOfSpace();
    const isOutgrown = disk.isOutgrown(blockedMs, () => ({ replicas, capacityBytes }));
    const room = this.tight.has(node) ? { diskBytes: -1 } : undefined;
    return { ...base, blockedMs, isDiskLow: isFull, isOutgrown, room };
  }
}

test("a hung node's replicas are rebuilt after --replace-after; it stays, and gets them back", async () => {
  const rig = await Rig.balanced(4);
  rig.hung.add(3);
  await rig.run(REPLACE_AFTER_MS - 5_000);
  expect(rig.cluster.moves).toBe(0);
  expect(rig.activity).toMatch(
    /^waiting: node node3 cannot write; .*without a write.*repair its disk/,
  );
  await rig.run(5 * REPLACE_AFTER_MS);
  expect(rig.heldBy(3)).toBe(0);
  expect(rig.cluster.map.nodes.map(({ state }) => state)).toEqual(Array(4).fill("active"));
  expect(rig.activity).toContain("never removed automatically");
  rig.hung.clear();
  await rig.run(REPLACE_AFTER_MS);
  expect(rig.heldBy(3)).toBeGreaterThan(SHARDS / 2);
});

test("a node that cannot write receives no replica", async () => {
  const rig = await Rig.balanced(3);
  rig.hung.add(4);
  rig.cluster.addNode(toyNode(4));
  await rig.run(REPLACE_AFTER_MS / 2);
  expect(rig.cluster.moves).toBe(0);
  expect(rig.activity).toContain("rebalancing waits for node node4, which cannot write");
});

test.each(["stall", "fill"])(
  "no replica moves when all disks %s together, nor while they recover one by one",
  async (fault) => {
    const rig = await Rig.balanced(5);
    const nodes = [1, 2, 3, 4, 5];
    for (const node of nodes) {
      if (fault === "stall") rig.hung.add(node);
      else rig.fullAt.set(node, 1);
    }
    await rig.run(3 * REPLACE_AFTER_MS);
    expect(rig.activity).toBe("waiting: nodes node1, node2, node3, node4 and node5 cannot write");
    for (const node of nodes) {
      rig.hung.delete(node);
      rig.fullAt.delete(node);
      await rig.run(REPLACE_AFTER_MS / 4);
    }
    expect(rig.cluster.moves).toBe(0);
    expect(rig.activity).toBe("everything is in its place");
  },
);

test.each([1, 4, 6])(
  "adding nodes relieves a cluster whose disks are all full (%i added)",
  async (count) => {
    const rig = await Rig.balanced(3);
    for (const node of [1, 2, 3]) rig.fullAt.set(node, SHARDS);
    await rig.run(2 * REPLACE_AFTER_MS);
    for (let node = 4; node < 4 + count; node += 1) rig.cluster.addNode(toyNode(node));
    await rig.run(REPLACE_AFTER_MS / 2);
    for (const node of [1, 2, 3]) expect(rig.heldBy(node)).toBeLessThan(SHARDS);
    expect(rig.activity).toBe("everything is in its place");
  },
);

test("adding a node relieves one that has long been full, although the others have little room", async () => {
  const rig = await Rig.balanced(3);
  rig.fullAt.set(3, SHARDS);
  for (const node of [1, 2, 3]) rig.tight.add(node);
  await rig.run(2 * REPLACE_AFTER_MS);
  rig.cluster.addNode(toyNode(4));
  await rig.run(REPLACE_AFTER_MS / 2);
  for (const node of [1, 2, 3]) expect(rig.heldBy(node)).toBeLessThan(SHARDS);
});

test("without a new node, a full node's replicas wait for room to send them", async () => {
  const rig = await Rig.balanced(3);
  rig.cluster.addNode(toyNode(4));
  await rig.run(REPLACE_AFTER_MS);
  const { moves } = rig.cluster;
  rig.fullAt.set(4, 1);
  for (const node of [1, 2, 3]) rig.tight.add(node);
  await rig.run(2 * REPLACE_AFTER_MS);
  expect(rig.cluster.moves).toBe(moves);
});

test("a full node does not lose and regain replicas in a loop, and regains them on a larger disk", async () => {
  const rig = await Rig.balanced(4);
  rig.fullAt.set(3, 2);
  await rig.run(2 * REPLACE_AFTER_MS);
  const { moves } = rig.cluster;
  expect(rig.heldBy(3)).toBeLessThan(2);
  await rig.run(10 * REPLACE_AFTER_MS);
  expect(rig.cluster.moves).toBe(moves);
  expect(rig.activity).toContain("node node3, whose replicas have filled its disk before");
  rig.fullAt.set(3, 2 * SHARDS);
  await rig.run(REPLACE_AFTER_MS);
  expect(rig.heldBy(3)).toBeGreaterThan(SHARDS / 2);
});
