import { describe, expect, test } from "vitest";
import type { ClusterFacts } from "../../src/cluster/balancer/facts.js";
import { LeaderPolicy } from "../../src/cluster/balancer/leader-policy.js";
import { planNext } from "../../src/cluster/balancer/plan.js";
import { type LeaderReport, LeaderReporter } from "../../src/cluster/control/leader-report.js";
import { cpuLimit } from "../../src/model/cpu-usage.js";
import type { MapNode } from "../../src/model/map/cluster-map.js";
import { ToyCluster, toyNode } from "./support/toy-cluster.js";

/** A demand of 1 saturates a node that leads all shards. */
class LoadedCluster extends ToyCluster {
  policy: LeaderPolicy | undefined;
  steps = 0;
  readonly unfit = new Set<number>();
  followerCost = 0.3;
  speed = 1;
  /** The extra cost of each leading node beyond the first. */
  overhead = 0;
  shareOf = (_shard: number): number => 1 / this.shards.length;
  #nowMs = 0;

  constructor(nodes: readonly Partial<MapNode>[] = [{}, {}, {}], shards = 12) {
    super(
      nodes.map((more, at) => toyNode(at + 1, more)),
      shards,
      3,
    );
  }

  get leads(): number[] {
    return this.map.nodes.map(
      (node) => this.shards.filter((one) => one.leader === node.number).length,
    );
  }

