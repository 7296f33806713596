import { expect, test } from "vitest";
import type { Step } from "../../src/cluster/balancer/facts.js";
import { SplittingCluster } from "./support/splitting-cluster.js";

function nextSteps(cluster: SplittingCluster): readonly Step[] {
  const plan = cluster.plan();
  return plan.type === "step" ? [plan.step, ...(plan.more ?? [])] : [];
}

function nextMoves(cluster: SplittingCluster) {
  return nextSteps(cluster).filter((step) => step.type === "begin-move");
}

function grown(nodes: number, added: number): SplittingCluster {
  const cluster = new SplittingCluster(nodes, 4 * nodes);
  for (let count = 0; count < added; count++) cluster.addNode();
  return cluster;
}

test("a small cluster moves one shard at a time", () => {
  expect(nextSteps(grown(4, 3))).toHaveLength(1);
});

test("a large cluster fills all new nodes at once, and no node takes part in two copies", () => {
  const cluster = grown(30, 3);
  const moves = nextMoves(cluster);
  expect(new Set(moves.map(({ add }) => add))).toEqual(new Set([31, 32, 33]));
  const { shards } = cluster.facts();
  const involved = moves.flatMap(({ shard, add }) => [add, shards.get(shard)?.leader]);
  expect(new Set(involved).size).toBe(2 * moves.length);
});

test("at most a quarter of the nodes receive a new replica at the same time", () => {
  expect(nextMoves(grown(16, 16))).toHaveLength(8);
});

test("replica moves in one batch advance together, and no other move starts meanwhile", () => {
  const cluster = grown(30, 3);
  const moves = nextMoves(cluster);
  for (const { shard, add, remove } of moves) {
    cluster.apply({ type: "begin-move", shard, move: { add, remove } });
  }
  const learners = moves.map(({ shard, add }) => ({ type: "add-learner", shard, node: add }));
  expect(nextSteps(cluster)).toEqual(learners);
});

test("a batch of moves that drains a node includes no moves that only balance load", () => {
  const cluster = grown(30, 3);
  cluster.apply({ type: "set-node-state", node: 1, state: "draining" });
  expect(new Set(nextMoves(cluster).map(({ remove }) => remove))).toEqual(new Set([1]));
});

test("with a quorum keyspace, no replica move finishes while another in its batch is still copying", () => {
  const cluster = grown(30, 3);
  const quorum = { r: "quorum", w: "quorum", sloppy: false } as const;
  cluster.apply({
    type: "create-quorum-keyspace",
    name: "q",
    defaultTtlMs: 0,
    quorum,
    secret: "s",
  });
  const moves = nextMoves(cluster);
  const after = new Map<number, number[]>();
  for (const { shard, add = 0, remove } of moves) {
    const kept = cluster.map.shards[shard]?.replicas.filter((node) => node !== remove) ?? [];
    after.set(shard, [...kept, add]);
    cluster.apply({ type: "begin-move", shard, move: { add, remove } });
  }
  const typesWith = (done: readonly { shard: number }[]) => {
    cluster.statusOf = (shard) =>
      done.some((move) => move.shard === shard) ? { voters: after.get(shard) ?? [] } : {};
    return nextSteps(cluster).map(({ type }) => type);
  };
  expect(typesWith(moves.slice(1))).toEqual(["add-learner"]);
  expect(typesWith(moves)).toEqual(moves.map(() => "finish-move"));
});

test("even a small cluster updates all preferred leaders at once, so that a later plan cannot undo some", () => {
  const cluster = new SplittingCluster(6, 24);
  cluster.settle();
  for (const { shard, replicas } of cluster.map.shards) {
    cluster.apply({
      type: "set-replica-order",
      shard,
      replicas: replicas.toSorted((a, b) => a - b),
    });
  }
  const preferences = () => nextSteps(cluster).filter((step) => step.type === "prefer");
  const steps = preferences();
  expect(steps.length).toBeGreaterThan(1);
  for (const step of steps) cluster.apply({ ...step, type: "set-replica-order" });
  expect(preferences()).toEqual([]);
});
