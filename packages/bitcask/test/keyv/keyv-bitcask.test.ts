/** What Keyv's suite cannot know of: directories, durability, expiry by the store, atomic setMany. */
import { Keyv } from "keyv";
import { expect, onTestFinished, test, vi } from "vitest";
import { Bitcask, type BitcaskOptions } from "../../src/index.js";
import { KeyvBitcask } from "../../src/keyv/index.js";
import { FakeMachine, ManualClock, MemoryFileSystem } from "../../src/testing/index.js";

const DIRECTORY = "/data/keyv";

class StoreFixture {
  readonly clock = new ManualClock(Date.now());
  readonly fileSystem = new MemoryFileSystem({ clock: this.clock });
  readonly #machine = new FakeMachine();
  #pid = 1;

  /** Options of a store in a process of its own. */
  options(options: BitcaskOptions = {}): BitcaskOptions {
    const processes = this.#machine.start(this.#pid++);
    const { fileSystem, clock } = this;
    return { ...options, ports: { fileSystem, clock, processes } };
  }

  adapter(options?: BitcaskOptions): KeyvBitcask {
    return new KeyvBitcask(DIRECTORY, this.options(options));
  }
}

test("an adapter created with a directory opens the store on first use, and keeps entries across a reopen", async () => {
  const fixture = new StoreFixture();
  const first = new Keyv({ store: fixture.adapter(), namespace: "users" });
  expect(fixture.fileSystem.paths()).toEqual([]);
  await first.set("ada", { born: 1815 });
  await first.disconnect();
  expect(fixture.fileSystem.openHandleCount).toBe(0);

  const second = new Keyv({ store: fixture.adapter(), namespace: "users" });
  expect(await second.get("ada")).toEqual({ born: 1815 });
});

test("an adapter of an open store leaves the store open when it disconnects", async () => {
  const fixture = new StoreFixture();
  const store = await Bitcask.open(DIRECTORY, fixture.options());
  const adapter = new KeyvBitcask(store);
  await adapter.set("a", "1");
  await adapter.disconnect();
  await adapter.disconnect();
  await expect(adapter.get("a")).rejects.toMatchObject({ code: "BITCASK_CLOSED" });
  expect(store.has("a")).toBe(true);
});

test("namespaces share a store, but are cleared and iterated separately", async () => {
  const fixture = new StoreFixture();
  const store = await Bitcask.open(DIRECTORY, fixture.options());
  const open = (namespace: string) => new Keyv({ store: new KeyvBitcask(store), namespace });
  const [a, ab, b] = [open("a"), open("ab"), open("b")];
  await a.set("k", 1);
  await ab.set("k", 2);
  await b.set("k", 3);

  const entries: unknown[] = [];
  for await (const entry of a.iterator?.(undefined) ?? []) entries.push(entry);
  expect(entries).toEqual([["k", 1]]);
  await a.clear();
  expect([await a.get("k"), await ab.get("k"), await b.get("k")]).toEqual([undefined, 2, 3]);
  await Object.assign(new KeyvBitcask(store), { ownsAllKeys: true }).clear();
  expect(store.stats().keys).toBe(0);
});

test("a ttl sets the expiry: fractions round up, none and Infinity never expire, and zero or less deletes", async () => {
  const fixture = new StoreFixture();
  const store = await Bitcask.open(DIRECTORY, fixture.options());
  const adapter = new KeyvBitcask(store);
  const start = fixture.clock.wallMs();
  await adapter.set("short", "1", 99.5);
  await adapter.setMany([
    { key: "many", value: "2", ttl: 200 },
    { key: "last", value: "3", ttl: Number.POSITIVE_INFINITY },
    { key: "none", value: "4" },
  ]);
  await adapter.set("gone", "5");
  await adapter.set("gone", "5", -1);
  expect(store.getEntrySync("short")?.expiresAtMs).toBe(start + 100);
  expect(await adapter.hasMany(["short", "many", "last", "none", "gone"])).toEqual([
    true,
    true,
    true,
    true,
    false,
  ]);
  fixture.clock.advance(100);
  expect(await adapter.getMany(["short", "many"])).toEqual([undefined, "2"]);
  fixture.clock.advance(100);
  expect(await adapter.has("many")).toBe(false);
});

test("setMany is atomic", async () => {
  const adapter = new StoreFixture().adapter({ maxValueBytes: 4 });
  const entries = [
    { key: "a", value: "1" },
    { key: "b", value: "too large" },
  ];
  await expect(adapter.setMany(entries)).rejects.toMatchObject({ code: "BITCASK_VALUE_TOO_LARGE" });
  expect(await adapter.hasMany(["a", "b"])).toEqual([false, false]);
});

