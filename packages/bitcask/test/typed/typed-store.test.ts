import { expect, expectTypeOf, test } from "vitest";
import {
  Bitcask,
  type JsonValue,
  type StandardSchema,
  type TypedBitcask,
} from "../../src/index.js";
import { KeyvBitcask } from "../../src/keyv/index.js";
import { ManualClock, MemoryFileSystem } from "../../src/testing/index.js";
import { collect } from "../behaviour/store-fixture.js";

interface User {
  name: string;
}
const ada: User = { name: "Ada" };
const userSchema: StandardSchema<User, User> = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate: (value) =>
      typeof (value as User).name === "string"
        ? { value: value as User }
        : { issues: [{ message: "no name" }] },
  },
};
const bytes = (text: string) => new TextEncoder().encode(text);
const ports = () => ({
  fileSystem: new MemoryFileSystem(),
  clock: new ManualClock(),
  random: undefined,
});

test("every read method of a typed store and of its snapshots returns decoded values", async () => {
  await using db = await Bitcask.open<User>("/db", { values: "json", ports: ports() });
  expectTypeOf(db).toEqualTypeOf<TypedBitcask<User>>();
  await db.put("a", ada, { ttlMs: 50, sync: undefined });
  const entry = { key: "a", value: ada, ttlMs: 50 };
  expect([await db.getEntry("a"), db.getEntrySync(bytes("a"))]).toEqual([entry, entry]);
  using snapshot = db.snapshot();
  for (const reader of [db, snapshot]) {
    expect([await reader.get("a"), reader.getSync("a")]).toEqual([ada, ada]);
    expect(await reader.getMany(["b", "a"])).toEqual([undefined, ada]);
    expect([await reader.has("a"), reader.hasSync("b")]).toEqual([true, false]);
    expect(await collect(reader.entries({ gte: "a" }))).toEqual([entry]);
    expect(await collect(reader.keys())).toEqual(["a"]);
    expect(await collect(reader.values())).toEqual([ada]);
    await db.delete("a");
  }
});

test("the options determine the key and value types, which default to bytes", async () => {
  await using plain = await Bitcask.open("/db", { values: undefined, ports: ports() });
  expectTypeOf(plain).toEqualTypeOf<Bitcask>();
  expectTypeOf<ReturnType<typeof Bitcask.open>>().toEqualTypeOf<Promise<Bitcask>>();
  expect(plain).toBeInstanceOf(Bitcask);
  await using db = await Bitcask.open("/db", { keys: "bytes", ports: ports() });
  expectTypeOf(db).toEqualTypeOf<TypedBitcask<string, Uint8Array>>();
  const json = db.view({ values: "json" });
  await json.put("a", ada);
  expectTypeOf(json.getSync("a")).toEqualTypeOf<JsonValue | undefined>();
  expect([...json.entriesSync()]).toStrictEqual([{ key: bytes("a"), value: ada }]);
  expect(await json.update("a", () => null)).toBeNull();
  expect(await json.cas("a", { expected: { value: null }, value: 0 })).toEqual({ applied: true });
  expect(db.getSync("a")).toBe("0");
});

test("closing a view has no effect, and closing the store invalidates its views", async () => {
  const options = { values: "string", ports: ports() } as const;
  const db = await Bitcask.open("/db", options);
  const view = db.view();
  await view[Symbol.asyncDispose]();
  await view.put("a", "1");
  await db.close();
  await expect(view.get("a")).rejects.toMatchObject({ code: "BITCASK_CLOSED" });
  await using reader = await Bitcask.open("/db", { ...options, readOnly: true });
  expect(reader.getSync("a")).toBe("1");
});

test("a schema validates new writes, and values that an older program wrote", async () => {
  await using db = await Bitcask.open("/db", { values: userSchema, ports: ports() });
  expectTypeOf(db.getSync("a")).toEqualTypeOf<User | undefined>();
  await expect(db.put("a", {} as User)).rejects.toThrow(TypeError);
  await expect(db.update("a", () => ({}) as User)).rejects.toThrow("no name");
  await db.raw.put("a", "{}");
  const failure = { code: "BITCASK_DECODE_FAILED", key: bytes("a") };
  const failed = (outcome: string) => ({ ...failure, outcome });
  await expect(db.get("a")).rejects.toMatchObject(failure);
  await expect(collect(db.values())).rejects.toMatchObject(failure);
  await expect(db.update("a", () => ada)).rejects.toMatchObject(failed("not-applied"));
  const cas = db.cas("a", { expected: "absent", value: ada });
  await expect(cas).rejects.toMatchObject(failed("not-applied"));
  const txn = db.txn({
    then: [
      { type: "put", key: "b", value: ada },
      { type: "get", key: "a" },
    ],
  });
  await expect(txn).rejects.toMatchObject(failed("applied"));
  await expect(db.take({ prefix: "a" })).rejects.toMatchObject(failed("not-applied"));
  expect(db.stats().keys).toBe(2);
});

test("wrong options are refused before the directory is touched", async () => {
  const given = ports();
  const open = Bitcask.open("/db", { values: "yaml" as "json", ports: given });
  await expect(open).rejects.toThrow("values must be");
  expect(given.fileSystem.operationCount).toBe(0);
});

test("errors of a typed store explain how to access raw bytes", async () => {
  await using db = await Bitcask.open("/db", { values: "string", ports: ports() });
  await db.put(Uint8Array.of(255), "");
  expect(() => [...db.keysSync()]).toThrow('use { keys: "bytes" }');
  expect(() => new KeyvBitcask(db as never)).toThrow("db.raw");
});
