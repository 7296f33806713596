import { describe, expect, test } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import { MemoryBudget, Reservation } from "../../src/model/memory-budget.js";
import { LINEARIZABLE, type ReadLevel } from "../../src/routing/replication.js";
import type { Router } from "../../src/routing/router.js";
import type { WriteId } from "../../src/shard/commands/definition.js";
import { lockTimeout } from "../../src/shard/replica-errors.js";
import { FakeCluster } from "../support/fake-cluster.js";

const LIMITS = { timeoutMs: 5_000 };

function bytes(text: string): Uint8Array {
  return Buffer.from(text, "latin1");
}

function put(router: Router, key: string, value: string, writeId?: WriteId, timeoutMs = 5_000) {
  const request = { key: bytes(key), value: bytes(value), ttlMs: 0 };
  return router.put(request, { keyspace: router.keyspace(""), writeId, limits: { timeoutMs } });
}

async function get(router: Router, key: string, level: ReadLevel = LINEARIZABLE) {
  const { entry } = await router.get(router.keyspace(""), bytes(key), level, LIMITS);
  return entry === undefined ? undefined : Buffer.from(entry.value).toString("latin1");
}

/** A key of that shard. */
function keyOf(router: Router, shard: number): string {
  for (let at = 0; ; at += 1) if (router.shardOf(bytes(`key-${at}`)) === shard) return `key-${at}`;
}

const SESSION = Buffer.from("session");
const ID: WriteId = { sessionId: SESSION, sequence: 1, acknowledgedBelow: 0 };

/** A cluster of one shard, whose first command has opened the session of `ID`. */
function withSession(): FakeCluster {
  const cluster = new FakeCluster({ shards: 1 });
  const body = { type: "open-session", sessionId: SESSION, idleTimeoutMs: 60_000 } as const;
  cluster.shard(0).apply({ body, atMs: 0, writeId: undefined });
  return cluster;
}

