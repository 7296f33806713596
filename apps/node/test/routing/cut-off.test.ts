import { expect, test } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import { FakeCluster } from "../support/fake-cluster.js";

test("a replica that is cut off says at once that it is too stale, not that others are missing", async () => {
  const cluster = new FakeCluster({ shards: 1 });
  cluster.replica(0, 2).readFailure = new KvError({ code: "TOO_STALE", message: "old" });
  for (const node of [1, 3]) {
    const failure = new KvError({ code: "PEER_UNREACHABLE", message: "cut off" });
    cluster.replica(0, node).readFailure = failure;
  }
  const router = cluster.router(2);
  const level = { consistency: "stale", maxStalenessMs: 50, atLeast: new Map() } as const;
  const read = router.get(router.keyspace(""), Buffer.from("a"), level, { timeoutMs: 5_000 });
  await expect(cluster.settled(read)).rejects.toMatchObject({ code: "TOO_STALE" });
  expect(cluster.clock.monotonicMs()).toBeLessThan(100);
});
