/** An error about a limit says what to change. */
import { Bitcask, type KeyValueStore } from "@titan/bitcask";
import { TitanClient } from "@titan/client";
import { createTestServer } from "@titan/client/testing";
import { openCollection } from "@titan/collections";
import { TestCluster } from "@titan/node/testing";
import { expect, test } from "vitest";

const STORE_LIMITS = { maxKeyBytes: 100, maxValueBytes: 40_000, maxBatchBytes: 70_000 };
const SERVER_LIMITS = { ...STORE_LIMITS, maxBatchOperations: 10, maxResponseBytes: 70_000 };
const value = "v".repeat(40_000);
const keys = ["{tag}a", "{tag}b"];

type Spelling = (setting: string) => string;
const asOption: Spelling = (setting) => setting;
const asFlag: Spelling = (setting) => `--${setting.replace(/[A-Z]/g, "-$&").toLowerCase()}`;

async function checkStoreLimits(db: KeyValueStore<string>, spell: Spelling): Promise<void> {
  await expect(db.put("k".repeat(101), "")).rejects.toThrow(spell("maxKeyBytes"));
  await expect(db.put("k", `${value}v`)).rejects.toThrow(spell("maxValueBytes"));
  const batch = db.batch(keys.map((key) => ({ type: "put", key, value })));
  await expect(batch).rejects.toThrow(spell("maxBatchBytes"));
  const transaction = db.transaction((tx) => keys.forEach((key) => tx.put(key, value)));
  await expect(transaction).rejects.toThrow(spell("maxBatchBytes"));
}

async function checkServerLimits(db: KeyValueStore<string>, spell: Spelling): Promise<void> {
  await checkStoreLimits(db, spell);
  await expect(db.put("k", value.repeat(30))).rejects.toThrow(spell("maxBatchBytes"));
  const batch = db.batch(Array.from({ length: 11 }, (_, at) => ({ type: "delete", key: `${at}` })));
  await expect(batch).rejects.toThrow(
    `the request has at least 11 operations, the limit is 10 (${spell("maxBatchOperations")})`,
  );
  for (const key of keys) await db.put(key, value);
  const reads = db.txn({ if: [], then: keys.map((key) => ({ type: "get", key })) });
  await expect(reads).rejects.toThrow(spell("maxResponseBytes"));
}

test("a store's size limit errors name the option that sets the limit", async () => {
  await using db = await Bitcask.open(":memory:", { ...STORE_LIMITS, values: "string" });
  await checkStoreLimits(db, asOption);
  // These values fit, but not with the headers of their records.
  const barely = db.transaction((tx) => keys.forEach((key) => tx.put(key, "v".repeat(34_990))));
  await expect(barely).rejects.toThrow("maxBatchBytes");
});

test("the test server's size limit errors name the option that sets the limit", async () => {
  await using server = createTestServer(SERVER_LIMITS);
  await checkServerLimits(server.client(), asOption);
});

test("a node's size limit errors name the flag that sets the limit", async () => {
  await using cluster = await TestCluster.start({ ...SERVER_LIMITS, nodes: 1, shards: 1 });
  const endpoints = cluster.nodes.map((id) => cluster.endpoint(id));
  await using client = new TitanClient({ endpoints, timeoutMs: 120_000 });
  await checkServerLimits(client, asFlag);
});

test("a collection refuses ttlMs, and points to the documentation on expiring records", async () => {
  await using db = await Bitcask.open(":memory:");
  const notes = await openCollection(db, "notes", { key: "id" });
  const options: object = { ttlMs: 5 };
  for (const call of [
    () => notes.put({ id: 1 }, options),
    () => notes.insertMany([{ id: 1 }], options),
    () => notes.patch(1, {}, options),
    () => openCollection(db, "others", { key: "id", ...options }),
  ]) {
    await expect(call()).rejects.toThrow(/^\w+\(\) has no option "ttlMs": .*"Records that expire"/);
  }
  await notes.put({ id: 2 }, { ttlMs: undefined } as object);
  expect(await notes.count()).toBe(1);
});

test("a collection also refuses a ttlMs that is a getter of a class", async () => {
  await using db = await Bitcask.open(":memory:");
  const notes = await openCollection(db, "notes", { key: "id" });
  class Settings {
    get ttlMs() {
      return 5;
    }
  }
  await expect(notes.put({ id: 1 }, new Settings() as object)).rejects.toThrow("ttlMs");
  expect(await notes.get(1)).toBeUndefined();
});