describe("writes", () => {
  test("every node accepts writes for every shard, and they can be read through every node", async () => {
    const cluster = new FakeCluster({ shards: 8 });
    for (const [at, shard] of cluster.shards.entries()) shard.leader = (at % 3) + 1;
    for (let at = 0; at < 30; at += 1) {
      const writer = cluster.router((at % 3) + 1);
      await cluster.settled(put(writer, `k${at}`, `v${at}`));
      for (const node of [1, 2, 3]) {
        expect(await cluster.settled(get(cluster.router(node), `k${at}`))).toBe(`v${at}`);
      }
    }
  });

  test("a write on the leader makes no peer call, and on another node makes one", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    await cluster.settled(put(cluster.router(1), "a", "1"));
    expect(cluster.calls).toEqual([]);
    await cluster.settled(put(cluster.router(2), "a", "2"));
    expect(cluster.calls).toEqual(["2>1 propose"]);
  });

  test("a redirect is followed, and the leader remembered", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    const shard = cluster.shard(0);
    shard.leader = 2;
    shard.replicas.delete(3);
    const router = cluster.router(3);
    await cluster.settled(put(router, "a", "1"));
    expect(cluster.calls).toEqual(["3>1 propose", "3>2 propose"]);
    await cluster.settled(put(router, "a", "2"));
    expect(cluster.calls.slice(2)).toEqual(["3>2 propose"]);
    shard.leader = 1;
    await cluster.settled(put(router, "a", "3"));
    expect(cluster.calls.slice(3)).toEqual(["3>2 propose", "3>1 propose"]);
  });

  test("a forwarded call is not forwarded again: a non-leader responds with the leader", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    const shard = cluster.shard(0);
    shard.leader = 3;
    const stale = cluster.replica(0, 1);
    stale.belief = 2;
    cluster.replica(0, 2).belief = 1;
    shard.replicas.delete(3);
    const writing = put(cluster.router(1), "a", "1", undefined, 300);
    await expect(cluster.settled(writing)).rejects.toMatchObject({ outcome: "not-applied" });
    expect(cluster.calls.every((call) => call.startsWith("1>"))).toBe(true);
  });

  test("a write waits for a leader until its deadline", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    const shard = cluster.shard(0);
    shard.leader = undefined;
    const writing = put(cluster.router(1), "a", "1");
    cluster.clock.schedule(700, () => {
      shard.leader = 3;
    });
    await cluster.settled(writing);
    expect(shard.applied).toBe(1);
  });

  test("all of a node's request slots may wait through an election, but only a quarter through a longer outage", async () => {
    const cluster = new FakeCluster({ shards: 1, concurrentRequests: 40 });
    const shard = cluster.shard(0);
    const appliedAfter = async (leaderlessMs: number) => {
      shard.leader = undefined;
      cluster.clock.schedule(leaderlessMs, () => {
        shard.leader = 3;
      });
      const router = cluster.router(1);
      const writes = Array.from({ length: 40 }, () => put(router, "a", "1", undefined, 9_000));
      const results = await cluster.settled(Promise.allSettled(writes));
      const refused = results.filter((result) => result.status === "rejected");
      for (const { reason } of refused)
        expect(reason).toMatchObject({ code: "NO_LEADER", outcome: "not-applied" });
      return results.length - refused.length;
    };
    expect(await appliedAfter(5_000)).toBe(10);
    expect(await appliedAfter(2_000)).toBe(40);
  });

  test("writes waiting for a failed shard release their memory when other calls need it", async () => {
    const cluster = new FakeCluster({ shards: 2, concurrentRequests: 4096 });
    cluster.shard(0).leader = undefined;
    const router = cluster.router(1);
    const budget = new MemoryBudget(8 * 2 ** 20, cluster.clock);
    // A compare-and-set reserves its largest response in this way.
    const write = (shard: number, timeoutMs: number) => {
      const memory = new Reservation(budget, "client");
      const request = { key: bytes(keyOf(router, shard)), value: bytes("1"), ttlMs: 0 };
      const call = { keyspace: router.keyspace(""), writeId: undefined };
      const attempt = (leftMs: number) =>
        router.put(request, { ...call, limits: { timeoutMs: leftMs, memory } });
      return memory.run(2 ** 20, { timeoutMs }, attempt).finally(() => memory.release());
    };
    void Promise.allSettled(Array.from({ length: 12 }, () => write(0, 10_000)));
    await cluster.settled(write(1, 5_000));
    expect(cluster.shard(1).applied).toBe(1);
  });

  test("a write that finds no leader before its deadline fails as not applied", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    cluster.shard(0).leader = undefined;
    const writing = put(cluster.router(2), "a", "1", undefined, 500);
    await expect(cluster.settled(writing)).rejects.toMatchObject({
      code: "NO_LEADER",
      outcome: "not-applied",
    });
    expect(cluster.clock.monotonicMs()).toBeLessThan(1_000);
    expect(cluster.shard(0).applied).toBe(0);
  });

  test("a write without an ID is not retried after an unknown outcome", async () => {
    for (const fate of ["lost-after", "unknown-before"] as const) {
      const cluster = new FakeCluster({ shards: 1 });
      const shard = cluster.shard(0);
      shard.fates.push(fate);
      await expect(cluster.settled(put(cluster.router(2), "a", "1"))).rejects.toMatchObject({
        outcome: "unknown",
      });
      expect(shard.applied).toBe(fate === "lost-after" ? 1 : 0);
    }
  });

  test("a write with an ID is retried, and applied once", async () => {
    for (const node of [1, 2]) {
      const cluster = withSession();
      const shard = cluster.shard(0);
      shard.fates.push("unknown-before", "lost-after", "lost-after");
      const { revision } = await cluster.settled(put(cluster.router(node), "a", "1", ID));
      expect([shard.changes.map((change) => change.revision), revision]).toEqual([[2], 2]);
    }
  });

  test("an unknown outcome stays unknown, however later attempts fail", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    const shard = cluster.shard(0);
    shard.fates.push("unknown-before", ...Array.from({ length: 1_000 }, () => "refused" as const));
    const writing = put(cluster.router(1), "a", "1", ID, 800);
    await expect(cluster.settled(writing)).rejects.toMatchObject({
      code: "NO_LEADER",
      outcome: "unknown",
    });
  });

  test("all attempts together stay within the request's deadline", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    const shard = cluster.shard(0);
    const replica = cluster.replica(0, 1);
    replica.propose = async () => {
      if (!replica.isLeader) throw new KvError({ code: "NO_LEADER", message: "at once" });
      await new Promise<void>((resolve) => {
        cluster.clock.schedule(900, resolve);
      });
      shard.leader = undefined;
      throw new KvError({ code: "NO_LEADER", message: "after a while" });
    };
    for (const node of [1, 2]) {
      shard.leader = 1;
      const startedMs = cluster.clock.monotonicMs();
      const writing = put(cluster.router(node), "a", "1", undefined, 1_000);
      await expect(cluster.settled(writing)).rejects.toMatchObject({ code: "NO_LEADER" });
      expect(cluster.clock.monotonicMs() - startedMs).toBeLessThan(1_300);
    }
  });

  test("a lost response gives an unknown outcome", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    cluster.cuts.add("1>2");
    await expect(cluster.settled(put(cluster.router(2), "a", "1"))).rejects.toMatchObject({
      code: "PEER_UNREACHABLE",
      outcome: "unknown",
    });
    expect(cluster.shard(0).applied).toBe(1);
  });

  test("a retryable write moves from an unresponsive node to another", async () => {
    const cluster = withSession();
    const shard = cluster.shard(0);
    cluster.silent.add(1);
    const writing = put(cluster.router(2), "a", "1", ID);
    cluster.clock.schedule(1_000, () => {
      shard.leader = 2;
    });
    await cluster.settled(writing);
    expect(shard.changes).toHaveLength(1);
    expect(cluster.clock.monotonicMs()).toBeLessThan(3_000);
  });

  test("a shard's refusal is returned unchanged", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    const router = cluster.router(2);
    await cluster.settled(put(router, "n", "no number"));
    const counting = router.increment(
      { key: bytes("n"), delta: 1, ttlMs: 0 },
      { keyspace: router.keyspace(""), writeId: undefined, limits: LIMITS },
    );
    await expect(cluster.settled(counting)).rejects.toMatchObject({
      code: "NOT_A_COUNTER",
      outcome: "not-applied",
    });
  });

  test("an invalid request is refused before anything is sent", async () => {
    const cluster = new FakeCluster();
    await expect(put(cluster.router(2), "", "1")).rejects.toMatchObject({ code: "KEY_EMPTY" });
    expect(() => cluster.router(1).keyspace("none")).toThrow("there is no keyspace");
    expect(cluster.calls).toEqual([]);
  });

  test("a keyspace's default TTL applies to writes without their own", async () => {
    const cluster = new FakeCluster({ shards: 1, defaultTtlMs: 500 });
    const router = cluster.router(1);
    const keyspace = router.keyspace("short");
    const call = { keyspace, writeId: undefined, limits: LIMITS };
    for (const ttlMs of [0, 70]) {
      await router.put({ key: bytes("a"), value: bytes("1"), ttlMs }, call);
      const { entry } = await router.get(keyspace, bytes("a"), LINEARIZABLE, LIMITS);
      expect(entry?.expiresAtMs).toBe(cluster.shard(0).nowMs + (ttlMs === 0 ? 500 : 70));
    }
  });
});

