/** An adapter touches only its own keys, with each version of Keyv and with unstorage. */
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Bitcask } from "@titan/bitcask";
import { KeyvBitcask } from "@titan/bitcask/keyv";
import { bitcaskDriver } from "@titan/bitcask/unstorage";
import { KeyvTitan } from "@titan/client/keyv";
import { createTestServer } from "@titan/client/testing";
import { titanDriver } from "@titan/client/unstorage";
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

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "titan-own-keys-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

async function keysOf(keyv: Keyv): Promise<unknown[]> {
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

    test("deleteMany answers in the form of this version", async () => {
      const keyv = open((await start()).adapter(), "codes");
      await keyv.set("issued", 1);
      const answer = await keyv.deleteMany(["invented", "issued"]);
      expect(answer).toEqual(version === 5 ? true : [false, true]);
    });
  });

  test("an adapter owns the keys of a directory only while it alone has that open", async () => {
    const directory = newDirectory();
    const [cache, sessions] = [undefined, "sessions"].map((namespace) =>
      open(new KeyvBitcask(directory), namespace),
    ) as [Keyv, Keyv];
    await cache.set("page", 1);
    await cache.clear();
    await sessions.set("ada", 1);
    await expect(cache.clear()).rejects.toThrow("ownsAllKeys");
    expect([await cache.has("page"), await sessions.has("ada")]).toEqual([false, true]);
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

  test("with ownsAllKeys, lists and clears all keys", async () => {
    const { db, driver } = await start();
    expect(() => driver({ ownsAllKeys: "no" })).toThrow("true or false");
    const cache = driver({ ownsAllKeys: true });
    expect(await cache.getKeys()).toEqual(["record"]);
    await cache.clear();
    expect(await db.count()).toBe(0);
  });
});

test("a driver owns the keys of a directory only while it alone has that open", async () => {
  const store = newDirectory();
  const [cache, app] = [bitcaskDriver({ store }), bitcaskDriver({ store, base: "app" })];
  const shared = bitcaskDriver({ store: newDirectory(), shared: true });
  for (const driver of [cache, app, shared]) onTestFinished(() => driver.dispose());
  await cache.clear();
  await app.setItem("k", "1");
  for (const driver of [cache, shared]) await expect(driver.clear()).rejects.toThrow("ownsAllKeys");
});
