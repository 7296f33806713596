import { expect, test } from "vitest";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { MapSource } from "../../model/map/map-source.js";
import { memoryPlanOf } from "../../model/settings/memory-settings.js";
import type { Settings } from "../../model/settings/settings.js";
import { resolveShardOptions } from "../../shard/shard-options.js";
import { ChangeHistory } from "../../shard/state/change-history.js";
import { shardOptionsOf } from "../../wiring/open-data.js";
import { followReplicaPlan } from "./node-memory.js";

const MiB = 1024 * 1024;
const SETTINGS = { maxMemory: 384 * MiB, compression: "none" } as Settings;
const BUDGET_MIB = 384 / 16;

function node() {
  const limits = resolveShardOptions(shardOptionsOf(SETTINGS, undefined)).history;
  const value = new Uint8Array(4096);
  const fill = (history: ChangeHistory, mebibytes: number): ChangeHistory => {
    for (let left = mebibytes * 256; left > 0; left -= 1) {
      history.add("put", history.latest + 1, Uint8Array.of(0, 1, 2), value);
    }
    return history;
  };
  const open = (mebibytes: number) => fill(new ChangeHistory(limits), mebibytes);
  return { open, fill, usedMiB: () => (limits.budget?.used.bytes ?? Infinity) / MiB };
}

const mebibytesOf = ({ size }: ChangeHistory): number => Math.round(size.bytes / MiB);

test("a node's only shard gets the whole memory budget for watch history", () => {
  expect(mebibytesOf(node().open(30))).toBe(BUDGET_MIB);
});

test("an idle replica's watch history shrinks when its node gets more replicas", () => {
  const { open, usedMiB } = node();
  const histories = [open(30), open(14), open(14), open(1)];
  expect(histories.map(mebibytesOf)).toEqual([8, 8, 8, 1]);
  expect(usedMiB()).toBeLessThanOrEqual(BUDGET_MIB);
});

test("the history of a replica that was removed or reloaded is counted correctly", () => {
  const { open, fill, usedMiB } = node();
  const [removed, earlier, current] = [open(4), open(4), open(0)];
  removed.reset(0);
  current.reset(earlier.latest);
  current.prepend(earlier, earlier.latest);
  expect([Math.round(usedMiB()), current.floor]).toEqual([4, 0]);
  expect(mebibytesOf(fill(current, 30))).toBe(BUDGET_MIB);
});

test("the flow-control windows of open replicas adapt to the replication factor and the shard count", () => {
  const nodes = [1, 2, 3].map((number) => ({ number, state: "active" }));
  const mapOf = (epoch: number, replicationFactor: number, length: number) =>
    ({ epoch, nodes, replicationFactor, shards: Array.from({ length }) }) as unknown as ClusterMap;
  const map = new MapSource(mapOf(1, 1, 6));
  const sizes: unknown[] = [];
  followReplicaPlan(memoryPlanOf(SETTINGS), map, {
    replicas: () => [{ group: { setWindows: (to) => void sizes.push(to.maxInflightBytes) } }],
  });
  map.offer(mapOf(2, 3, 6));
  map.offer(mapOf(3, 3, 12));
  expect(sizes).toEqual([2 * MiB, MiB]);
});
