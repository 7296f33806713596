/** An adapter touches only its own keys, with each version of Keyv, unstorage and Level. */
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Bitcask } from "@titan/bitcask";
import { KeyvBitcask } from "@titan/bitcask/keyv";
import { BitcaskLevel } from "@titan/bitcask/level";
import { bitcaskDriver } from "@titan/bitcask/unstorage";
import { KeyvTitan } from "@titan/client/keyv";
import { createTestServer } from "@titan/client/testing";
import { titanDriver } from "@titan/client/unstorage";
import { openCollection } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import type { Keyv } from "keyv";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";

/** Keyv's iterator would take this value for an expired entry, and delete it. */
const RECORD = '{"id":2,"expires":4000000000}';
const KEYV_VERSIONS = [
  { version: 5, name: "keyv" },
  { version: 6, name: "keyv-6" },
];

/** Each has the key `record`, which belongs to the application. */
const BACKENDS = {
  async store() {
    const db = await Bitcask.open(":memory:", { values: "string" });
    onTestFinished(() => db.close());
    await db.put("record", RECORD);
    const driver = (options?: object) => bitcaskDriver({ store: db, ...options });
    return { db, adapter: () => new KeyvBitcask(db.raw), driver };
  },
  async cluster() {
    const server = createTestServer();
    onTestFinished(() => server.close());
    const db = server.client();
    await db.put("record", RECORD);
    const driver = (options?: object) => titanDriver({ client: db, ...options });
    return { db, adapter: () => new KeyvTitan(db), driver };
  },
};

/** Stores a record and a job under the prefix `app:`. */
async function addRecordAndJob(db: Parameters<typeof openCollection>[0]): Promise<void> {
  await (await openCollection(db, "app:users", { key: "id" })).put(JSON.parse(RECORD));
  await (await openQueue(db, "app:mails")).add(1);
}

/** Keys that only look like those of a collection or queue. */
const LOOKALIKES = ["a#definition", "a#r#n:a1", "users$", "z~queue{z}#job#1"];

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "titan-own-keys-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

async function keysOf(keyv: Keyv | KeyvBitcask | KeyvTitan): Promise<unknown[]> {
  const keys = [];
  for await (const [key] of keyv.iterator!(undefined)) keys.push(key);
  return keys;
}

beforeEach(() => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  return () => warn.mockRestore();
});

describe.each(KEYV_VERSIONS)("Keyv $version", ({ version, name }) => {
  function open(store: KeyvBitcask | KeyvTitan, namespace?: string): Keyv {
    const module = createRequire(import.meta.url)(name) as { Keyv: typeof Keyv };
    onTestFinished(() => store.disconnect());
    return new module.Keyv({ store, namespace: namespace as string, throwOnErrors: true });
  }

  describe.each(Object.entries(BACKENDS))("on a %s", (_, start) => {
    test("without a namespace, clear and iterator are refused", async () => {
      const { db, adapter } = await start();
      const keyv = open(adapter());
      await keyv.set("page", 1);
      await expect(keysOf(keyv)).rejects.toThrow("ownsAllKeys");
      await expect(keyv.clear()).rejects.toThrow("ownsAllKeys");
      expect([await db.get("record"), await keyv.get("page")]).toEqual([RECORD, 1]);
    });

    test("with ownsAllKeys, clear removes all keys", async () => {
      const { db, adapter } = await start();
      await open(Object.assign(adapter(), { ownsAllKeys: true })).clear();
      expect(await db.count()).toBe(0);
    });

    test("a namespace stores, lists and clears only its own entries", async () => {
      const { db, adapter } = await start();
      const [a, ab] = [open(adapter(), "a"), open(adapter(), "ab")];
      await a.setMany(["x", "y"].map((key) => ({ key, value: key, ttl: 600_000 })));
      await ab.set("x", "other");
      expect(await a.getMany(["x", "z"])).toEqual(["x", undefined]);
      expect(await a.hasMany(["y", "z"])).toEqual([true, false]);
      expect(await keysOf(a)).toEqual(["x", "y"]);
      await a.clear();
      expect(await keysOf(a)).toEqual([]);
      expect([await ab.get("x"), await db.get("record")]).toEqual(["other", RECORD]);
    });

    test.each(["app", undefined])(
      "in the namespace %s, clear and iterator leave out collections and queues",
      async (namespace) => {
        const { db, adapter } = await start();
        await db.delete("record");
        await addRecordAndJob(db);
        const before = await db.count();
        const store = Object.assign(adapter(), { ownsAllKeys: true });
        const keyv = open(store, namespace);
        // Without a namespace, Keyv 5 cuts each listed key at its first colon.
        const lister = namespace === undefined && version === 5 ? store : keyv;
        for (const key of LOOKALIKES) await keyv.set(key, 1);
        expect(await keysOf(lister)).toEqual(LOOKALIKES);
        await keyv.clear();
        expect([await keysOf(keyv), await db.count()]).toEqual([[], before]);
      },
    );

    test("setMany refuses an expiry that it would ignore", async () => {
      const store = (await start()).adapter();
      const entry = { key: "k", value: "1", ttlMs: 5 };
      await expect(store.setMany([entry])).rejects.toThrow("use ttl, in milliseconds");
      expect(await store.has("k")).toBe(false);
    });

    test("deleteMany answers in the form of this version", async () => {
      const keyv = open((await start()).adapter(), "codes");
      await keyv.set("issued", 1);
      const answer = await keyv.deleteMany(["invented", "issued"]);
      expect(answer).toEqual(version === 5 ? true : [false, true]);
    });
  });

  test("an adapter owns the keys of a directory only while it alone uses that", async () => {
    const directory = newDirectory();
    const cache = open(new KeyvBitcask(directory));
    await cache.set("page", 1);
    await cache.clear();
    const sessions = open(new KeyvBitcask(directory), "sessions");
    await expect(cache.clear()).rejects.toThrow("ownsAllKeys");
    await sessions.set("ada", 1);
    await expect(cache.clear()).rejects.toThrow("ownsAllKeys");
    expect([await cache.has("page"), await sessions.has("ada")]).toEqual([false, true]);
    await sessions.disconnect();
    await cache.clear();
    const shared = open(new KeyvBitcask(newDirectory(), { shared: true }));
    await expect(shared.clear()).rejects.toThrow("ownsAllKeys");
  });
});

