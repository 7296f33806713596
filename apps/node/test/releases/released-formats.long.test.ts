/**
 * The data that `recorders/formats.mjs` has stored is read whole, and its users continue where they
 * were.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Bitcask, decodeKey, encodeKey, type KeyValueStore, keyPrefix } from "@titan/bitcask";
import { TitanClient } from "@titan/client";
import { followBackup, restore } from "@titan/client/backup";
import { openCollection } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import { freeAddress } from "@titan/testkit";
import { describe, expect, test } from "vitest";
import { z } from "zod";
import { type TestNodes, withNodes } from "../cluster/support/nodes.js";
import { ports, unpackAtItsTime } from "./recorded-time.js";
import { isFrom, type Recording, releasesWith } from "./recording.mjs";

interface Stored extends Recording {
  readonly session: string;
  readonly answer: object;
  readonly cursor: string;
}

const USERS = {
  schema: z.object({ id: z.number(), email: z.string(), tags: z.array(z.string()) }),
  key: "id",
  indexes: { email: { fields: ["email"], unique: true }, tag: { fields: ["tags[]", "email"] } },
} as const;

function unpack(release: string, nodes: TestNodes): Stored {
  return unpackAtItsTime<Stored>(`${release}-formats`, nodes.dataDir("."));
}

async function connect(nodes: TestNodes, nodeId: string): Promise<TitanClient> {
  const { address } = await nodes.start({ nodeId, ports });
  return new TitanClient({ endpoints: [address], timeoutMs: 60_000 });
}

async function expectCollection(db: Bitcask | TitanClient): Promise<void> {
  const users = await openCollection(db, "users", USERS);
  // Up to 0.8.0, an index of several fields was stored without this option.
  const definition = await (db as KeyValueStore<unknown>)
    .view({ values: "string" })
    .get("users#definition");
  expect(JSON.parse(definition!).indexes[1]).toMatchObject({
    includeMissing: true,
    state: "ready",
  });
  expect(await users.by.email.get("2@example.com")).toMatchObject({ id: 2, tags: ["b"] });
  expect(await users.by.email.get("3@example.com")).toBeUndefined();
  const tagged = async (tag: string) =>
    (await users.by.tag.list({ prefix: [tag] })).items.map(({ id }) => id);
  expect([await tagged("a"), await tagged("b")]).toEqual([[1], [1, 2]]);
  await expect(users.insert({ id: 4, email: "1@example.com", tags: [] })).rejects.toThrow("email");
}

async function expectMigrations(db: Bitcask | TitanClient): Promise<void> {
  const notes = await openCollection(db, "{app}notes", {
    schema: z.object({ id: z.number(), title: z.string(), due: z.number().optional() }),
    key: "id",
    migrations: [
      {
        name: "title",
        up: ({ name, ...note }) => ({ title: name, ...note }),
        olderVersions: "allow",
      },
    ],
    indexes: {
      title: { fields: ["title"], unique: true, ignoreCase: true },
      due: { fields: ["due"], includeMissing: true },
    },
  });
  // An older writer stored this record after the migration, so only its marker leads to it.
  expect(await notes.by.title.get("COFFEE")).toEqual({ id: 2, title: "Coffee" });
  expect((await notes.by.due.list()).items.map(({ title }) => title)).toEqual(["Coffee", "Tea"]);
  await expect(notes.insert({ id: 3, title: "tea" })).rejects.toThrow("title");
  expect(await notes.verify()).toMatchObject({ records: 2, problems: [] });
}

async function expectTuples(db: Bitcask | TitanClient): Promise<void> {
  const parts = [true, new Date(86_400_000), -42, 0.5, 10, "a #{b}/é"];
  const tuples = parts.map((part) => ["tuple", part, 1]);
  const keys: string[] = [];
  for await (const key of db.keys({ prefix: keyPrefix(["tuple"]) }))
    keys.push(Buffer.from(key).toString());
  expect(keys.map((key) => decodeKey(key))).toEqual(tuples);
  expect(tuples.map((tuple) => encodeKey(tuple))).toEqual(keys);
}

async function expectNamedMigration(db: Bitcask | TitanClient): Promise<void> {
  const prices = await openCollection(db, "prices", {
    schema: z.object({ id: z.number(), amount: z.number() }),
    key: "id",
    migrations: [
      {
        name: "cents",
        up: (price) => ({ ...price, amount: Number(price.amount) * 100 }),
        olderVersions: "refuse",
      },
    ],
  });
  expect(await prices.get(1)).toEqual({ id: 1, amount: 400 });
  const writeAsOlderVersion = async () =>
    (await openCollection(db, "prices", { key: "id" })).put({ id: 2, amount: 5 });
  await expect(writeAsOlderVersion()).rejects.toThrow("cents");
}

async function expectQueue(db: Bitcask | TitanClient): Promise<void> {
  const mails = await openQueue<{ to: string }>(db, "mails");
  expect(await mails.count()).toBe(2);
  const letters = [];
  for await (const letter of mails.deadLetters()) letters.push(letter);
  expect(letters).toMatchObject([
    { job: { to: "dead" }, attempts: 1, error: expect.stringContaining("no such mailbox") },
  ]);
  for (const { id } of letters) await mails.retry(id);
  const sent: string[] = [];
  const stop = new AbortController();
  await mails.work(
    ({ to }) => {
      sent.push(to);
      if (sent.length === 2) stop.abort();
    },
    { signal: stop.signal },
  );
  expect(sent).toEqual(["due", "dead"]);
  expect(await mails.count()).toBe(1);
}

/** Works until the queue is empty, and returns the attempts that ran and the dead letters. */
async function drain(db: Bitcask | TitanClient, name: string) {
  const queue = await openQueue<string>(db, name, { backoffMs: [0] });
  const attempts: string[] = [];
  const stop = new AbortController();
  const working = queue.work((job, { attempt }) => void attempts.push(`${job} ${attempt}`), {
    signal: stop.signal,
    onError() {},
  });
  await expect.poll(() => queue.count()).toBe(0);
  stop.abort();
  await working;
  const dead: string[] = [];
  for await (const { job, attempts } of queue.deadLetters()) dead.push(`${job} ${attempts}`);
  return { attempts: attempts.toSorted(), dead };
}

