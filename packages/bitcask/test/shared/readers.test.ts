import { readdirSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { Bitcask, NodeFileSystem } from "../../src/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
import { openShared } from "../../src/shared/index.js";
import { gather, LONG_TIMEOUT, newDirectory, nextChange, open } from "./rig.js";

const READ_ONLY = { readOnly: true };
const REFUSED = { code: "BITCASK_READ_ONLY", outcome: "not-applied" };

async function createStore(): Promise<string> {
  const directory = newDirectory();
  await using db = await Bitcask.open(directory);
  await db.put("k", "1");
  return directory;
}

test.each(["owner", "follower"])(
  "a read-only handle that is the %s sees others' writes and refuses its own",
  async (role) => {
    const directory = await createStore();
    const first = role === "follower" ? await open(directory) : undefined;
    const db = await open(directory, READ_ONLY);
    const writer = first ?? (await open(directory));
    expect(db.isOwner).toBe(role === "owner");
    await writer.put("k", "2");
    for (const write of [
      () => db.put("k", "3"),
      () => db.view({ values: "json" }).put("k", 3),
      () => db.putMany([["k", "3"]]),
      () => db.delete("k"),
      () => db.batch([{ type: "delete", key: "k" }]),
      () => db.update("k", () => "3"),
      () => db.cas("k", { expected: "present", value: "3" }),
      () => db.txn({ if: [], then: [{ type: "delete", key: "k" }] }),
      () => db.transaction((tx) => tx.put("k", "3")),
      () => db.transaction(async (tx) => void ((await tx.get("k")) && tx.delete("k"))),
      () => db.increment("k"),
      () => db.expire("k", 1),
      () => db.persist("k"),
      () => db.deleteRange({ prefix: "k" }),
      () => db.take({ prefix: "k", holdMs: 1000 }),
      () => db.merge(),
      () => db.sync(),
    ])
      await expect(write(), String(write)).rejects.toMatchObject(REFUSED);
    using snapshot = db.snapshot();
    expect([
      await db.get("k"),
      await snapshot.get("k"),
      await db.transaction((tx) => tx.get("k")),
      await db.transaction((tx) => tx.get("k"), READ_ONLY),
      ...(await gather(db.values())),
    ]).toEqual(["2", "2", "2", "2", "2"]);
  },
);

test("a read-only handle's watch continues from one writer to the next", async () => {
  const directory = await createStore();
  const first = await open(directory);
  const db = await open(directory, READ_ONLY);
  const watch = db.watch({ prefix: "", initial: true })[Symbol.asyncIterator]();
  expect(await nextChange(watch)).toBe("put k");
  await first.put("a", "1");
  await first.close();
  expect(await db.get("a")).toBe("1");
  await (await open(directory)).put("b", "2");
  const changes = [];
  while (changes.at(-1) !== "put b") changes.push(await nextChange(watch));
  expect(changes.filter((change) => change.startsWith("put"))).toEqual(["put a", "put b"]);
  await watch.return?.();
});

test("a read-only handle creates no store, and does not stop a writer from creating one", async () => {
  const directory = newDirectory();
  const reading = () =>
    openShared(directory, { ...LONG_TIMEOUT, ...READ_ONLY, createIfMissing: true });
  await expect(reading()).rejects.toThrow("a reader creates none");
  expect(readdirSync(directory)).toEqual([]);
  const early = reading().then((db) => db.close(), String);
  await using writer = await openShared(directory, LONG_TIMEOUT);
  await early;
  await using reader = await reading();
  await writer.put("k", "v");
  await expect(reader.delete("k")).rejects.toMatchObject(REFUSED);
});

test("a read-only handle's options neither convert nor encrypt the store", async () => {
  const directory = await createStore();
  const encryption = { keyId: 1, key: new Uint8Array(32).fill(7) };
  await expect(open(directory, { ...READ_ONLY, encryption })).rejects.toMatchObject({
    code: "BITCASK_INCOMPATIBLE",
  });
  const db = await open(directory, { ...READ_ONLY, index: "disk" });
  expect((await db.stats()).index).toBeUndefined();
  await db.close();
  await (await open(directory, { encryption })).close();
  expect(await (await open(directory, { ...READ_ONLY, encryption })).get("k")).toBe("1");
});

test("a read-only handle does not introduce an encryption key that the writers lack", async () => {
  const directory = newDirectory();
  const key = (keyId: number): Uint8Array => new Uint8Array(32).fill(keyId);
  const first = { encryption: { keyId: 1, key: key(1) } };
  const second = { encryption: { keyId: 2, key } };
  await (await Bitcask.open(directory, first)).close();
  await expect(open(directory, { ...READ_ONLY, ...second })).rejects.toMatchObject({
    code: "BITCASK_INCOMPATIBLE",
    message: expect.stringContaining("not encrypted with key 2"),
  });
  await (await Bitcask.open(directory, first)).close();
  await (await Bitcask.open(directory, second)).close();
  expect(await (await open(directory, { ...READ_ONLY, ...second })).count()).toBe(0);
});

test("a read-only openShared without write access fails with advice to use Bitcask.open", async () => {
  const directory = await createStore();
  const fileSystem = new NodeFileSystem();
  const error = Object.assign(new Error("read-only file system"), { code: "EROFS" });
  vi.spyOn(fileSystem, "open").mockRejectedValue(error);
  await expect(open(directory, { ...READ_ONLY, ports: { fileSystem } })).rejects.toMatchObject({
    code: "BITCASK_ACCESS_DENIED",
    message: expect.stringContaining("Bitcask.open() with readOnly"),
  });
});

test("the Level adapter can open a shared store read-only", async () => {
  const directory = await createStore();
  await using level = new BitcaskLevel(directory, { shared: true, readOnly: true });
  await level.open();
  await (await open(directory)).put("k", "2");
  await expect(level.clear()).rejects.toMatchObject({ cause: REFUSED });
  expect(await level.get("k")).toBe("2");
});