describe("batches", () => {
  function batch(router: Router, keys: readonly string[], allowNonAtomic = false) {
    const operations = keys.map((key) => ({
      type: "put" as const,
      key: bytes(key),
      value: bytes("b"),
      ttlMs: 0,
    }));
    const call = { keyspace: router.keyspace(""), writeId: undefined, limits: LIMITS };
    return router.batch(operations, allowNonAtomic, call);
  }

  test("keys with one hash tag are written together, on whatever shard", async () => {
    const cluster = new FakeCluster({ shards: 16 });
    const router = cluster.router(2);
    const keys = ["{user:7}:name", "{user:7}:mail", "x{user:7}"];
    const [position, ...others] = await cluster.settled(batch(router, keys));
    expect([position?.revision, others]).toEqual([1, []]);
    for (const key of keys) expect(await get(router, key)).toBe("b");
  });

  test("a non-atomic batch is divided among shards, and returns each shard's position", async () => {
    const cluster = new FakeCluster({ shards: 16 });
    const router = cluster.router(1);
    const keys = [keyOf(router, 9), keyOf(router, 2), `{${keyOf(router, 9)}}-more`];
    expect(await cluster.settled(batch(router, keys, true))).toEqual([
      { shard: 2, revision: 1 },
      { shard: 9, revision: 1 },
    ]);
  });

  test("a partial failure lists the failed parts and the written ones", async () => {
    const cluster = new FakeCluster({ shards: 16 });
    const router = cluster.router(1);
    cluster.shard(9).fates.push("unknown-before");
    const keys = [keyOf(router, 9), keyOf(router, 2)];
    await expect(cluster.settled(batch(router, keys, true))).rejects.toMatchObject({
      outcome: "unknown",
      metadata: { applied: "2:1", failed: "9" },
    });
  });

  test("a batch is reported as not applied if none of its parts was", async () => {
    const cluster = new FakeCluster({ shards: 16 });
    for (const shard of cluster.shards) shard.leader = undefined;
    const router = cluster.router(1);
    const keys = [keyOf(router, 9), keyOf(router, 2)];
    await expect(cluster.settled(batch(router, keys, true))).rejects.toMatchObject({
      outcome: "not-applied",
      metadata: { applied: "", failed: "9,2" },
    });
  });

  test("an empty batch writes nothing", async () => {
    expect(await batch(new FakeCluster().router(1), [])).toEqual([]);
  });
});

