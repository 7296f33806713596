import { expect, test } from "vitest";
import { Bitcask, restore } from "../../src/index.js";
import { collect, DIRECTORY, StoreFixture, text } from "./store-fixture.js";

test("a key is readable until it expires, and then absent for every kind of read", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1", { ttlMs: 100 });
  await db.batch([{ type: "put", key: "b", value: "2", expiresAtMs: fixture.clock.wallMs() + 50 }]);
  expect(db.getEntrySync("a")?.expiresAtMs).toBe(fixture.clock.wallMs() + 100);
  fixture.clock.advance(50);
  expect(db.has("b")).toBe(false);
  expect(text(db.getSync("a"))).toBe("1");
  fixture.clock.advance(50);
  expect(db.getSync("a")).toBeUndefined();
  expect(await collect(db.entries())).toEqual([]);
  expect(await db.delete("a")).toBe(false);
  await db.close();
});

test("a put without a TTL removes the key's earlier expiry", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1", { ttlMs: 10 });
  await db.put("a", "2");
  fixture.clock.advance(1000);
  expect(text(db.getSync("a"))).toBe("2");
  await db.close();
});

test("a key that was seen as expired stays expired when the clock jumps back, even after a crash", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1", { ttlMs: 100 });
  fixture.clock.advance(150);
  expect(db.has("a")).toBe(false);
  fixture.clock.jumpWall(-100_000);
  expect(db.has("a")).toBe(false);
  // Whatever is durable after the crash, the expiry seen before it is too.
  await db.put("b", "2");
  fixture.cutPower();
  const again = await fixture.open();
  expect(again.has("b")).toBe(true);
  expect(again.has("a")).toBe(false);
  await again.close();
});

test("an observed expiry is persisted even if no write follows", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1", { ttlMs: 100 });
  fixture.clock.advance(150);
  expect(db.has("a")).toBe(false);
  fixture.clock.advance(1000);
  await db.sync();
  fixture.clock.jumpWall(-100_000);
  fixture.cutPower();
  const again = await fixture.open();
  expect(again.has("a")).toBe(false);
  await again.close();
});

test("a merge drops expired keys, and their older values do not reappear", async () => {
  const fixture = new StoreFixture();
  const options = { dataFileMaxBytes: 512, autoMerge: false };
  const db = await fixture.open(options);
  await db.put("a", "old and for ever");
  for (let index = 0; index < 20; index++) await db.put(`fill-${index}`, "x".repeat(40));
  await db.put("a", "short-lived", { ttlMs: 100 });
  for (let index = 0; index < 20; index++) await db.put(`fill-${index}`, "y".repeat(40));
  fixture.clock.advance(200);
  await db.merge();
  expect(db.stats().keys).toBe(20);
  expect(db.has("a")).toBe(false);
  await db.close();
  fixture.clock.jumpWall(-100_000);
  const again = await fixture.open(options);
  expect(again.has("a")).toBe(false);
  await again.close();
});

test("expiry applies to many keys at once, to all scans, and to copies of the store whatever their clock", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ valueCacheBytes: 100_000 });
  await db.batch([
    { type: "put", key: "a", value: "1", ttlMs: 100 },
    { type: "put", key: "b", value: "2" },
    { type: "put", key: "c", value: "3", ttlMs: 100 },
  ]);
  expect((await db.getMany(["a", "b", "c"])).map(text)).toEqual(["1", "2", "3"]);
  fixture.clock.advance(100);
  expect((await db.getMany(["a", "b", "c"])).map(text)).toEqual([undefined, "2", undefined]);
  expect(await db.get("a")).toBeUndefined();
  expect(await db.getEntry("c")).toBeUndefined();
  expect([...db.keysSync({ reverse: true })].map(text)).toEqual(["b"]);
  expect([...db.entriesSync({ limit: 2 })].map(({ key }) => text(key))).toEqual(["b"]);
  expect((await collect(db.values())).map(text)).toEqual(["2"]);
  await db.checkpoint("/data/copy");
  const stream = await collect(db.backup());
  await db.close();
  fixture.clock.jumpWall(-100_000);
  const ports = { fileSystem: fixture.fileSystem, clock: fixture.clock };
  await restore(stream, "/data/restored", { ports });
  for (const directory of [DIRECTORY, "/data/copy", "/data/restored"]) {
    const copy = await Bitcask.open(directory, { ports });
    expect([...copy.keysSync()].map(text), directory).toEqual(["b"]);
    // What is written from here on lives as long as it was told to.
    await copy.put("d", "4", { ttlMs: 1000 });
    expect(copy.has("d")).toBe(true);
    await copy.close();
  }
});