  run(seconds: number, demand: number): number[] {
    for (let second = 0; second < seconds; second += 3) {
      this.#nowMs += 3_000;
      this.tick(3_000);
      const facts = { ...this.facts(), unfit: this.unfit, leaderReports: this.#reports(demand) };
      this.policy ??= new LeaderPolicy(facts, this.#nowMs);
      const step = this.policy.next(facts, this.#nowMs);
      if (step === undefined) continue;
      this.perform(step);
      this.steps += 1;
    }
    return this.leads;
  }

  #reports(demand: number): Map<number, LeaderReport> {
    const factor = 1 + this.overhead * (this.leads.filter(Boolean).length - 1);
    const costOf = (node: number): number =>
      this.shards.reduce((sum, { leader, voters }, shard) => {
        const cost = leader === node ? 1 : voters.includes(node) ? this.followerCost : 0;
        return sum + factor * cost * this.shareOf(shard);
      }, 0);
    const up = this.map.nodes.map(({ number }) => number).filter((node) => !this.down.has(node));
    const served = Math.min(demand, 1 / Math.max(...up.map(costOf)));
    const reportOf = (node: number): LeaderReport => ({
      placement: "load",
      utilization: served * costOf(node),
      rates: this.shards
        .map((_, shard): [number, number] => [
          shard,
          Math.round(1e5 * this.speed * served * this.shareOf(shard)),
        ])
        .filter(([shard, rate]) => rate > 0 && this.shards[shard]?.leader === node),
      pins: [],
    });
    return new Map(up.map((node) => [node, reportOf(node)]));
  }
}

/** Lets the balancer place the replicas, and the leaders evenly. */
function placeReplicas(cluster: ToyCluster, check?: (facts: ClusterFacts) => void): void {
  for (let turn = 0; turn < 2_000; turn += 1) {
    cluster.tick(100);
    check?.(cluster.facts());
    const plan = planNext(cluster.facts(), { caughtUpLag: 1000, replaceAfterMs: Infinity });
    if (plan.type === "even") return;
    if (plan.type === "step") cluster.perform(plan.step);
  }
  throw new Error("the replicas do not settle");
}

describe("leader placement by load", () => {
  test("spreads leaders over as many nodes as the load needs, and consolidates them when it drops", () => {
    const cluster = new LoadedCluster();
    expect(cluster.run(120, 0.8)).toEqual([12, 0, 0]);
    expect(cluster.run(120, 1.2)).toEqual([6, 6, 0]);
    expect(cluster.run(120, 3)).toEqual([4, 4, 4]);
    expect(cluster.run(120, 0.7)).toEqual([6, 6, 0]);
    expect(cluster.run(120, 0.3)).toEqual([12, 0, 0]);
    expect(cluster.steps).toBe(4);
  });

  test.each([6, 18, 45, 90, 600])(
    "does not keep moving leaders when the load alternates every %d s",
    (seconds) => {
      const cluster = new LoadedCluster(undefined, 2);
      const hour = (): number => {
        cluster.steps = 0;
        for (let at = 0; at < 3_600 / seconds; at += 1) cluster.run(seconds, at % 2 ? 0.1 : 1.2);
        return cluster.steps;
      };
      expect(hour()).toBeLessThanOrEqual(10);
      expect(hour()).toBeLessThanOrEqual(4);
    },
  );

  test("reverts a spread of leaders that lowers capacity, and backs off", () => {
    const cluster = new LoadedCluster(undefined, 2);
    cluster.overhead = 1;
    expect(cluster.run(3_600, 2)).toEqual([2, 0, 0]);
    expect(cluster.steps).toBe(10);
  });

  test("moves no leader when followers are nearly as busy as leaders, or one shard has all the load", () => {
    const [busy, skewed] = [new LoadedCluster(), new LoadedCluster()];
    busy.followerCost = 0.85;
    skewed.shareOf = (shard) => Number(shard === 3);
    for (const cluster of [busy, skewed]) cluster.run(60, 2);
    expect([busy.steps, skewed.steps]).toEqual([0, 0]);
  });

  test("waits while a saturated node's throughput is still rising", () => {
    const cluster = new LoadedCluster();
    for (cluster.speed = 0.1; cluster.speed < 1; cluster.speed *= 1.2) cluster.run(3, 2);
    expect(cluster.steps).toBe(0);
    expect(cluster.run(9, 2)).toEqual([6, 6, 0]);
  });

  test("separates two hot shards, and moves no idle one", () => {
    const cluster = new LoadedCluster();
    cluster.shareOf = (shard) => (shard < 2 ? 0.5 : 0);
    expect(cluster.run(60, 2)).toEqual([11, 1, 0]);
  });

  test.each<[string, (cluster: LoadedCluster) => unknown]>([
    ["is down", (cluster) => cluster.down.add(2)],
    ["has an unhealthy disk", (cluster) => cluster.unfit.add(2)],
    ["is leaving", (cluster) => cluster.setState(2, "draining")],
    ["lags", (cluster) => cluster.shards.map(({ lag }) => lag.set(2, 1e9))],
  ])("avoids a node that %s", (_title, impair) => {
    const cluster = new LoadedCluster();
    impair(cluster);
    expect(cluster.run(90, 3)).toEqual([6, 0, 6]);
  });

  test("prefers another zone", () => {
    const cluster = new LoadedCluster([{ zone: "a" }, { zone: "a" }, { zone: "b" }]);
    expect(cluster.run(60, 1.2)).toEqual([6, 0, 6]);
  });

  test("moves the 1,024 leaders of a leaving node in one step", () => {
    const cluster = new LoadedCluster(undefined, 1024);
    cluster.setState(1, "draining");
    expect(cluster.run(3, 0)).toEqual([0, 1024, 0]);
  });

  test("a newly started balancer leaves the leaders of a saturated cluster spread out", () => {
    const cluster = new LoadedCluster();
    cluster.run(120, 3);
    cluster.policy = undefined;
    expect([cluster.run(300, 3), cluster.steps]).toEqual([[4, 4, 4], 2]);
    expect(cluster.run(90, 0)).toEqual([12, 0, 0]);
  });

  test("consolidates leaders when idle and spreads them under load, with more nodes than replicas per shard", () => {
    const cluster = new LoadedCluster([{}, {}, {}, {}, {}, {}], 24);
    placeReplicas(cluster);
    expect(cluster.run(60, 0).filter(Boolean).length).toBeLessThanOrEqual(4);
    expect(Math.max(...cluster.run(300, 10))).toBeLessThanOrEqual(5);
  });
});

test("no two voters of a shard share a machine while nodes are added to the machines", () => {
  const zones = ["a", "b", "c", "c", "b", "a", "b", "a", "c"];
  const cluster = new LoadedCluster(zones.map((zone) => ({ zone })));
  let fewest = 3;
  placeReplicas(cluster, ({ shards }) => {
    for (const { voters } of shards.values()) {
      fewest = Math.min(fewest, new Set(voters.map((node) => zones[node - 1])).size);
    }
  });
  expect(fewest).toBe(3);
  expect(new Set(cluster.shards.flatMap(({ voters }) => voters)).size).toBe(9);
});

test.each([
  ["the main thread", { threadMs: 1_000, processMs: 3_000, cores: 8 }, 0.5],
  ["a CPU limit", { threadMs: 500, processMs: 900, cores: 0.5 }, 0.9],
])("utilization is bounded by %s", (_title, usage, utilization) => {
  let nowMs = 0;
  const reporter = new LeaderReporter({
    placement: "load",
    clock: { monotonicMs: () => nowMs },
    cpuUsage: () => (nowMs === 0 ? { ...usage, threadMs: 0, processMs: 0 } : usage),
    replicas: { replicas: () => [{ shard: 7, requests: 100 }] },
  });
  nowMs = 2_000;
  expect(reporter.report()).toMatchObject({ utilization, rates: [[7, 50]] });
});

test.each<[string, Record<string, string>, number]>([
  ["", {}, Infinity],
  ["0::/\n", { "cpu.max": "max 100000\n" }, Infinity],
  ["0::/\n", { "cpu.max": "50000 100000\n" }, 0.5],
  ["0::/a/b\n", { "a/cpu.max": "50000 100000\n", "a/b/cpu.max": "200000 100000\n" }, 0.5],
  ["1:cpu:/\n", { "cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100\n" }, Infinity],
  [
    "3:cpuset:/\n2:cpu,cpuacct:/docker/x\n0::/\n",
    { "cpu/cpu.cfs_quota_us": "25\n", "cpu/cpu.cfs_period_us": "100\n" },
    0.25,
  ],
])("the CPU limit for cgroups %j with the files %j is %d", (groups, files, cores) => {
  const read = (path: string): string =>
    path === "/proc/self/cgroup" ? groups : (files[path.replace("/sys/fs/cgroup/", "")] ?? "");
  expect(cpuLimit(read)).toBe(cores);
});