describe("reads", () => {
  const stale = (maxStalenessMs: number, atLeast: [number, number][] = []): ReadLevel => ({
    consistency: "stale",
    maxStalenessMs,
    atLeast: new Map(atLeast),
  });

  test("a stale read tries another replica if its key stays locked", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    const router = cluster.router(2);
    cluster.replica(0, 2).readFailure = lockTimeout();
    await cluster.settled(router.get(router.keyspace(""), bytes("k"), stale(0), LIMITS));
    expect(cluster.calls).toEqual(["2>1 read"]);
  });

  test("gets in one event loop iteration share one read per shard", async () => {
    const cluster = new FakeCluster({ shards: 2 });
    const router = cluster.router(1);
    const keys = Array.from({ length: 50 }, (_, at) => `k${at}`);
    await cluster.settled(Promise.all(keys.map((key) => get(router, key))));
    const reads = [0, 1].flatMap((shard) => cluster.replica(shard, 1).reads);
    expect(reads).toHaveLength(2);
    expect(reads.map(({ keys: count }) => count).reduce((a, b) => a + b)).toBe(50);
  });

  test("gets beyond the size of one read are divided, and each gets its own result", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    for (let at = 0; at < 300; at += 1) {
      await cluster.settled(put(cluster.router(1), `k${at}`, `${at}`));
    }
    cluster.shard(0).replicas.delete(2);
    const router = cluster.router(2);
    const reading = Promise.all(Array.from({ length: 300 }, (_, at) => get(router, `k${at}`)));
    expect(await cluster.settled(reading)).toEqual(Array.from({ length: 300 }, (_, at) => `${at}`));
    expect(cluster.calls.length).toBeLessThan(5);
  });

  test("a read uses the local replica, or a peer if there is none", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    await cluster.settled(put(cluster.router(1), "a", "1"));
    cluster.shard(0).leader = 3;
    expect(await cluster.settled(get(cluster.router(2), "a"))).toBe("1");
    expect(cluster.calls).toEqual([]);
    cluster.shard(0).replicas.delete(2);
    expect(await cluster.settled(get(cluster.router(2), "a"))).toBe("1");
    expect(cluster.calls).toEqual(["2>1 read"]);
  });

  test("a replica that cannot serve is skipped", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    await cluster.settled(put(cluster.router(1), "a", "1"));
    const passing = ["NO_LEADER", "STORE_FAILED", "NOT_SERVING", "TIMED_OUT", "CORRUPT"] as const;
    for (const code of passing) {
      cluster.replica(0, 2).readFailure = new KvError({ code, message: "not now" });
      expect(await cluster.settled(get(cluster.router(2), "a"))).toBe("1");
    }
    cluster.replica(0, 2).readFailure = new KvError({ code: "INTERNAL", message: "a defect" });
    await expect(cluster.settled(get(cluster.router(2), "a"))).rejects.toMatchObject({
      code: "INTERNAL",
    });
  });

  test("a read that no replica serves fails by its deadline", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    for (const node of [1, 2, 3]) {
      const failure = new KvError({ code: "NO_LEADER", message: "no majority" });
      cluster.replica(0, node).readFailure = failure;
    }
    await expect(cluster.settled(get(cluster.router(1), "a"))).rejects.toMatchObject({
      code: "NO_LEADER",
    });
    expect(cluster.clock.monotonicMs()).toBeLessThan(6_000);
  });

  test("a stale read tries the local replica first, and the others if that is too stale", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    await cluster.settled(put(cluster.router(1), "a", "1"));
    const replica = cluster.replica(0, 2);
    expect(await get(cluster.router(2), "a", stale(50, [[0, 1]]))).toBe("1");
    expect(replica.reads.at(-1)?.freshness).toEqual({
      type: "stale",
      maxStalenessMs: 50,
      atLeast: 1,
      generation: 0,
    });
    replica.readFailure = new KvError({ code: "TOO_STALE", message: "old" });
    expect(await cluster.settled(get(cluster.router(2), "a", stale(50)))).toBe("1");
    expect(cluster.calls.at(-1)).toBe("2>1 read");
    for (const node of [1, 3]) cluster.replica(0, node).readFailure = replica.readFailure;
    await expect(cluster.settled(get(cluster.router(2), "a", stale(50)))).rejects.toMatchObject({
      code: "TOO_STALE",
    });
  });

  test("a linearizable read of a revision that is not there yet is refused", async () => {
    const cluster = new FakeCluster({ shards: 1 });
    await cluster.settled(put(cluster.router(1), "a", "1"));
    const level = (revision: number) => ({ ...LINEARIZABLE, atLeast: new Map([[0, revision]]) });
    expect(await get(cluster.router(1), "a", level(1))).toBe("1");
    await expect(get(cluster.router(1), "a", level(2))).rejects.toMatchObject({
      code: "TOO_STALE",
    });
  });
});

describe("sessions", () => {
  test("a session is opened and closed on all shards", async () => {
    const cluster = new FakeCluster({ shards: 5 });
    for (const [at, shard] of cluster.shards.entries()) shard.leader = (at % 3) + 1;
    const router = cluster.router(2);
    const id = await cluster.settled(router.openSession(1_000, LIMITS));
    expect(id).toHaveLength(16);
    expect(cluster.shards.map(({ applied }) => applied)).toEqual([1, 1, 1, 1, 1]);
    await cluster.settled(router.closeSession(id, LIMITS));
    expect(cluster.shards.map(({ applied }) => applied)).toEqual([2, 2, 2, 2, 2]);
  });
});
