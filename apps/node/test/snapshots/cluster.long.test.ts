/** Snapshots through the SDK, against nodes in this process. */
import { TitanClient } from "@titan/client";
import { TitanClient as FetchClient } from "@titan/client/fetch";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { ApiClient } from "../http/api-client.js";

const SLOW = { timeoutMs: 30_000 };
const LOST = { code: "CLIENT_FAILED_PRECONDITION", metadata: { snapshot: "lost" } };

async function all<Row>(rows: AsyncIterable<Row>): Promise<Row[]> {
  const found: Row[] = [];
  for await (const row of rows) found.push(row);
  return found;
}

function names(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}${String(at).padStart(4, "0")}`);
}

function connect(cluster: TestCluster, nodes = cluster.nodes): TitanClient {
  const endpoints = nodes.map((id) => cluster.endpoint(id));
  return new TitanClient({ endpoints, discovery: false, ...SLOW });
}

function leaseCounts(cluster: TestCluster): number[] {
  return cluster.running.map((id) => partsOf(cluster.node(id)).front.recovery.leases.size);
}

function fill(client: TitanClient, keys: readonly string[], value?: string): Promise<unknown> {
  return client.batch(keys.map((key) => ({ type: "put", key, value: value ?? key })));
}

describe("when each shard is on one of three nodes", () => {
  let cluster: TestCluster;
  let client: TitanClient;
  beforeAll(async () => {
    const limits = { waitTimeoutMs: 60_000, maxClientSnapshots: 8, scanPageBytes: 64 * 1024 };
    const api = { apiAddr: "127.0.0.1:0" };
    cluster = await TestCluster.start({ replicationFactor: 1, shards: 6, ...limits, ...api });
    client = connect(cluster);
  });
  afterAll(async () => {
    await client.close();
    await cluster.shutdown();
  });

  test("a snapshot's keys and ranges are unaffected by later writes, with every range option", async () => {
    const keys = names("a/", 300);
    await fill(client, keys);
    await using snapshot = await client.snapshot();
    await client.deleteRange({ prefix: "a/01" });
    await fill(client, ["a/0000", "a/new"], "later");

    expect(await snapshot.get("a/0000")).toBe("a/0000");
    expect([await snapshot.has("a/0100"), await snapshot.has("a/new")]).toEqual([true, false]);
    const many = Array.from({ length: 9 }, () => ["a/new", ...keys]).flat();
    expect(await snapshot.getMany(many)).toEqual(many.map((k) => (k === "a/new" ? undefined : k)));
    expect(await snapshot.getMany([])).toEqual([]);
    expect(await all(snapshot.values({ prefix: "a/", pageSize: 40 }))).toEqual(keys);
    const reversed = snapshot.keys({ prefix: "a/", reverse: true, pageSize: 70 });
    expect(await all(reversed)).toEqual(keys.toReversed());
    const bounded = snapshot.keys({ gt: "a/0098", lte: "a/0250", limit: 45, pageSize: 20 });
    expect(await all(bounded)).toEqual(keys.slice(99, 144));
    expect(await all(snapshot.keys({ prefix: "a/", limit: 0 }))).toEqual([]);
    expect(await all(snapshot.keys({ gte: "b", lt: "a" }))).toEqual([]);
    expect(await snapshot.getEntry("a/0001")).toEqual(await client.getEntry("a/0001"));
  });

  test("keys whose transaction was committing have their final revisions", async () => {
    const range = { prefix: "committing/" };
    const keys = names(range.prefix, 12);
    const revisions = new Map<string, unknown>();
    const seen: { value: string; revision: unknown }[] = [];
    const reader = { isDone: false };
    const write = async (): Promise<void> => {
      for (let round = 0; round < 10_000 && !reader.isDone; round += 1) {
        await client.transaction((tx) => {
          for (const key of keys) tx.put(key, `${key} ${round}`);
        });
        for await (const { value, revision } of client.entries(range))
          revisions.set(value, revision);
      }
    };
    const writing = write();
    for (let taken = 0; taken < 20; taken += 1) {
      await using snapshot = await client.snapshot();
      seen.push(...(await all(snapshot.entries(range))));
    }
    reader.isDone = true;
    await writing;
    expect(seen.length).toBeGreaterThan(0);
    expect(seen.filter(({ value, revision }) => revisions.get(value) !== revision)).toEqual([]);
  });

  test("a hash tag's range is read in pages", async () => {
    const keys = names("{tag}/", 25);
    await fill(client, keys);
    await using snapshot = await client.snapshot();
    const range = { prefix: "{tag}/", pageSize: 5 };
    expect(await all(snapshot.keys(range))).toEqual(keys);
    expect(await all(snapshot.keys({ ...range, reverse: true }))).toEqual(keys.toReversed());
  });

  test("values that are larger than a page arrive whole", async () => {
    const keys = names("large/", 12);
    const value = "v".repeat(200_000);
    await client.putMany(keys.map((key) => [key, value] as const));
    await using snapshot = await client.snapshot();
    const lengths = keys.map(() => value.length);
    expect((await snapshot.getMany(keys)).map((found) => found?.length)).toEqual(lengths);
    const scanned = await all(snapshot.values({ prefix: "large/" }));
    expect(scanned.map(({ length }) => length)).toEqual(lengths);
  });

  test("a key that expires after the snapshot remains visible, with the TTL that it had left", async () => {
    await client.put("ttl", "1", { ttlMs: 600_000 });
    await using snapshot = await client.snapshot();
    const before = await snapshot.getEntry("ttl");
    await client.expire("ttl", 1);
    await cluster.until("the key has expired", async () => !(await client.has("ttl")));
    expect(before?.ttlMs).toBeGreaterThan(500_000);
    expect(await all(snapshot.entries({ prefix: "ttl" }))).toEqual([before]);
  });

  test("a snapshot's views read other keyspaces at the same instant, except quorum keyspaces and newer ones", async () => {
    await client.admin.createKeyspace("users");
    await client.admin.createKeyspace("carts", { quorum: {} });
    await client.keyspace("users").put("ada", '{"age":36}');
    await using snapshot = await client.snapshot();
    await client.admin.dropKeyspace("carts");
    await client.keyspace("users").delete("ada");
    const users = snapshot.view({ keyspace: "users", values: "json" });
    expect(await users.get("ada")).toEqual({ age: 36 });

    await client.admin.createKeyspace("carts", { quorum: {} });
    const refusal = { reason: "NEEDS_CONSENSUS" };
    await expect(client.keyspace("carts").snapshot()).rejects.toMatchObject(refusal);
    await expect(snapshot.view({ keyspace: "carts" }).get("k")).rejects.toMatchObject(refusal);
    await client.admin.dropKeyspace("users");
    await client.admin.createKeyspace("users");
    await expect(users.get("ada")).rejects.toThrow("created after the snapshot");
  });

  test("snapshots beyond a client's limit are refused for that client only, and closing it releases them all", async () => {
    await cluster.until("all are released", () => leaseCounts(cluster).every((n) => n === 0));
    const greedy = connect(cluster, ["n1"]);
    const held = [];
    for (let at = 0; at < 8; at += 1) {
      held.push(await greedy.snapshot());
      // Without a write, the snapshots would share a cut and count as one.
      await client.put("greedy", `${at}`);
    }
    await expect(greedy.snapshot()).rejects.toMatchObject({
      code: "CLIENT_RESOURCE_EXHAUSTED",
      metadata: { snapshot: "limit", limit: "8" },
    });
    await (await client.snapshot()).release();
    await greedy.close();
    expect(held.map(({ isOpen }) => isOpen)).not.toContain(true);
    await cluster.until("all are released", () => leaseCounts(cluster).every((n) => n === 0));
  });

  test("read-only transactions run once, and see a constant total balance during concurrent transfers", async () => {
    const accounts = names("bank/", 8);
    await fill(client, accounts, "100");
    const done = new AbortController();
    const transfer = async (from: number): Promise<void> => {
      for (let at = 1; !done.signal.aborted && at < 10_000; at += 1) {
        const keys = [from, (from + 1 + (at % 7)) % 8].map((one) => accounts[one] as string);
        await client.transaction(async (tx) => {
          const balances = await tx.getMany(keys);
          for (const [i, key] of keys.entries()) tx.put(key, `${Number(balances[i]) + (i || -1)}`);
        });
      }
    };
    const transfers = Promise.all([0, 3, 6].map(transfer));
    const audit = () =>
      client.transaction(
        async (tx) => {
          const rows = await all(tx.entries({ prefix: "bank/" }));
          expect(await tx.getMany(accounts)).toEqual(rows.map(({ value }) => value));
          return [tx.attempt, rows.reduce((sum, { value }) => sum + Number(value), 0)];
        },
        { readOnly: true },
      );
    try {
      for (let round = 0; round < 4; round += 1) {
        expect(await Promise.all([audit(), audit()])).toEqual([
          [1, 800],
          [1, 800],
        ]);
      }
    } finally {
      done.abort();
      await transfers;
    }
  });

  test("the HTTP API reads a snapshot on any node", async () => {
    const [first, second] = ["n1", "n3"].map((id) => new ApiClient(cluster.node(id).apiAddress));
    const send = (line: string) => (second as ApiClient).send(line);
    await fill(client, ["h/1", "h/2", "h/3"], "old");
    const { snapshot } = (await (first as ApiClient).send("POST /v1/snapshots")).json;
    await client.deleteRange({ prefix: "h/" });

    expect((await send(`GET /v1/kv/h/1?snapshot=${snapshot}`)).text).toBe("old");
    expect((await send(`GET /v1/kv/h/4?snapshot=${snapshot}`)).brief).toBe("404 KEY_NOT_FOUND");
    const list = `GET /v1/kv?prefix=h/&limit=2&snapshot=${snapshot}`;
    const page = (await send(list)).json;
    expect(page.entries).toMatchObject([{ key: "h/1", value: "old" }, { key: "h/2" }]);
    const last = (await send(`${list}&cursor=${page.cursor}`)).json;
    expect(last).toEqual({ entries: [expect.objectContaining({ key: "h/3" })] });
    for (const wrong of [`${snapshot}&consistency=stale`, "00", ""]) {
      expect((await send(`GET /v1/kv/h/1?snapshot=${wrong}`)).brief).toBe("400 FIELD_INVALID");
    }
    expect((await send(`POST /v1/snapshots/${snapshot}`)).status).toBe(204);
    expect((await send(`DELETE /v1/snapshots/${snapshot}`)).status).toBe(204);
    await cluster.until("all are released", () => leaseCounts(cluster).every((n) => n === 0));
    for (const line of [list, `POST /v1/snapshots/${snapshot}`]) {
      const { status, json } = await send(line);
      expect([status, json.error.metadata.snapshot]).toEqual([409, "lost"]);
    }
  });

  test("the fetch client reads snapshots", async () => {
    const address = cluster.node("n2").apiAddress;
    await using web = new FetchClient({ url: `http://${address}`, ...SLOW });
    await web.put("web", "1");
    const snapshot = await web.snapshot();
    await web.put("web", "2");
    expect(await snapshot.get("web")).toBe("1");
    expect(await all(snapshot.values({ prefix: "web" }))).toEqual(["1"]);
    await snapshot.release();
    await expect(snapshot.get("web")).rejects.toMatchObject(LOST);
  });
});

