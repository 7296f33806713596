import { expect, test } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import { FakeCluster } from "../support/fake-cluster.js";

test("a partitioned replica fails a read at once as too stale, rather than reporting unreachable peers", async () => {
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

const BOUNDED = { consistency: "stale", maxStalenessMs: 50, atLeast: new Map() } as const;

/** Starts a bounded read while the given nodes know no leader and the others are cut off. */
function readWithoutLeader(nodes: number[], cluster = new FakeCluster({ shards: 1 })) {
  const replicas = [...cluster.shard(0).replicas.values()];
  for (const replica of replicas) {
    replica.readFailure = nodes.includes(replica.node)
      ? new KvError({ code: "TOO_STALE", message: "old", metadata: { leaderless: "true" } })
      : new KvError({ code: "PEER_UNREACHABLE", message: "cut off" });
  }
  cluster.clock.schedule(1_000, () => {
    for (const replica of replicas) replica.readFailure = undefined;
  });
  const router = cluster.router(2);
  return (timeoutMs: number) =>
    cluster.settled(router.get(router.keyspace(""), Buffer.from("a"), BOUNDED, { timeoutMs }));
}

test("a bounded-staleness read waits for an election only if a majority responds", async () => {
  const tooStale = { code: "TOO_STALE" };
  await expect(readWithoutLeader([1, 2, 3])(5_000)).resolves.toMatchObject({ shard: 0 });
  await expect(readWithoutLeader([1, 2])(5_000)).resolves.toMatchObject({ shard: 0 });
  await expect(readWithoutLeader([1, 2])(500)).rejects.toMatchObject(tooStale);
  await expect(readWithoutLeader([2])(5_000)).rejects.toMatchObject(tooStale);
});

test("a replica that is still being added does not count towards the majority needed to await an election", async () => {
  const readWhileAdding = (nodes: number[]) => {
    const cluster = new FakeCluster({ shards: 1, nodes: 4 });
    const shard = { ...cluster.map.shards[0]!, replicas: [1, 2, 3], move: { add: 4, remove: 1 } };
    cluster.map = { ...cluster.map, shards: [shard] };
    return readWithoutLeader(nodes, cluster)(5_000);
  };
  await expect(readWhileAdding([2, 3])).resolves.toMatchObject({ shard: 0 });
  await expect(readWhileAdding([2, 4])).rejects.toMatchObject({ code: "TOO_STALE" });
});

test("a bounded-staleness read does not wait for peers that time out", async () => {
  const cluster = new FakeCluster({ shards: 1 });
  cluster.silent.add(1).add(3);
  await expect(readWithoutLeader([2], cluster)(5_000)).rejects.toMatchObject({ code: "TOO_STALE" });
});

test("a bounded read that waits for an election until its deadline is refused as too stale", async () => {
  const cluster = new FakeCluster({ shards: 1 });
  cluster.clock.schedule(100, () => cluster.silent.add(1).add(3));
  const read = readWithoutLeader([1, 2, 3], cluster);
  await expect(read(900)).rejects.toMatchObject({ code: "TOO_STALE", outcome: "not-applied" });
});

test.each([1, 3])(
  "a damaged replica on node %i does not end the wait for an election",
  async (node) => {
    const cluster = new FakeCluster({ shards: 1 });
    const read = readWithoutLeader([1, 2, 3], cluster);
    cluster.replica(0, node).readFailure = new KvError({ code: "CORRUPT", message: "damaged" });
    await expect(read(5_000)).resolves.toMatchObject({ shard: 0 });
  },
);

test("bounded-staleness reads are refused as too stale when too many wait for a leaderless shard", async () => {
  const cluster = new FakeCluster({ shards: 1, concurrentRequests: 4 });
  const metadata = { leaderless: "true" };
  const failure = new KvError({ code: "TOO_STALE", message: "old", metadata });
  for (const node of [1, 2, 3]) cluster.replica(0, node).readFailure = failure;
  const router = cluster.router(2);
  const reads = ["a", "b", "c", "d"].map((key) =>
    router.get(router.keyspace(""), Buffer.from(key), BOUNDED, { timeoutMs: 9_000 }),
  );
  await expect(cluster.settled(Promise.race(reads))).rejects.toMatchObject({ code: "TOO_STALE" });
  expect(cluster.clock.monotonicMs()).toBeLessThan(9_000);
  const refused = { status: "rejected", reason: { code: "TOO_STALE" } };
  expect(await cluster.settled(Promise.allSettled(reads))).toMatchObject(reads.map(() => refused));
});
