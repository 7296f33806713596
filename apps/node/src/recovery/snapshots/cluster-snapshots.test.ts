import { expect, test } from "vitest";
import { FakeCluster } from "../../../test/support/fake-cluster.js";
import { fakePeers } from "../../../test/support/fake-peers.js";
import { KvError } from "../../model/kv/kv-error.js";
import { newSnapshotId } from "../../model/kv/snapshot-id.js";
import { ClusterSnapshots } from "./cluster-snapshots.js";

const NOTHING = new Uint8Array(0);
const random = { nextInt: () => 0 };

/** Runs a selection on a snapshot whose only replica throws `error`. */
function fetchFailingWith(error: Error) {
  const { map } = new FakeCluster({ nodes: 1, shards: 1 });
  const snapshots = new ClusterSnapshots({
    view: { map, nodeNumber: 1, peers: fakePeers({}) },
    clock: { monotonicMs: () => 0 },
    leases: {
      views() {
        throw error;
      },
    },
  } as never);
  const id = newSnapshotId({ shardCount: 1, nextKeyspace: 2, takenAtMs: 0 }, random);
  const range = { prefix: Buffer.from("i"), start: NOTHING, end: NOTHING, reverse: false };
  const parts = [{ head: "i", from: "1", to: "4" }];
  const selection = { parts, match: "each", skip: 0, countOnly: false, work: 0 } as const;
  const request = { ...range, keys: [], limit: 0, maxBytes: 0, fetchPrefix: undefined, selection };
  return snapshots.fetch({ id, keyspace: 1, responseBytes: 1_000 }, request, { timeoutMs: 1_000 });
}

test("a selection on a snapshot is declined after a failure of a replica, but not after a defect", async () => {
  const failure = new KvError({ code: "READ_FAILED", message: "a bad disk" });
  expect(await fetchFailingWith(failure)).toBe("declined");
  const defect = new TypeError("a defect");
  await expect(fetchFailingWith(defect)).rejects.toBe(defect);
});