test("a snapshot stays readable after a split and the loss of replicas, as long as one replica has it", async () => {
  await using cluster = await TestCluster.start({ shards: 2 });
  await using client = connect(cluster);
  const keys = names("k/", 100);
  await fill(client, keys);
  await cluster.caughtUp();
  await using snapshot = await client.snapshot();
  const views = (id: string) =>
    [0, 1].map((shard) => partsOf(cluster.node(id)).cluster.replicas.replica(shard)?.cuts.views);
  await cluster.until("all replicas hold it", () => leaseCounts(cluster).every((n) => n === 1));
  await cluster.until("all have a view", () => cluster.nodes.flatMap(views).every(Boolean));
  const expectUnchanged = async (): Promise<void> => {
    expect(await all(snapshot.values({ pageSize: 30 }))).toEqual(keys);
    expect(await snapshot.getMany(keys)).toEqual(keys);
  };

  await client.alter.growShards(3);
  const shardCounts = () =>
    cluster.nodes.map((id) => partsOf(cluster.node(id)).cluster.map.current.shards.length);
  await cluster.until("the shard has split", () => shardCounts().every((count) => count === 3));
  await fill(client, keys, "later");
  await expectUnchanged();

  for (const id of ["n1", "n2"]) {
    await cluster.crash(id);
    await expectUnchanged();
    await cluster.start(id);
  }
  await expectUnchanged();
  await cluster.crash("n3");
  await cluster.start("n3");
  await expect(snapshot.get("k/0000")).rejects.toMatchObject(LOST);
  expect(snapshot.isOpen).toBe(false);
});