test("deleteMany returns whether each key existed, and to Keyv 5 whether any did", async () => {
  const adapter = new StoreFixture().adapter();
  await adapter.set("a", "1");
  expect(await adapter.deleteMany(["a", "b", "a"])).toEqual([true, false, false]);
  const keyv = new Keyv({ store: adapter });
  await keyv.set("a", 1);
  expect(await keyv.deleteMany(["a", "b"])).toBe(true);
  expect(await keyv.deleteMany(["a", "b"])).toBe(false);
});

test("non-string values and non-numeric ttls are refused", async () => {
  const adapter = new StoreFixture().adapter();
  await expect(adapter.set("a", { no: "string" })).rejects.toBeInstanceOf(TypeError);
  await expect(adapter.set("a", "1", Number.NaN)).rejects.toBeInstanceOf(TypeError);
  await expect(adapter.set("a", "1", "5" as unknown as number)).rejects.toBeInstanceOf(TypeError);
  expect(await adapter.has("a")).toBe(false);
  expect(() => new KeyvBitcask("")).toThrow(TypeError);
  expect(() => new KeyvBitcask({} as Bitcask)).toThrow(TypeError);
});

test("a failed read is emitted to Keyv's error listeners instead of looking like a missing key", async () => {
  const fixture = new StoreFixture();
  const adapter = fixture.adapter();
  const keyv = new Keyv({ store: adapter });
  const errors: unknown[] = [];
  keyv.on("error", (error: unknown) => errors.push(error));
  await keyv.set("a", 1);
  fixture.fileSystem.faults.add({ kind: "read", fault: { type: "error", code: "EIO" } });
  expect(await keyv.get("a")).toBeUndefined();
  expect(errors).toEqual([expect.objectContaining({ code: "BITCASK_READ_FAILED" })]);
  expect(await keyv.get("a")).toBe(1);
});

test("if the directory is locked, the next call tries to open it again", async () => {
  const fixture = new StoreFixture();
  const holder = await Bitcask.open(DIRECTORY, fixture.options());
  const adapter = fixture.adapter();
  await expect(adapter.has("a")).rejects.toMatchObject({ code: "BITCASK_LOCKED" });
  await holder.close();
  expect(await adapter.has("a")).toBe(false);
});

test("adapters of one directory share a store until the last disconnects", async () => {
  const fixture = new StoreFixture();
  const options = fixture.options();
  const open = (path = DIRECTORY) => new KeyvBitcask(path, { ...options });
  const [first, second, third] = [open(), open(`${DIRECTORY}/`), open()];
  await Promise.all([first.set("a", "1"), second.set("b", "2")]);
  await Promise.all([first.disconnect(), first.disconnect()]);
  const closing = [second.set("c", "3"), second.disconnect()];
  await closing[0];
  expect(await third.getMany(["a", "b", "c"])).toEqual(["1", "2", "3"]);
  await Promise.all([...closing, third.disconnect()]);
  expect(fixture.fileSystem.openHandleCount).toBe(0);
});

test("an adapter with different options does not share the store, and explains why once", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const options = new StoreFixture().options();
  await new KeyvBitcask(DIRECTORY, { ...options, sync: "never" }).set("a", "1");
  const keyv = new Keyv({ store: new KeyvBitcask(DIRECTORY, options) });
  expect([await keyv.set("a", 1), await keyv.set("a", 1)]).toEqual([false, false]);
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining("options are equal"), "TitanKeyvWarning"],
  ]);
});

test("clear fits the batch size of an open store, and reports a partial deletion", async () => {
  const store = await Bitcask.open(DIRECTORY, new StoreFixture().options({ maxBatchBytes: 4096 }));
  const adapter = new KeyvBitcask(store);
  adapter.ownsAllKeys = true;
  const fill = () =>
    Promise.all(Array.from({ length: 40 }, (_, at) => adapter.set(`${at}`.padEnd(500), "")));
  await fill();
  await adapter.clear();
  expect(store.stats().keys).toBe(0);
  await fill();
  await expect(adapter.deleteMany(["0".padEnd(500), ""])).rejects.toMatchObject({
    outcome: "unknown",
  });
  const batch = store.batch.bind(store);
  vi.spyOn(store, "batch").mockImplementation((operations) =>
    batch(store.stats().keys < 39 ? [{ type: "delete", key: "" }] : operations),
  );
  await expect(adapter.clear()).rejects.toMatchObject({ outcome: "unknown" });
});
