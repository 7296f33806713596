import type { Probe } from "@titan/kv-common";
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

test("a wide selection on a snapshot outlasts a silent replica without starting again", async () => {
  const { map } = new FakeCluster({ nodes: 3, shards: 16 });
  let [nowMs, batches, answered] = [0, 0, 0];
  const call = async (_node: number, _call: unknown, { probes }: { probes: Probe[] }) => {
    if (++batches === 7) {
      nowMs += 6_000;
      throw new KvError({ code: "TIMED_OUT", message: "no answer" });
    }
    answered += probes.length;
    return probes.map(() => ({ count: 1, tails: [] }));
  };
  const snapshots = new ClusterSnapshots({
    view: {
      map,
      nodeNumber: 4,
      peers: { isReachable: () => true, call },
    },
    clock: { monotonicMs: () => nowMs, schedule: (_ms: number, due: () => void) => due() },
  } as never);
  const id = newSnapshotId({ shardCount: 16, nextKeyspace: 2, takenAtMs: 0 }, random);
  const range = { prefix: Buffer.from("i"), start: NOTHING, end: NOTHING, reverse: false };
  const parts = Array.from({ length: 1000 }, (_, at) => ({ head: `i${at}/`, from: "", to: "~" }));
  const selection = { parts, match: "each", skip: 1e9, countOnly: true, work: 0 } as const;
  const request = { ...range, keys: [], limit: 0, maxBytes: 0, fetchPrefix: undefined, selection };
  const source = { id, keyspace: 1, responseBytes: 1_000 };
  const found = await snapshots.fetch(source, request, { timeoutMs: 10_000 });
  expect(found).toMatchObject({ skipped: 16_000 });
  expect(answered).toBe(16_000);
});
