import { expect, test } from "vitest";
import type { Plan } from "../../src/cluster/balancer/facts.js";
import { planNext } from "../../src/cluster/balancer/plan.js";
import { applyMapCommand } from "../../src/model/map/apply-map-command.js";
import type { MapCommand } from "../../src/model/map/map-command.js";
import type { QuorumTransfers } from "../../src/quorum/repair/transfers.js";
import { ToyCluster, toyNode } from "./support/toy-cluster.js";

function quorumCluster(): ToyCluster {
  const cluster = new ToyCluster(
    [1, 2, 3, 4, 5].map((number) => toyNode(number)),
    1,
    3,
  );
  const quorum = { r: 1, w: 1, sloppy: false };
  cluster.map = { ...cluster.map, keyspaces: [{ name: "q", number: 1, defaultTtlMs: 0, quorum }] };
  return cluster;
}

function run(cluster: ToyCluster, transfers: Partial<QuorumTransfers> = {}): Plan {
  for (let turn = 0; ; turn++) {
    cluster.tick(1_000);
    const quorumTransfers = {
      epoch: cluster.map.epoch,
      copies: new Map([[0, undefined]]),
      departures: new Map(),
      ...transfers,
    };
    const plan = planNext(
      { ...cluster.facts(), quorumTransfers },
      { caughtUpLag: 1000, replaceAfterMs: 5_000 },
    );
    if (turn === 60) return plan;
    if (plan.type === "step") cluster.perform(plan.step);
  }
}

function states({ map }: ToyCluster): string[] {
  return map.nodes.slice(0, 2).map(({ state }) => state);
}

test("a shard's voters change only after its quorum data has been copied for the current cluster map", () => {
  const cluster = quorumCluster();
  cluster.setState(1, "draining");
  expect(run(cluster, { copies: new Map([[0, "copying"]]) })).toEqual({
    type: "wait",
    reason: "shard 0: copying",
  });
  run(cluster, { epoch: 0 });
  expect(cluster.shards[0]?.voters).toEqual([1, 2, 3]);
  run(cluster);
  expect(cluster.shards[0]?.voters).not.toContain(1);
});

test("unreachable nodes are replaced, but are removed only after handing over their quorum data or by force", () => {
  const cluster = quorumCluster();
  const apply = (command: MapCommand): void => {
    cluster.map = applyMapCommand(cluster.map, command).map ?? cluster.map;
  };
  for (const node of [1, 2]) {
    cluster.down.add(node);
    expect(run(cluster, { departures: new Map([[1, "absent"]]) })).toEqual({
      type: "wait",
      reason: "absent",
    });
  }
  expect(cluster.shards[0]?.voters.toSorted((a, b) => a - b)).toEqual([3, 4, 5]);
  // Cancelling a removal also withdraws the force.
  apply({ type: "force-leave", node: 2 });
  apply({ type: "set-node-state", node: 2, state: "active" });
  run(cluster, { departures: new Map([[1, undefined]]) });
  expect(states(cluster)).toEqual(["left", "draining"]);
  apply({ type: "force-leave", node: 2 });
  run(cluster);
  expect(states(cluster)).toEqual(["left", "left"]);
});