const from = (first: string) =>
  releasesWith("formats").filter(({ version }) => isFrom(version, first));

test.each(from("0.4.0"))(
  "the migrations, tuple keys and queues of release $version work in its store and on its node",
  ({ commit, version }) =>
    withNodes(async (nodes) => {
      unpack(commit, nodes);
      await using store = await Bitcask.open(nodes.dataDir("store"));
      await using client = await connect(nodes, "n1");
      expect(await client.get("price")).toBe('{"net":0.2}');
      for (const db of [store, client]) {
        await expectMigrations(db);
        await expectTuples(db);
        if (!isFrom(version, "0.5.0")) continue;
        await expectNamedMigration(db);
        await expectQueue(db);
        if (!isFrom(version, "0.6.0")) continue;
        // Their keys tell which interrupted jobs get an extra attempt.
        expect(await drain(db, "together")).toEqual({ attempts: ["a 3", "b 3"], dead: [] });
        expect(await drain(db, "alone")).toEqual({ attempts: [], dead: ["c 2"] });
      }
    }),
);

describe.each(from("0.7.0"))("the horizons in a manifest of release $version", ({ commit }) => {
  test.each(["memory", "disk"] as const)("let no deleted key return to a %s index", (index) =>
    withNodes(async (nodes) => {
      unpack(commit, nodes);
      const directory = nodes.dataDir("merged");
      expect(readFileSync(join(directory, "manifest"), "utf8")).toContain("liveAtSequence");
      {
        await using db = await Bitcask.open(directory, { index, dataFileMaxBytes: 4_096 });
        // The file with the tombstone becomes garbage, and is merged without the deleted value's.
        for (let round = 0; round < 100; round++) await db.put("changing", "x".repeat(100));
        expect((await db.merge()).filesMerged).toBeGreaterThan(0);
      }
      // The other kind of index is built from the data files.
      await using db = await Bitcask.open(directory, {
        index: index === "disk" ? "memory" : "disk",
      });
      expect(await db.count({ prefix: "lasting/" })).toBe(98);
      expect(await db.getMany(["lasting/0", "lasting/50"])).toEqual([undefined, undefined]);
    }),
  );
});

describe.each(releasesWith("formats"))("the data of release $version", ({ commit: release }) => {
  test("has its collection in an embedded store", () =>
    withNodes(async (nodes) => {
      unpack(release, nodes);
      await using db = await Bitcask.open(nodes.dataDir("store"));
      await expectCollection(db);
    }));

  test("answers a repeated write from its session, and continues a listing", () =>
    withNodes(async (nodes) => {
      const { session, answer, cursor } = unpack(release, nodes);
      const node = await nodes.start({ nodeId: "n1", ports, apiAddr: await freeAddress() });
      await using client = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
      await expectCollection(client);
      const url = `http://${node.apiAddress}/v1`;
      const headers = { "Idempotency-Key": `${session}:1`, "If-None-Match": "*" };
      const repeat = (body: string) => fetch(`${url}/kv/order`, { method: "PUT", headers, body });
      expect(await (await repeat("paid")).json()).toEqual(answer);
      expect((await repeat("another request")).status).toBe(422);
      expect(await client.get("order")).toBe("paid");
      expect(await (await fetch(`${url}/kv?cursor=${cursor}`)).json()).toMatchObject({
        entries: [{ key: "page/3" }, { key: "page/4" }],
      });
    }));

  test("has a backup that restores", () =>
    withNodes(async (nodes) => {
      unpack(release, nodes);
      await using client = await connect(nodes, "restored");
      await restore(client, nodes.dataDir("backup"));
      await expectCollection(client);
      expect(await client.keyspace("carts").get("base")).toBe("in the base");
    }));

  test("has journals from which its continuous backup continues without a new base", () =>
    withNodes(async (nodes) => {
      const { writtenAtMs } = unpack(release, nodes);
      await using source = await connect(nodes, "n1");
      const stop = new AbortController();
      const warnings: string[] = [];
      const last = await followBackup(source, nodes.dataDir("feed"), {
        intervalMs: 100,
        spoolBytes: 0,
        signal: stop.signal,
        onWarning: (message) => warnings.push(message),
        onProgress: ({ throughMs, isRestorable }) =>
          isRestorable && throughMs > writtenAtMs && stop.abort(),
      });
      // The follower's absence is a gap, but one that ends with its first cut.
      expect(warnings.join()).not.toContain("until the next base backup");
      expect(last.lastBaseMs).toBeLessThan(writtenAtMs);
      await using client = await connect(nodes, "restored");
      await restore(client, nodes.dataDir("feed"));
      await expectCollection(client);
      const values = await client.getMany(["delta", "page/4", "expired"]);
      expect(values).toEqual(["in a delta", "changed", undefined]);
      const carts = await client.keyspace("carts").getMany(["base", "delta", "journal"]);
      expect(carts).toEqual(["in the base", "in a delta", "in the journal"]);
    }));
});
