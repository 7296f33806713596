/** The replicas of `recorders/placement.mjs` move to where today's rules place them, and only once. */

import { setTimeout as sleep } from "node:timers/promises";
import { TitanClient } from "@titan/client";
import { waitUntil } from "@titan/testkit";
import { describe, expect, test } from "vitest";
import { type ClusterMap, holdersOf } from "../../src/model/map/cluster-map.js";
import { FEATURE_LEVEL } from "../../src/model/map/feature-level.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { underLoad } from "../harness/load.js";
import { type RecordedCluster, withRecordedNodes } from "./recorded-cluster.js";
import { ports } from "./recorded-time.js";

/** The balancer plans several times in this period. */
const OBSERVE_MS = 3_000;

function replicasOf({ shards }: ClusterMap): string[] {
  return shards.flatMap((one) => holdersOf(one).map((node) => `shard ${one.shard} on ${node}`));
}

function areHostsDistinct({ nodes, shards }: ClusterMap): boolean {
  const hosts = new Map(nodes.map(({ number, raftAddr }) => [number, raftAddr.split(":")[0]]));
  return shards.every(({ replicas }) => new Set(replicas.map((one) => hosts.get(one))).size === 3);
}

/** Whether the nodes of the last host differ by at most one replica. */
function isZoneEven({ nodes, shards }: ClusterMap): boolean {
  const loads = nodes
    .filter(({ raftAddr }) => raftAddr.startsWith("127.0.0.4:"))
    .map(({ number }) => shards.filter(({ replicas }) => replicas.includes(number)).length);
  return Math.max(...loads) - Math.min(...loads) <= 1;
}

const isPlaced = (map: ClusterMap) => areHostsDistinct(map) && isZoneEven(map);

// Other systems have only one loopback address by default.
describe.runIf(process.platform === "linux")("a cluster on several hosts", () => {
  test.each([
    ["0.5.0 separates the replicas that share a host", "06984175", true],
    ["0.6.0 spreads a zone's replicas evenly", "aeb374e7", true],
    ["0.7.0 moves no replica", "3d43de91e", false],
  ])("of release %s", (_, commit, isMisplaced) =>
    withRecordedNodes<RecordedCluster>(`${commit}-placement`, async (nodes, { peers, values }) => {
      const running = await nodes.startAll(peers, { ports });
      const map = () => partsOf(running[0]!).cluster.map.current;
      const endpoints = running.map(({ address }) => address);
      await using client = new TitanClient({ endpoints, timeoutMs: 120_000 });
      expect(isPlaced(map())).toBe(!isMisplaced);
      const changes: string[] = [];
      let before = replicasOf(map());
      const observe = async () => {
        const now = replicasOf(map());
        changes.push(
          ...[...before, ...now].filter((one) => before.includes(one) !== now.includes(one)),
        );
        before = now;
        await sleep(50);
      };
      const isIdle = async () =>
        (await client.status()).cluster?.balancer.activity.includes("in its place");
      await underLoad([observe], async () => {
        await client.admin.resumeBalancer();
        await expect.poll(() => map().featureLevel).toBe(FEATURE_LEVEL);
        await waitUntil(() => isPlaced(map()), { what: "the moves" });
        await sleep(OBSERVE_MS);
        await waitUntil(isIdle, { what: "an idle balancer" });
      });
      expect(changes.length > 0).toBe(isMisplaced);
      expect(changes).toEqual([...new Set(changes)]);
      const written = values["default"]!;
      expect(await client.getMany(Object.keys(written))).toEqual(Object.values(written));
    }),
  );
});
