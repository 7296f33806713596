/** Release 0.6.0 ignores zones in the shares of nodes, so the two balancers could disagree. */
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

const from = "aeb374e7";
/** The balancer plans several times in this period. */
const OBSERVE_MS = 3_000;
/** Each host is a zone, and the last has three nodes. */
const hosts = [2, 3, 4, 4, 4].map((machine) => `127.0.0.${machine}`);

function newestMap({ directory, nodes }: UpgradedCluster) {
  return nodes
    .map(({ id }) => readFileSync(join(directory, id, "cluster-map.json")))
    .map((bytes) => decodeMap(withoutChecksum(bytes)))
    .reduce((one, other) => (other.epoch > one.epoch ? other : one));
}

function replicasOf({ shards }: ClusterMap) {
  return shards.flatMap((one) => holdersOf(one).map((node) => `shard ${one.shard} on ${node}`));
}

/** The numbers of replicas on the nodes of the large zone, in ascending order. */
function loadsInZone({ nodes, shards }: ClusterMap) {
  return nodes
    .filter(({ raftAddr }) => raftAddr.startsWith("127.0.0.4:"))
    .map(({ number }) => shards.filter(({ replicas }) => replicas.includes(number)).length)
    .toSorted((a, b) => a - b);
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

// Other systems have only one loopback address by default.
describe.runIf(process.platform === "linux")("an upgrade from 0.6.0", { timeout: 600_000 }, () => {
  testWith(from)("shares a zone's replicas once all nodes are upgraded, and moves none back", () =>
    withUpgradedCluster({ from, exactlyOnce: true, hosts, shards: 8 }, async (cluster) => {
      const { nodes, level, replace } = cluster;
      const last = await idleBalancer(cluster);
      expect(loadsInZone(newestMap(cluster))).toEqual([2, 2, 4]);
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
        for (const node of nodes) if (node !== last) await replace(node, "today");
        while ((await idleBalancer(cluster)) === last) await replace(last, from);
        await sleep(OBSERVE_MS);
        expect({ level: level(), changes }).toEqual({ level: 10, changes: [] });
        await replace(last, "today");
        await waitUntil(
          () => level() === FEATURE_LEVEL && loadsInZone(newestMap(cluster)).join() === "2,3,3",
          {
            what: "the new feature level, and even loads",
          },
        );
        await sleep(OBSERVE_MS);
        await idleBalancer(cluster);
      });
      expect(changes).toEqual([...new Set(changes)]);
      await cluster.expectNoReturn();
    }),
  );
});