describe.each(Object.entries(BACKENDS))("an unstorage driver on a %s", (_, start) => {
  test.each([undefined, ""])("with the base %o, refuses to cover all keys", async (base) => {
    const { db, driver } = await start();
    const cache = driver({ base });
    await cache.setItem("page:1", "1");
    await expect(cache.clear()).rejects.toThrow("ownsAllKeys");
    await expect(cache.getKeys()).rejects.toThrow("ownsAllKeys");
    await expect(cache.watch(() => {})).rejects.toThrow("ownsAllKeys");
    expect([await db.get("record"), await cache.getKeys("page:")]).toEqual([RECORD, ["page:1"]]);
  });

  test.each([{ base: "app" }, { ownsAllKeys: true }])(
    "with %o, leaves out collections and queues",
    async (options) => {
      const { db, driver } = await start();
      await db.delete("record");
      const cache = driver(options);
      onTestFinished(() => cache.dispose());
      const seen = new Set<string>();
      await cache.watch((_, key) => seen.add(key));
      await addRecordAndJob(db);
      const before = await db.count();
      for (const key of LOOKALIKES) await cache.setItem(key, "1");
      expect(await cache.getKeys()).toEqual(LOOKALIKES);
      await expect.poll(() => [...seen].toSorted(), { timeout: 20_000 }).toEqual(LOOKALIKES);
      await cache.clear();
      expect([await cache.getKeys(), await db.count()]).toEqual([[], before]);
    },
  );

  test("with a base inside a collection, clears nothing", async () => {
    const { db, driver } = await start();
    await addRecordAndJob(db);
    const before = await db.count();
    await driver({ base: "app:users#r#n" }).clear();
    expect(await db.count()).toBe(before);
  });

  test.each<unknown>([{ ttlMs: 5 }, { expirationTtl: 5 }, { encrypt: true }, 5])(
    "refuses the options %o, which it would ignore",
    async (given) => {
      const cache = (await start()).driver({ base: "app" });
      const [options, item] = [given as object, { key: "k", value: "1" }];
      await expect(cache.setItem("k", "1", options)).rejects.toThrow(TypeError);
      await expect(cache.setItemRaw("k", "1", options)).rejects.toThrow(TypeError);
      await expect(cache.setItems([{ ...item, options }])).rejects.toThrow(TypeError);
      await expect(cache.setItems([{ ...item, options: { ttl: 9 } }], options)).rejects.toThrow(
        TypeError,
      );
      expect(await cache.getKeys()).toEqual([]);
    },
  );

  test("an item's undefined ttl leaves that of setItems in force", async () => {
    const cache = (await start()).driver({ base: "app" });
    await cache.setItems([{ key: "k", value: "1", options: { ttl: undefined } }], { ttl: 600 });
    expect((await cache.getMeta("k"))?.ttl).toBeGreaterThan(0);
  });

  test("with ownsAllKeys, lists and clears all keys", async () => {
    const { db, driver } = await start();
    expect(() => driver({ ownsAllKeys: "no" })).toThrow("true or false");
    const cache = driver({ ownsAllKeys: true });
    expect(await cache.getKeys()).toEqual(["record"]);
    await cache.clear();
    expect(await db.count()).toBe(0);
  });
});

test("a driver owns the keys of a directory only while it alone uses that", async () => {
  const store = newDirectory();
  const cache = bitcaskDriver({ store });
  await cache.clear();
  const app = bitcaskDriver({ store, base: "app" });
  const shared = bitcaskDriver({ store: newDirectory(), shared: true });
  for (const driver of [cache, app, shared]) onTestFinished(() => driver.dispose());
  await expect(cache.clear()).rejects.toThrow("ownsAllKeys");
  await app.setItem("k", "1");
  for (const driver of [cache, shared]) await expect(driver.clear()).rejects.toThrow("ownsAllKeys");
});

test.each([false, true])(
  "Level's clear leaves out collections and queues (shared: %s)",
  async (shared) => {
    const directory = newDirectory();
    {
      await using db = await Bitcask.open(directory, { values: "string" });
      await addRecordAndJob(db);
    }
    await using level = new BitcaskLevel(directory, { shared });
    const managed = await level.keys().all();
    const others = async () => (await level.keys().all()).filter((key) => !managed.includes(key));
    for (const key of LOOKALIKES) await level.put(key, "1");
    await level.clear({ limit: 0 });
    await level.clear({ gte: "app", limit: 1 });
    expect(await others()).toEqual(LOOKALIKES.filter((key) => key !== "users$"));
    await level.clear({ reverse: true, limit: 2 });
    expect(await others()).toEqual(["a#definition"]);
    await level.clear();
    expect(await level.keys().all()).toEqual(managed);
  },
);
