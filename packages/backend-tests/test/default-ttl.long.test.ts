/** The writes of collections and queues never take a keyspace's default TTL. */
import { TitanClient } from "@titan/client";
import { createTestServer } from "@titan/client/testing";
import { openCollection } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import { TestCluster } from "@titan/node/testing";
import { beforeAll, describe, expect, test } from "vitest";
import { all, gate, startWorker, until } from "../../collections/test/queue/support.js";

const TTL = { defaultTtlMs: 600_000 };
const INDEXED = { key: "id", indexes: { n: { fields: ["n"], unique: true } } } as const;

async function expiringKeys(db: TitanClient): Promise<string[]> {
  return (await all(db.entries())).filter(({ ttlMs }) => ttlMs !== undefined).map(({ key }) => key);
}

describe.each(["cluster", "test server"])("%s", (backend) => {
  let client: TitanClient;
  beforeAll(async () => {
    if (backend === "test server") {
      client = createTestServer().client();
      return () => client.close();
    }
    const cluster = await TestCluster.start({ nodes: 1, shards: 2, waitTimeoutMs: 120_000 });
    client = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 120_000 });
    return () => client.close().then(() => cluster.shutdown());
  });

  async function create(keyspace: string, options = {}): Promise<TitanClient> {
    await client.admin.createKeyspace(keyspace, options);
    return client.view({ keyspace });
  }

  test("the status has the level from which a default TTL is skipped", async () => {
    expect((await client.status()).cluster?.featureLevel).toBeGreaterThanOrEqual(12);
  });

  test.each(["before", "after"])(
    "a TTL that is set %s opening applies only to plain keys",
    async (when) => {
      const db = await create(when, when === "before" ? TTL : {});
      const items = await openCollection(db, "items", { key: "id" });
      const queue = await openQueue(db, "q");
      await items.insert({ id: 0, n: 0 });
      await client.alter.keyspace(when, TTL);

      await items.insert({ id: 1, n: 1 });
      await items.putMany([2, 3].map((id) => ({ id, n: id })));
      const indexed = await openCollection(db, "items", {
        ...INDEXED,
        migrations: [{ name: "add", up: (item) => ({ ...item, m: 1 }), olderVersions: "allow" }],
      });
      await indexed.patch(0, { n: 10 });
      await queue.add(1);
      await queue.add(2, { key: "keyed" });
      await db.transaction(async (tx) => {
        tx.put("first", "");
        await indexed.in(tx).insert({ id: 4, n: 4 });
        await queue.in(tx).add(3);
        tx.view({ values: "string" }).put("last", "");
      });
      await db.txn({ then: [{ type: "put", key: "plain", value: "" }] });
      await indexed.rebuild();
      expect(await expiringKeys(db)).toEqual(["first", "last", "plain"]);
      expect(await indexed.verify()).toMatchObject({ records: 5, problems: [] });
    },
  );

  test.each([
    ["retry", { backoffMs: [600_000] }, "#job#"],
    ["dead-letter", { backoffMs: [] }, "#dead#"],
  ])("a claim and a %s are stored without it", async (keyspace, options, section) => {
    const db = await create(keyspace);
    const queue = await openQueue(db, "q", { leaseMs: 600_000, ...options });
    await queue.add(1);
    await client.alter.keyspace(keyspace, TTL);
    const failure = gate();
    const worker = startWorker(queue, async () => {
      await failure.opened;
      throw new Error("failed");
    });
    await until(() => worker.runs.length === 1);
    expect(await expiringKeys(db)).toEqual([]);
    failure.open();
    await worker.stop();
    expect((await all(db.values({ prefix: `q~queue{q}${section}` })))[0]).toBe("1");
    expect(await expiringKeys(db)).toEqual([]);
  });

  test("no key of a schedule expires", async () => {
    const db = await create("schedule", TTL);
    await (await openQueue(db, "q")).schedule("s", 1, { cron: "@yearly" });
    expect(await expiringKeys(db)).toEqual([]);
  });

  test("a store that cannot skip it is refused and stays empty", async () => {
    const db = await create("unable", TTL);
    const view = (options: object) => db.view(Object.fromEntries(Object.entries(options)));
    const unable = { view } as unknown as TitanClient;
    const refusal = {
      code: "COLLECTION_UNSUPPORTED",
      message: expect.stringContaining("default TTL"),
    };
    await expect(openCollection(unable, "items", INDEXED)).rejects.toMatchObject(refusal);
    await expect(openQueue(unable, "q")).rejects.toMatchObject(refusal);
    expect(await all(db.keys())).toEqual([]);
  });
});
