/** Keyv's options and ways of sharing, on both adapters. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { Bitcask } from "@titan/bitcask";
import { KeyvBitcask } from "@titan/bitcask/keyv";
import { KeyvTitan } from "@titan/client/keyv";
import { createTestServer } from "@titan/client/testing";
import { Keyv } from "keyv";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";

const BACKENDS = {
  async KeyvBitcask() {
    const directory = await mkdtemp(join(tmpdir(), "titan-keyv-"));
    const db = await Bitcask.open(directory, { sync: "never" });
    onTestFinished(() => db.close().then(() => rm(directory, { recursive: true })));
    return () => new KeyvBitcask(db);
  },
  async KeyvTitan() {
    const server = createTestServer();
    onTestFinished(() => server.close());
    return () => new KeyvTitan(server.client());
  },
};
const BARE = { useKeyPrefix: false };

async function entriesOf(keyv: Keyv): Promise<Map<unknown, unknown>> {
  const entries = new Map();
  for await (const [key, value] of keyv.iterator!(undefined)) entries.set(key, value);
  return entries;
}

describe.each(Object.entries(BACKENDS))("%s", (_, start) => {
  let adapter: () => KeyvBitcask | KeyvTitan;
  let warnings: unknown[];
  const open = (namespace: string, options: object = {}) =>
    new Keyv({ store: adapter(), namespace, throwOnErrors: true, ...options });
  const legacy = () => ({ ...BARE, store: Object.assign(adapter(), { legacyKeys: true }) });
  const owner = () => Object.assign(adapter(), { ownsAllKeys: true });
  beforeEach(async () => {
    adapter = await start();
    warnings = [];
    const spy = vi
      .spyOn(process, "emitWarning")
      .mockImplementation((text) => void warnings.push(text));
    return () => spy.mockRestore();
  });

  test.each([
    {},
    BARE,
    { ttl: 3_600_000.5 },
    { serialize: JSON.stringify, deserialize: JSON.parse },
    { compression: { compress: gzipSync, decompress: (data: Buffer) => String(gunzipSync(data)) } },
  ])("namespaces are independent with %o", async (options) => {
    const [a, ab] = [open("a", options), open("ab", options)];
    const keys = ["", "::1", "__proto__", "x:y", "é 😀", "{*}"];
    await a.setMany(["old", "a"].flatMap((value) => keys.map((key) => ({ key, value }))));
    expect(await ab.hasMany(keys)).not.toContain(true);
    await Promise.all(keys.map((key) => ab.set(key, "ab")));
    expect(await entriesOf(open("a", options))).toEqual(new Map(keys.map((key) => [key, "a"])));
    expect([await a.delete("x:y"), await a.has("x:y"), await a.get("")]).toEqual([
      true,
      false,
      "a",
    ]);
    await open("a", options).clear();
    expect(await a.hasMany(keys)).not.toContain(true);
    expect(await ab.getMany(keys)).toEqual(keys.map(() => "ab"));
    expect(warnings).toEqual([]);
  });

  test("unprefixed keys that look like namespaced keys do not collide with them", async () => {
    const [outer, inner] = [open("a", BARE), open("a:b", BARE)];
    await inner.set("k", "inner");
    const keys = ["k", "a:k", "b:k"];
    for (const key of keys) await outer.set(key, key);
    expect(await entriesOf(outer)).toEqual(new Map(keys.map((key) => [key, key])));
    await outer.clear();
    expect(await inner.get("k")).toBe("inner");
  });

  test("with legacyKeys, unprefixed keys from earlier releases are read and replaced", async () => {
    const [raw, keyv] = [adapter(), open("a", legacy())];
    for (const key of ["x", "y"]) await raw.set(key, '{"value":1}');
    expect([await keyv.get("x"), await keyv.has("y")]).toEqual([1, true]);
    await Promise.all([keyv.set("x", 2), keyv.delete("y")]);
    expect(await keyv.getMany(["x", "y"])).toEqual([2, undefined]);
    expect(await raw.getMany(["x", "y"])).toEqual([undefined, undefined]);
  });

  test("without legacyKeys, a namespace neither reads nor removes an entry outside it", async () => {
    const [raw, keyv] = [adapter(), open("a", BARE)];
    await raw.set("x", '{"value":1}');
    expect([await keyv.get("x"), await keyv.delete("x")]).toEqual([undefined, false]);
    await keyv.set("x", 2);
    await keyv.clear();
    expect([await raw.get("x"), warnings]).toEqual(['{"value":1}', []]);
  });

  test("clear and iterator include unprefixed keys from earlier releases once those have been read", async () => {
    const [raw, keyv] = [adapter(), open("a", legacy())];
    const keys = ["read", "set", "deleted"];
    for (const key of [...keys, "other"]) await raw.set(key, '{"value":1}');
    await keyv.getMany(keys);
    await Promise.all([keyv.set("set", 2), keyv.delete("deleted")]);
    expect(Object.fromEntries(await entriesOf(keyv))).toEqual({ set: 2, read: 1 });
    await keyv.clear();
    expect(await open("a", legacy()).hasMany(keys)).not.toContain(true);
    expect(await raw.has("other")).toBe(true);
  });

  test("with ownsAllKeys and no namespace, clear and iterator cover the default namespace's unprefixed keys", async () => {
    await open("keyv", { ...BARE, store: owner() }).set("k:1", 1);
    const keyv = open("", { ...BARE, store: owner(), namespace: undefined });
    expect(await entriesOf(keyv)).toEqual(new Map([["k:1", 1]]));
    await keyv.clear();
    expect(await adapter().has("k:1")).toBe(false);
  });

  test("another namespace's entry or another program's JSON is not mistaken for a legacy entry", async () => {
    const [raw, users, cache] = [adapter(), open("users"), open("cache", BARE)];
    const price = '{"value":5,"unit":"EUR"}';
    await Promise.all([users.set("1", "Ada"), raw.set("price", price)]);
    expect(await cache.hasMany(["users:1", "price"])).toEqual([false, false]);
    await Promise.all([cache.set("users:1", "page"), cache.delete("price")]);
    expect([await users.get("1"), await raw.get("price")]).toEqual(["Ada", price]);
  });

  test("clear and iterator leave out a nested namespace that this process uses", async () => {
    const [outer, inner] = [open("app"), open("app:sessions")];
    await Promise.all([outer.set("page:1", 1), inner.set("k", 2)]);
    expect(await entriesOf(outer)).toEqual(new Map([["page:1", 1]]));
    await outer.clear();
    expect([await outer.get("page:1"), await inner.get("k")]).toEqual([undefined, 2]);
    expect(warnings).toEqual([expect.stringContaining("app:sessions")]);
  });

  test("clear and iterator leave out nested namespaces that only other processes use", async () => {
    const inner = open("shop:carts");
    await inner.set("k", 1);
    await inner.clear();
    const raw = owner();
    const marker = "shop:carts:\0~keyv~";
    expect(await raw.has(marker)).toBe(true);
    for (const name of ["b", "b:c", "d"]) {
      await raw.set(marker.replace("carts", name), "{}");
      for (const key of ["", "k", "z"]) await raw.set(`shop:${name}:${key}`, '{"value":1}');
    }
    const outer = open("shop");
    await outer.setMany(["a", "b", "bb", "e:1"].map((key) => ({ key, value: 2 })));
    expect([...(await entriesOf(outer)).keys()]).toEqual(["a", "b", "bb", "e:1"]);
    await outer.clear();
    const left = [];
    for await (const [key] of raw.iterator()) left.push(key);
    expect(left.join(" ")).toBe(
      "shop:b: shop:b:c: shop:b:c:k shop:b:c:z shop:b:k shop:b:z shop:d: shop:d:k shop:d:z",
    );
    expect((await entriesOf(open("shop:b"))).size).toBe(3);
  });

  test("the adapter can be passed as the first argument of Keyv's constructor", async () => {
    const keyv = new Keyv(adapter(), { namespace: "a" });
    await keyv.set("k", 1);
    expect(await open("a").get("k")).toBe(1);
  });

  test("the default namespace refuses unprefixed keys, which may be another program's", async () => {
    await adapter().set("k", "theirs");
    const keyv = open("keyv", BARE);
    await expect(keyv.set("k", 1)).rejects.toThrow("ownsAllKeys");
    await expect(keyv.delete("k")).rejects.toThrow("ownsAllKeys");
    expect(await adapter().get("k")).toBe("theirs");
  });

  test("with ownsAllKeys, the default namespace stores keys unchanged, and a new adapter clears them", async () => {
    const reopen = () => open("keyv", { ...BARE, store: owner() });
    await reopen().set("k", 1);
    expect(await adapter().get("k")).toBe('{"value":1}');
    expect(await entriesOf(reopen())).toEqual(new Map([["k", 1]]));
    await reopen().clear();
    expect(await adapter().has("k")).toBe(false);
  });

  test("an adapter shared by several namespaces refuses calls whose namespace is ambiguous", async () => {
    const store = adapter();
    const [a, b, c] = [open("a", { store }), open("b", { store }), open("c", { store, ...BARE })];
    await Promise.all([a.set("k", 1), b.set("k", 2)]);
    await expect(a.clear()).rejects.toThrow("share one adapter");
    await expect(c.set("k", 3)).rejects.toThrow("share one adapter");
    expect([await open("a").get("k"), await b.get("k"), warnings.length]).toEqual([1, 2, 1]);
    await expect(entriesOf(a)).rejects.toThrow("share one adapter");
  });

  test("a second Keyv instance with the same namespace, or a renamed namespace, is not treated as ambiguous", async () => {
    const store = adapter();
    const [first, second] = [open("a", { store }), open("a", { store })];
    await first.set("k", 1);
    second.namespace = "b";
    await second.set("k", 2);
    await second.clear();
    expect([await open("a").get("k"), await second.get("k"), warnings]).toEqual([1, undefined, []]);
  });

  test("a new adapter has no namespace property, which would change Keyv 6's stored keys", () => {
    expect("namespace" in adapter()).toBe(false);
  });
});
