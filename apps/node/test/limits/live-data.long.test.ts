/** Quotas under bursts, and the key memory that a node reports. */
import { TitanClient } from "@titan/client";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { withNode } from "../support/test-node.js";

const LONG_TIMEOUT = { timeout: 120_000 };
type Keyspace = ReturnType<TitanClient["keyspace"]>;
type Write = (db: Keyspace, key: string) => Promise<unknown>;

const put = (key: string) => ({ type: "put", key, value: "1" }) as const;
const WRITES = Object.entries<Write>({
  put: (db, key) => db.put(key, "1"),
  increment: (db, key) => db.increment(key),
  cas: (db, key) => db.cas(key, { expected: "absent", value: "1" }),
  batch: (db, key) => db.batch([put(`{${key}}a`), put(`{${key}}b`)]),
  // biome-ignore lint/suspicious/noThenProperty: a transaction has this field
  txn: (db, key) => db.txn({ then: [put(key)] }),
  // Each of these seems to pay for its new key with the same old one.
  rename: (db, key) => db.batch([{ type: "delete", key: "{old}" }, put(`{old}${key}`)]),
});

describe.each([
  { nodes: 1, replicationFactor: 1, overshoot: 0 },
  { nodes: 3, replicationFactor: 1, overshoot: 5 },
  { nodes: 3, replicationFactor: 3, overshoot: 5 },
])("$nodes nodes, $replicationFactor replicas", LONG_TIMEOUT, ({ overshoot, ...shape }) => {
  let cluster: TestCluster;
  let clients: TitanClient[];
  beforeAll(async () => {
    // Quotas are hardest to enforce when several nodes lead.
    cluster = await TestCluster.start({ ...shape, leaderPlacement: "even" });
    clients = cluster.nodes.map(
      (id) => new TitanClient({ endpoints: [cluster.endpoint(id)], timeoutMs: 60_000 }),
    );
  }, LONG_TIMEOUT.timeout);
  afterAll(async () => {
    await Promise.all(clients.map((client) => client.close()));
    await cluster[Symbol.asyncDispose]();
  }, LONG_TIMEOUT.timeout);

  async function limited(name: string, quota: { maxKeys?: number; maxBytes?: number }) {
    const admin = clients[0]!;
    await admin.admin.createKeyspace(name);
    await admin.quotas.set(name, quota);
    /** @returns how many writes were applied */
    const burst = async (length: number, write: Write): Promise<number> => {
      const calls = Array.from({ length }, (_, at) =>
        write(clients[at % clients.length]!.keyspace(name), `k${at}`),
      );
      const refused = (await Promise.allSettled(calls)).filter((one) => one.status === "rejected");
      for (const { reason } of refused) {
        expect(reason).toMatchObject({ reason: "QUOTA_EXCEEDED", outcome: "not-applied" });
      }
      return length - refused.length;
    };
    return { db: admin.keyspace(name), burst };
  }

  test.each(WRITES)("a burst of %s fills the quota, and deleting frees it", async (name, write) => {
    const { db, burst } = await limited(name, { maxKeys: 101 });
    for (let round = 0; round < 2; round++) {
      await db.put("{old}", "1");
      await burst(300, write);
      const keys = await db.deleteRange({ prefix: "" });
      expect(keys).toBeGreaterThanOrEqual(101);
      expect(keys).toBeLessThanOrEqual(101 + overshoot);
    }
  });

  test("transactions that compete for the remaining quota do not all fail", async () => {
    const { db, burst } = await limited("across", { maxKeys: 100 });
    const applied = await burst(64, (one, key) =>
      one.batch(["a", "b", "c"].map((end) => put(key + end))),
    );
    expect(await db.deleteRange({ prefix: "" })).toBe(3 * applied);
    expect(applied).toBeGreaterThanOrEqual(30);
    expect(3 * applied).toBeLessThanOrEqual(100 + overshoot);
  });

  test("of many writes that each need most of the quota, one is applied", async () => {
    const { burst } = await limited("large", { maxBytes: 10_000 });
    expect(await burst(30, (db, key) => db.put(key, "x".repeat(9_000)))).toBe(1);
  });

  test("writes that turn out not to increase usage do not cause other writes to be refused", async () => {
    const { db, burst } = await limited("few", { maxKeys: 2 });
    expect(await burst(10, (one, key) => one.cas(key, { expected: "present", value: "" }))).toBe(
      10,
    );
    expect(await burst(100, (one) => one.increment("hits"))).toBe(100);
    await db.put("brief", "", { ttlMs: 1 });
    await expect.poll(() => db.get("brief"), LONG_TIMEOUT).toBeUndefined();
    await expect.poll(() => burst(5, (one, key) => one.put(key, "")), LONG_TIMEOUT).toBe(1);
  });

  test("a delete does not overtake a put that is waiting for quota", async () => {
    const { db } = await limited("order", { maxKeys: 1 });
    await Promise.all([db.put("k", "1"), db.put("k", "2"), db.delete("k")]);
    expect(await db.get("k")).toBeUndefined();
  });
});

test("status reports key memory for a nearly empty and for an empty store", LONG_TIMEOUT, () =>
  withNode(async ({ node }) => {
    await using client = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
    const kilobytes = async () => ((await node.status()).store?.keyMemoryBytes ?? 0) / 1000;
    await client.putMany(Array.from({ length: 5000 }, (_, at) => ({ key: `k${at}`, value: "" })));
    expect(await kilobytes()).toBeGreaterThanOrEqual(5 * 64);
    expect(await kilobytes()).toBeLessThan(5 * 70);
    await client.deleteRange({ prefix: "" });
    expect(await kilobytes()).toBeLessThan(30);
  }),
);
