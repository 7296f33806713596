/** Lets every minority of small layouts stay dead, and checks the cluster before any node returns. */
import assert from "node:assert/strict";
import { describe, expect, test } from "vitest";
import type { MapNode } from "../../src/model/map/cluster-map.js";
import {
  advance,
  clusterOf,
  copyOf,
  type Layout,
  liveReplicas,
  lose,
  nodeOn,
  settle,
} from "./support/layouts.js";
import type { ToyCluster } from "./support/toy-cluster.js";

const LAYOUTS: readonly Layout[] = [
  { hosts: "abcde" },
  { hosts: "aaaaa" },
  { hosts: "abcdef", factor: 5 },
  { hosts: "abcdefg", factor: 5 },
  { hosts: "abcdef", zones: "xxyyzz" },
  { hosts: "abcde", zones: "xxyyz" },
  { hosts: "aabc" },
  { hosts: "aabbcc" },
  { hosts: "aaabcd" },
  { hosts: "aabbccdd" },
  { hosts: "aabccd", zones: "xxxyyz" },
  { hosts: "aabbcc", zones: "xxxxyy" },
];

/** What is in progress when the nodes fail. It may stop some of them early. */
const SITUATIONS: Record<string, (cluster: ToyCluster, dead: readonly number[]) => void> = {
  "at rest": () => undefined,
  "during a join": (cluster) => cluster.addNode(nodeOn(cluster.map.nodes.length + 1, "j")),
  "during a leave": (cluster) => cluster.setState(1, "draining"),
  "during a change of replication": (cluster) => {
    const replicationFactor = cluster.map.replicationFactor === 3 ? 5 : 3;
    cluster.map = { ...cluster.map, replicationFactor };
  },
  "during a rebuild": (cluster, dead) => lose(cluster, dead.slice(0, 1)),
};

function minoritiesOf(count: number): number[][] {
  const numbers = Array.from({ length: count }, (_, at) => at + 1);
  return Array.from({ length: 2 ** count }, (_, bits) =>
    numbers.filter((number) => (bits >> (number - 1)) & 1),
  ).filter(({ length }) => length > 0 && 2 * length < count);
}

const hostOf = ({ raftAddr }: MapNode) => raftAddr[0];
const zoneOf = (node: MapNode) => node.zone || hostOf(node);
const hostsOf = (nodes: readonly MapNode[]) => new Set(nodes.map(hostOf)).size;
const zonesOf = (nodes: readonly MapNode[]) => new Set(nodes.map(zoneOf)).size;
const activeOf = ({ map }: ToyCluster) => map.nodes.filter(({ state }) => state === "active");

function checkOutage(cluster: ToyCluster): void {
  const factor = cluster.map.replicationFactor;
  const active = activeOf(cluster);
  const live = active.filter(({ number }) => !cluster.down.has(number));
  const canHeal = live.length >= factor;
  const needsSilent = [hostOf, zoneOf].some((domainOf) => {
    const domains = new Set(live.map(domainOf));
    return domains.size < factor && active.filter((one) => !domains.has(domainOf(one))).length > 1;
  });
  const repairable = [...cluster.facts().shards.keys()];
  const plan = settle(cluster);
  const counts = liveReplicas(cluster);
  for (const shard of repairable) {
    assert.ok(cluster.facts().shards.has(shard), "a step has cost a shard its majority");
    assert.ok(!canHeal || counts[shard] === factor, "a repairable shard lacks a replica");
    const holders = live.filter(({ number }) => cluster.shards[shard]?.voters.includes(number));
    const isSpread = hostsOf(live) < 3 || hostsOf(holders) >= 3;
    assert.ok(!canHeal || isSpread, "a host has the majority of a shard");
  }
  const isDraining = cluster.map.nodes.some(({ state }) => state === "draining");
  const isStuck = isDraining || counts.some((count) => count < Math.min(factor, active.length));
  assert.ok(!isStuck || plan.type === "wait", "the balancer says that all is in its place");
  if (!canHeal || needsSilent) {
    assert.equal(activeOf(cluster).length, active.length, "a needed node was removed");
  } else if (repairable.length === counts.length) {
    assert.equal(plan.type, "even", "a replaced node was not removed");
  }
}

function checkReturn(cluster: ToyCluster): void {
  cluster.down.clear();
  assert.equal(settle(cluster).type, "even", "the balancer waits after all nodes are back");
  const active = activeOf(cluster);
  const wanted = Math.min(cluster.map.replicationFactor, active.length);
  for (const { voters } of cluster.shards) {
    const holders = active.filter(({ number }) => voters.includes(number));
    assert.equal(holders.length, wanted, "a shard lacks a replica after all nodes are back");
    if (hostsOf(active) < 3) continue;
    assert.equal(zonesOf(holders), Math.min(wanted, zonesOf(active)), "a shard omits a zone");
  }
}

describe.each(Object.entries(SITUATIONS))(
  "the cluster tolerates the lasting failure of any minority of nodes %s",
  (_name, begin) => {
    test.each(LAYOUTS)("with the layout %j", { timeout: 120_000 }, (layout) => {
      const settled = clusterOf(layout);
      const failures: string[] = [];
      for (const [at, dead] of minoritiesOf(layout.hosts.length).entries()) {
        const cluster = copyOf(settled);
        begin(cluster, dead);
        // A move takes up to five steps, and the failure comes after each of them in turn.
        advance(cluster, 1 + (at % 5));
        lose(cluster, dead);
        try {
          checkOutage(cluster);
          checkReturn(cluster);
        } catch (error) {
          failures.push(`without ${dead.join()}: ${(error as Error).message.split("\n")[0]}`);
        }
      }
      expect(failures).toEqual([]);
    });
  },
);
