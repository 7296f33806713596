/** The driver of the embedded store. Its methods are those of the SDK's driver, which has more tests. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Bitcask } from "@titan/bitcask";
import { openShared } from "@titan/bitcask/shared";
import defaultDriver, { bitcaskDriver } from "@titan/bitcask/unstorage";
import { createStorage } from "unstorage";
import { expect, onTestFinished, test } from "vitest";

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "titan-unstorage-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

test.each([
  ["directory", async () => undefined],
  ["store", (directory: string) => Bitcask.open(directory)],
  ["typed store", (directory: string) => Bitcask.open(directory, { values: "json" })],
  ["shared store", (directory: string) => openShared(directory)],
])("a storage works on a %s", async (_, open) => {
  const directory = newDirectory();
  await using db = await open(directory);
  const storage = createStorage({ driver: bitcaskDriver({ store: db ?? directory, base: "app" }) });
  const events: string[] = [];
  await storage.watch((event, key) => events.push(`${event} ${key}`));
  await storage.setItem("a", { n: 1 }, { ttl: 6000 });
  await storage.setItems([{ key: "b", value: 2 }]);
  await storage.setItemRaw("c", Uint8Array.of(255));
  await storage.removeItem("b");
  expect(await storage.getItem("a")).toEqual({ n: 1 });
  expect(await storage.getItems(["b"])).toEqual([{ key: "b", value: null }]);
  expect([...(await storage.getItemRaw("c"))]).toEqual([255]);
  expect((await storage.getMeta("a")).ttl).toBeGreaterThan(5000);
  expect(await storage.getKeys()).toEqual(["a", "c"]);
  await storage.clear();
  expect(await storage.hasItem("a")).toBe(false);
  await expect
    .poll(() => events, { timeout: 60_000 })
    .toEqual(["update a", "update b", "update c", "remove b", "remove a", "remove c"]);
  await storage.dispose();
  if (db !== undefined) expect(await db.has("app:a")).toBe(false);
});

test("drivers share a directory, retry a locked one, and the last closes it", async () => {
  const store = newDirectory();
  const [a, b] = [bitcaskDriver({ store, base: "a" }), defaultDriver({ store, base: "b" })];
  const holder = await Bitcask.open(store);
  await expect(a.getItem("k")).rejects.toMatchObject({ code: "BITCASK_LOCKED" });
  await holder.close();
  await Promise.all([a.setItem("k", "1"), b.setItem("k", "2"), a.dispose(), a.dispose()]);
  await expect(a.getItem("k")).rejects.toMatchObject({ code: "BITCASK_CLOSED" });
  expect(await b.getItem("k")).toBe("2");
  await b.dispose();
  await using db = await Bitcask.open(store, { values: "string" });
  expect(await db.getMany(["a:k", "b:k"])).toEqual(["1", "2"]);
});

test.each([undefined, {}, "./data", { store: "" }, { store: Promise.resolve() }])(
  "the options %o are refused",
  (options) => expect(() => bitcaskDriver(options as never)).toThrow("needs { store }"),
);

test("with `shared`, a driver joins a shared store, and leaves it when disposed", async () => {
  const store = newDirectory();
  const owner = await openShared(store, { values: "string" });
  const driver = bitcaskDriver({ store, shared: true });
  await driver.setItem("k", "1");
  expect(await owner.get("k")).toBe("1");
  await owner.close();
  await Promise.all([driver.setItem("k", "2"), driver.dispose()]);
  await using db = await Bitcask.open(store, { values: "string" });
  expect(await db.get("k")).toBe("2");
});

test("a `shared` that is not a boolean is refused", () => {
  expect(() => bitcaskDriver({ store: "data", shared: "yes" as never })).toThrow("true or false");
});
