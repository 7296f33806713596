/** A put in a run is authorized, limited, counted and answered like any other. */
import { TitanClient } from "@titan/client";
import { RaftGroup } from "@titan/raft";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { TestCluster } from "../src/testing/test-cluster.js";

const keysOf = (prefix: string, count = 40) =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const entriesOf = (keys: string[], value = "v") => keys.map((key) => ({ key, value }));
const spyOnRuns = () => vi.spyOn(RaftGroup.prototype, "proposeAll");
let runs: ReturnType<typeof spyOnRuns>;

beforeEach(() => {
  runs = spyOnRuns();
});
afterEach(() => runs.mockRestore());

/** Its clock stands still, so all puts of a call have one timeout, however slow the machine is. */
async function connect(cluster: TestCluster, id = "n1", token?: string) {
  const clock = {
    monotonicMs: () => 0,
    wallMs: () => Date.now(),
    schedule(delayMs: number, callback: () => void) {
      const timer = setTimeout(callback, delayMs);
      return () => clearTimeout(timer);
    },
  };
  const options = { discovery: false, timeoutMs: 60_000, retry: { maxAttempts: 1 }, token };
  const client = new TitanClient({ endpoints: [cluster.endpoint(id)], ...options }, { clock });
  await client.get("mine/connected");
  return client;
}

test("each put has its own revision, time to live, refusal and count in the metrics", async () => {
  const settings = { httpAddr: "127.0.0.1:0", maxValueBytes: 1_000 };
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1, ...settings });
  await using client = await connect(cluster);
  const keys = keysOf("k");
  const large = { key: "large", value: "v".repeat(2_000) };
  const entries = [large, ...entriesOf(keys), { key: "expiring", value: "v", ttlMs: 600_000 }];
  await expect(client.putMany(entries)).rejects.toMatchObject({
    reason: "VALUE_TOO_LARGE",
    outcome: "unknown",
  });
  expect(runs).toHaveBeenCalledOnce();
  const stored = await Promise.all(keys.map((key) => client.getEntry(key)));
  expect(stored.map((entry) => [entry!.revision - stored[0]!.revision, entry!.ttlMs])).toEqual(
    keys.map((_, at) => [at, undefined]),
  );
  expect((await client.getEntry("expiring"))?.ttlMs).toBeGreaterThan(0);
  await expect(client.putMany(entriesOf(keys, large.value))).rejects.toMatchObject({
    outcome: "not-applied",
  });
  const page = await (await fetch(`http://${cluster.node("n1").httpAddress}/metrics`)).text();
  expect(page).toContain('titan_calls_total{method="put",code="OK"} 41\n');
  expect(page).toContain('titan_calls_total{method="put",code="VALUE_TOO_LARGE"} 41\n');
});

test.each([
  [{ maxClientRequests: 10 }, "RATE_LIMITED"],
  [{ maxConcurrentRequests: 10 }, "OVERLOADED"],
])("each put counts toward %o until it is answered", async (limit, reason) => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1, ...limit });
  await using client = await connect(cluster);
  for (const prefix of ["a", "b"]) {
    await expect(client.putMany(entriesOf(keysOf(prefix)))).rejects.toMatchObject({ reason });
    expect(await client.count({ prefix, consistent: false })).toBe(10);
  }
  expect(runs).toHaveBeenCalledTimes(2);
});

test("each put counts toward the client's rate", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1, maxClientRate: 10 });
  await using client = await connect(cluster);
  await expect(client.putMany(entriesOf(keysOf("k", 200)))).rejects.toMatchObject({
    reason: "RATE_LIMITED",
    outcome: "unknown",
  });
  expect(runs).toHaveBeenCalledOnce();
});

test("a keyspace's default time to live and quota apply to each put", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  await using client = await connect(cluster);
  await client.admin.createKeyspace("cache", { defaultTtlMs: 600_000 });
  const cache = client.keyspace("cache");
  await cache.putMany(entriesOf(keysOf("a")));
  expect(runs).toHaveBeenCalledOnce();
  expect((await cache.getEntry("a7"))?.ttlMs).toBeGreaterThan(0);
  await client.quotas.set("cache", { maxKeys: 50 });
  await expect(
    cluster
      .client()
      .keyspace("cache")
      .putMany(entriesOf(keysOf("b"))),
  ).rejects.toMatchObject({ reason: "QUOTA_EXCEEDED" });
  await expect(cache.putMany(entriesOf(keysOf("c")))).rejects.toMatchObject({
    reason: "QUOTA_EXCEEDED",
  });
  expect(await cache.count()).toBe(50);
  await expect(client.keyspace("missing").putMany(entriesOf(keysOf("a")))).rejects.toMatchObject({
    reason: "KEYSPACE_UNKNOWN",
    outcome: "not-applied",
  });
});

test("only the puts without a grant are denied, and a later put overtakes none of the others", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const { access } = cluster.client();
  await access.grantRole(
    "app",
    (["read", "write"] as const).map((permission) => ({ permission, prefix: "mine/" })),
  );
  const connectAs = async (role: string) => {
    await access.createUser(`${role}-user`, { roles: [role] });
    return connect(cluster, "n1", (await access.createToken(`${role}-user`)).token);
  };
  await using app = await connectAs("app");
  await using admin = await connectAs("admin");
  await admin.access.setMode("on");
  const mine = keysOf("mine/");
  await app.get("mine/0");
  await app.putMany(entriesOf(mine, "first"));
  expect(runs).toHaveBeenCalledOnce();
  await Promise.all([
    expect(app.putMany(entriesOf([...mine, "other"]))).rejects.toMatchObject({
      reason: "PERMISSION_DENIED",
      outcome: "unknown",
    }),
    app.put("mine/0", "later", { timeoutMs: 50_000 }),
  ]);
  expect(await admin.getMany(["mine/0", "mine/1", "other"])).toEqual(["later", "v", undefined]);
});

test("a shard that is down delays no put to another shard", async () => {
  await using cluster = await TestCluster.start({ nodes: 2, shards: 4, replicationFactor: 1 });
  await using client = await connect(cluster);
  const keys = keysOf("k");
  const leaders = await Promise.all(keys.map((key) => cluster.leaderOf(key)));
  const available = keys.filter((_, at) => leaders[at] === "n1");
  await cluster.crash("n2");
  const stop = new AbortController();
  const puts = keys.map((key) => client.put(key, "v", { signal: stop.signal }));
  const results = Promise.allSettled(puts);
  await Promise.all(puts.filter((_, at) => leaders[at] === "n1"));
  stop.abort();
  expect((await results).map(({ status }) => status === "fulfilled")).toEqual(
    leaders.map((id) => id === "n1"),
  );
  expect(available.length).toBeLessThan(keys.length);
  expect(await client.getMany(available)).toEqual(available.map(() => "v"));
  expect(runs).toHaveBeenCalled();
});
