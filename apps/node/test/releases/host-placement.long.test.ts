/** Release 0.5.0 places replicas without regard to hosts, so the two balancers could disagree. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitUntil } from "@titan/testkit";
import { describe, expect } from "vitest";
import { withoutChecksum } from "../../src/model/json.js";
import { type ClusterMap, holdersOf } from "../../src/model/map/cluster-map.js";
import { FEATURE_LEVEL } from "../../src/model/map/feature-level.js";
import { decodeMap } from "../../src/model/map/map-schema.js";
import { underLoad } from "../harness/load.js";
import { testWith } from "./release-test.js";
import { type UpgradedCluster, withUpgradedCluster } from "./upgraded-cluster.js";

const from = "06984175";
/** The balancer plans several times in this period. */
const OBSERVE_MS = 3_000;

function withHosts(machines: number[], steps: (cluster: UpgradedCluster) => Promise<void>) {
  const hosts = machines.map((machine) => `127.0.0.${machine}`);
  return withUpgradedCluster({ from, exactlyOnce: true, hosts, shards: 8 }, steps);
}

function newestMap({ directory, nodes }: UpgradedCluster) {
  return nodes
    .map(({ id }) => readFileSync(join(directory, id, "cluster-map.json")))
    .map((bytes) => decodeMap(withoutChecksum(bytes)))
    .reduce((one, other) => (other.epoch > one.epoch ? other : one));
}

function replicasOf({ shards }: ClusterMap) {
  return shards.flatMap((one) => holdersOf(one).map((node) => `shard ${one.shard} on ${node}`));
}

function areHostsDistinct({ nodes, shards }: ClusterMap) {
  const hosts = new Map(nodes.map(({ number, raftAddr }) => [number, raftAddr.split(":")[0]]));
  return shards.every(({ replicas }) => new Set(replicas.map((one) => hosts.get(one))).size === 3);
}

/** Waits until the balancer has nothing to do, and returns the node that runs it. */
function idleBalancer({ client, nodes }: UpgradedCluster) {
  const probe = async () => {
    const { balancer, metaLeader, nodes: seen } = (await client.status()).cluster!;
    expect(seen.filter(({ reachable }) => !reachable)).toEqual([]);
    expect(balancer.activity).toContain("in its place");
    return nodes.find(({ id }) => id === metaLeader);
  };
  return waitUntil(probe, { what: "an idle balancer" });
}

/** Upgrades all nodes, and returns each replica as often as it was added or removed. */
async function changesDuringUpgrade(cluster: UpgradedCluster) {
  const { nodes, level, replace } = cluster;
  const changes: string[] = [];
  let before = replicasOf(newestMap(cluster));
  const observe = async () => {
    const now = replicasOf(newestMap(cluster));
    changes.push(
      ...[...before, ...now].filter((one) => before.includes(one) !== now.includes(one)),
    );
    before = now;
    await sleep(50);
  };
  await underLoad([observe], async () => {
    // Each release runs the balancer of the mixed cluster, the earlier one first.
    const last = await idleBalancer(cluster);
    for (const node of nodes) if (node !== last) await replace(node, "today");
    while ((await idleBalancer(cluster)) === last) await replace(last, from);
    await sleep(OBSERVE_MS);
    expect({ level: level(), changes }).toEqual({ level: 9, changes: [] });
    await replace(last, "today");
    await waitUntil(() => level() === FEATURE_LEVEL && areHostsDistinct(newestMap(cluster)), {
      what: "the new feature level, and replicas on distinct hosts",
    });
    await sleep(OBSERVE_MS);
    await idleBalancer(cluster);
  });
  return changes;
}

// Other systems have only one loopback address by default.
describe.runIf(process.platform === "linux")("an upgrade from 0.5.0", { timeout: 600_000 }, () => {
  testWith(from)("separates replicas that share a host, and moves none back", () =>
    withHosts([2, 2, 3, 3, 4, 4], async (cluster) => {
      expect(areHostsDistinct(newestMap(cluster))).toBe(false);
      const changes = await changesDuringUpgrade(cluster);
      expect(changes).not.toEqual([]);
      expect(changes).toEqual([...new Set(changes)]);
    }),
  );

  testWith(from)("moves no replica if each host has one node", () =>
    withHosts([2, 3, 4, 5], async (cluster) => {
      expect(await changesDuringUpgrade(cluster)).toEqual([]);
    }),
  );
});
