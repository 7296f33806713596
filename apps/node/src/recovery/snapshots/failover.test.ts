import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { KvError, type KvErrorCode } from "../../model/kv/kv-error.js";
import { snapshotLost } from "../../model/kv/snapshot-id.js";
import type { ClusterView } from "../../routing/shard-routes.js";
import { withFailover } from "./failover.js";

const failure = (code: KvErrorCode): KvError => new KvError({ code, message: code });

/** Reads shards 0 and 1 of nodes 1 and 2, from node 1. Resolves with the plan that succeeded. */
async function read(failureOn: (node: number, shards: readonly number[]) => KvError | undefined) {
  const clock = new ManualClock();
  const mapOf = (replicas: number[]) => ({ shards: [0, 1].map((shard) => ({ shard, replicas })) });
  const view = {
    nodeNumber: 1,
    map: mapOf([1, 2]),
    peers: { isReachable: () => true },
    syncMap: async () => void (view.map = mapOf([1, 2, 3])),
  };
  const deps = { view: view as unknown as ClusterView, clock };
  const result = withFailover(deps, [0, 1], { timeoutMs: 500 }, async (plan, onNode) => {
    for (const [node, shards] of plan) {
      await onNode(node, () => {
        const error = failureOn(node, shards);
        if (error !== undefined) throw error;
      });
    }
    return Object.fromEntries(plan);
  }).catch((error: unknown) => error);
  await clock.advanceAsync(500);
  return result;
}

test("nodes that have each lost one shard serve the snapshot together", async () => {
  const plan = await read((node, shards) =>
    shards.includes(node - 1) ? snapshotLost("moved", [node - 1]) : undefined,
  );
  expect(plan).toEqual({ 1: [1], 2: [0] });
});

test("a damaged replica is skipped", async () => {
  expect(await read((node) => (node === 1 ? failure("CORRUPT") : undefined))).toEqual({
    2: [0, 1],
  });
});

test("a replica that only a newer map lists is asked before the snapshot counts as lost", async () => {
  expect(await read((node) => (node < 3 ? snapshotLost("gone") : undefined))).toEqual({
    3: [0, 1],
  });
  expect(await read(() => snapshotLost("gone"))).toMatchObject({ metadata: { snapshot: "lost" } });
});

test("an unreachable replica is waited for, and does not count as a loss", async () => {
  const failing = (count: number) => (node: number) => {
    if (node === 1) return snapshotLost("gone");
    count -= 1;
    return count < 0 ? undefined : failure("PEER_UNREACHABLE");
  };
  expect(await read(failing(3))).toEqual({ 2: [0, 1] });
  expect(await read(failing(Infinity))).toMatchObject({ code: "PEER_UNREACHABLE" });
});
