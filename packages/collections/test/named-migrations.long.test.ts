/** The rules of docs/guide/schema-changes.md. */
import { Bitcask } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { type NamedMigration, openCollection } from "../src/index.js";
import { allow, refuse } from "./migrations.js";
import { openStore } from "./open-store.js";

const range = (length: number) => Array.from({ length }, (_, at) => at);
const code = (name: string, text = "") => ({
  code: `COLLECTION_${name}`,
  message: expect.stringContaining(text),
});
const toCents = refuse("cents", (item) => ({ ...item, price: item.price * 100 }));
const upperSku = allow("upper", (item) => ({ ...item, sku: item.sku.toUpperCase() }));
const addToken = allow("token", (item) => ({ ...item, token: crypto.randomUUID() }));
const Item = z.object({ id: z.number(), price: z.number(), sku: z.string() });
const item = (id: number, sku = `sku-${id}`) => ({ id, price: 4, sku });
const indexes = { sku: { fields: ["sku"], unique: true }, price: { fields: ["price"] } } as const;
const stopAt = (phase: string) => ({
  onProgress({ index }: { index: string }) {
    if (index === phase) throw new Error("stopped");
  },
});

let warnings: string[];
beforeEach(() => {
  warnings = [];
  vi.spyOn(process, "emitWarning").mockImplementation((text) => void warnings.push(String(text)));
});

async function withItems(count = 1, backend?: string) {
  const store = await openStore(backend);
  const deploy = (migrations: NamedMigration[], more: object = {}) =>
    openCollection(store.db, "c", { key: "id", indexes, migrations, ...more });
  const older = await deploy([], { schema: Item });
  await older.putMany(range(count).map((id) => item(id)));
  return { ...store, deploy, older };
}

describe("a migration", () => {
  test("is never run on records that were written with it from the start", async () => {
    const { db } = await openStore();
    const up = vi.fn(upperSku.up);
    for (const start of range(3)) {
      const migrations = [allow("upper", up), ...(start === 2 ? [addToken] : [])];
      const items = await openCollection(db, "c", { key: "id", indexes, migrations });
      await items.put(item(start));
      await items.update(0, (old) => ({ ...old, price: start }));
      expect((await items.by.sku.list()).items).toHaveLength(start + 1);
    }
    expect(up).not.toHaveBeenCalled();
  });

  test("runs twice per existing record (dry run and write), and once per record added later", async () => {
    const { deploy, older } = await withItems(3);
    const up = vi.fn(addToken.up);
    const items = await deploy([allow("token", up)]);
    expect(up).toHaveBeenCalledTimes(6);
    await older.putMany([item(3), item(4)]);
    const shown = [await items.get(3), ...(await items.list({ gte: 4 })).items];
    expect(await items.getMany([3, 4])).toEqual(shown);
    expect(up).toHaveBeenCalledTimes(8);
  });

  test("is refused if the list of migrations contradicts the stored names", async () => {
    const { deploy, dump } = await withItems();
    await deploy([upperSku]);
    await deploy([]);
    const before = await dump();
    for (const list of [[toCents], [toCents, upperSku]])
      await expect(deploy(list)).rejects.toMatchObject(code("DEFINITION_CHANGED", '"upper"'));
    expect(await dump()).toEqual(before);
    expect(await (await deploy([upperSku, toCents])).get(0)).toEqual({
      id: 0,
      price: 400,
      sku: "SKU-0",
    });
  });

  test("is refused in one of two programs that concurrently deploy different migrations", async () => {
    const { deploy } = await withItems();
    const results = await Promise.allSettled([deploy([upperSku]), deploy([addToken])]);
    expect(results.filter(({ status }) => status === "rejected")).toMatchObject([
      { reason: code("DEFINITION_CHANGED") },
    ]);
  });

  test.each(["store", "test server"])(
    'with olderVersions "refuse" rejects the calls of older programs: %s',
    async (name) => {
      const { db, deploy, older, json } = await withItems(1, name);
      await deploy([toCents]);
      for (const call of [
        () => deploy([]),
        () => older.get(0),
        () => older.getMany([0]),
        () => older.list(),
        () => older.count({ filter: () => true }),
        () => older.by.price.count(),
        () => older.insert(item(1)),
        () => older.update(0, () => undefined),
        () => older.delete(0),
        () => older.watch({ initial: true }).next(),
        () => db.transaction((tx) => older.in(tx).get(0)),
      ])
        await expect(call()).rejects.toMatchObject(code("DEFINITION_CHANGED", '"cents"'));
      expect(await json("c#definition")).toMatchObject({ format: 3 });
      await deploy([{ ...toCents, olderVersions: "allow" }]);
      expect(await json("c#definition")).toMatchObject({ format: 2 });
      expect(await older.get(0)).toMatchObject({ price: 400 });
    },
  );

  test('with olderVersions "allow" lets an older program write, with one warning', async () => {
    const { deploy } = await withItems();
    const { token } = (await (await deploy([addToken])).get(0))!;
    await (await deploy([], { schema: Item })).update(0, (old) => ({ ...old, price: 9 }));
    await (await deploy([], { schema: Item })).insert(item(1));
    expect(warnings).toEqual([expect.stringContaining('migration "token"')]);
    expect((await (await deploy([addToken])).list()).items).toMatchObject([
      { price: 9, token },
      { token: expect.any(String) },
    ]);
  });

  test.each([
    [[{ ...upperSku, name: "" }], "needs a name"],
    [[{ ...upperSku, up: undefined }], "must be a function"],
    [[{ name: "a", up: upperSku.up }], '"allow"'],
    [[{ ...upperSku, down: upperSku.up }], "down"],
    [[upperSku, upperSku], "two migrations"],
  ])("a malformed list of migrations is rejected: %#", async (list, text) => {
    const { deploy } = await withItems();
    await expect(deploy(list as never)).rejects.toThrow(text);
  });
});

describe("queries during a migration", () => {
  test("a query waits for a running migration only if the migration changes the queried index", async () => {
    const { deploy } = await withItems(3);
    const items = await deploy([toCents], { build: false });
    for (const query of ["deleteMany", "list", "count"] as const)
      await expect(items.by.price[query]({ lt: 100 })).rejects.toMatchObject(
        code("INDEX_NOT_READY"),
      );
    expect(await items.indexes()).toMatchObject([{ state: "ready" }, { state: "building" }]);
    expect(await items.by.sku.get("sku-1")).toMatchObject({ price: 400 });
    await items.build();
    expect(await items.by.price.deleteMany({ lt: 100 })).toBe(0);
  });

  test("deleteMany never matches outdated values after an unfinished migration is edited", async () => {
    const { deploy } = await withItems(3);
    const times = (factor: number) =>
      refuse("cents", (old) => ({ ...old, price: old.price * factor }));
    await deploy([times(1)], { build: false });
    const sameSource = await deploy([times(100)], { build: false });
    expect(await sameSource.by.price.deleteMany({ lt: 100 })).toBe(0);
    const edited = await deploy([toCents], { build: false });
    await expect(edited.by.price.count()).rejects.toMatchObject(code("INDEX_NOT_READY"));
    expect(await edited.by.sku.count()).toBe(3);
  });

  test("an insert cannot take a unique value that another record will have once it is migrated", async () => {
    const { deploy, dump } = await withItems(3);
    const items = await deploy([upperSku], { build: false });
    await deploy([allow("upper", (old) => old)], { build: false });
    await expect(items.insert(item(7, "SKU-2"))).rejects.toMatchObject({
      ...code("DUPLICATE"),
      key: 2,
    });
    await items.insertMany([item(8, "SKU-8"), item(9, "sku-1")]);
    await items.build();
    expect(await items.verify()).toMatchObject({ records: 5, problems: [] });
    expect(await dump("c#build")).toEqual([]);
  });

  test("a query includes what an older version writes just before the query's snapshot", async () => {
    const { db, older } = await withItems(5);
    const view = db.view({ values: "string" });
    const transaction = view.transaction.bind(view);
    view.transaction = (async (...args: Parameters<typeof transaction>) => {
      if (args[1]?.readOnly) await older.putMany([item(0), item(2), item(4)]);
      return transaction(...args);
    }) as never;
    const options = { key: "id", indexes, migrations: [upperSku] } as const;
    const { sku } = (await openCollection({ view: () => view }, "c", options)).by;
    expect(await sku.count({ startsWith: "SKU" })).toBe(5);
    expect(await sku.get("SKU-2")).toMatchObject({ id: 2 });
    const first = await sku.list({ reverse: true, limit: 3 });
    const second = await sku.list({ reverse: true, cursor: first.cursor });
    expect([...first.items, ...second.items].map(({ id }) => id)).toEqual([4, 3, 2, 1, 0]);
    expect(await sku.deleteMany({ startsWith: "sku" })).toBe(0);
    expect(await sku.deleteMany({ startsWith: "SKU" })).toBe(5);
  });

  test("queries stop looking for unmigrated records once older writers have stopped", async () => {
    const { deploy, older, json } = await withItems();
    const items = await deploy([upperSku]);
    await older.put(item(1));
    expect(await json("c#definition")).toHaveProperty("hasMarkers");
    for (const _ of range(2)) expect(await items.by.sku.count()).toBe(2);
    expect(await json("c#definition")).not.toHaveProperty("hasMarkers");
  });
});

describe("the dry run before a migration", () => {
  test("an interrupted dry run resumes, and detects a duplicate of a record checked before the interruption", async () => {
    const { deploy, older, dump } = await withItems(1010);
    await older.put(item(1009, "Sku-0"));
    const before = await dump();
    const up = vi.fn(upperSku.up);
    for (const _ of range(2))
      await expect(deploy([refuse("upper", up)], stopAt("(check)"))).rejects.toThrow("stopped");
    await older.put(item(1));
    up.mockClear();
    await expect(deploy([refuse("upper", up)])).rejects.toMatchObject(
      code("DUPLICATE", "not begun"),
    );
    // The first records are checked again, and the owner of the value is examined.
    expect(up).toHaveBeenCalledTimes(50 + 10 + 1);
    expect(await dump()).toEqual(before);
  });

  test("a dry run restarts and discards its saved progress if the migration function has changed", async () => {
    const { deploy, dump } = await withItems(2);
    await expect(deploy([upperSku], stopAt("(check)"))).rejects.toThrow("stopped");
    const faulty = allow("upper", (old) => ({ ...old, sku: "same" }));
    await expect(deploy([faulty])).rejects.toThrow("not begun");
    await deploy([addToken]);
    expect(await dump("c#build")).toEqual([]);
  });

  test("a resumed dry run includes a record that an older program wrote into the range already checked", async () => {
    const { deploy, older } = await withItems(0);
    await older.put(item(1, "TEA"));
    await expect(deploy([upperSku], stopAt("(check)"))).rejects.toThrow("stopped");
    await older.put(item(0, "jam"));
    const items = await deploy([upperSku], { build: false });
    expect(await items.by.sku.get("JAM")).toMatchObject({ id: 0 });
    await expect(items.by.sku.count()).rejects.toMatchObject(code("INDEX_NOT_READY"));
  });

  test("a dry run fails on a duplicate that an older program wrote into the range already checked", async () => {
    const { deploy, older } = await withItems(502);
    for (const _ of range(2))
      await expect(deploy([upperSku], stopAt("(check)"))).rejects.toThrow("stopped");
    await older.put(item(500, "Sku-501"));
    await expect(deploy([upperSku])).rejects.toMatchObject(code("DUPLICATE", "not begun"));
  });

  test("a repeatedly interrupted dry run completes, even if an older program rewrites all records", async () => {
    const { deploy, older } = await withItems(1200);
    const start = () => {
      const limit = new AbortController();
      let calls = 0;
      const migration = allow("limited", (old) => {
        if (++calls > 600) limit.abort();
        return old;
      });
      return deploy([migration], { build: false, signal: limit.signal }).then(
        () => true,
        () => false,
      );
    };
    const results = [await start()];
    await older.putMany(range(1200).map((id) => item(id)));
    for (const _ of range(5)) results.push(await start());
    expect(results).toEqual([false, false, false, false, false, true]);
  });

  test("the saved progress of an abandoned dry run is discarded after a day", async () => {
    const { deploy, older, dump } = await withItems();
    const before = await dump();
    await expect(deploy([upperSku], stopAt("(check)"))).rejects.toThrow("stopped");
    await older.put(item(0));
    vi.spyOn(Date, "now").mockReturnValue(Date.now() + 25 * 3_600_000);
    await deploy([]);
    expect(await dump()).toEqual(before);
  });

  test("the error for an invalid migrated record names every migration that may have caused it", async () => {
    const { deploy } = await withItems();
    const opening = deploy([allow("key", (old) => ({ ...old, id: 9 })), upperSku]);
    await expect(opening).rejects.toThrow('migration "key" or migration "upper" failed');
  });

  test.each(["sku", "text"])(
    "a dry run detects a migrated %s field that would exceed the store's size limits",
    async (field) => {
      const ports = { fileSystem: new MemoryFileSystem() };
      const db = await Bitcask.open("/db", { ports, maxKeyBytes: 100, maxValueBytes: 1000 });
      onTestFinished(() => db.close());
      const older = await openCollection(db, "c", { key: "id", indexes });
      await older.put(item(1));
      const grow = refuse("grow", (old) => ({
        ...old,
        [field]: "x".repeat(field === "sku" ? 100 : 1000),
      }));
      const opening = openCollection(db, "c", { key: "id", indexes, migrations: [grow] });
      await expect(opening).rejects.toThrow(/not begun[^]*too large/);
      await older.put(item(2));
    },
  );
});

describe("a migration stores what it returns", () => {
  const same = allow("same", (old) => old);
  const lines = [
    { n: "B", x: 2 },
    { n: "A", x: 1 },
  ];
  const Lines = z.array(z.object({ n: z.string().toLowerCase() })).min(1);

  test("a migration keeps the fields that the schema does not declare", async () => {
    const { deploy, json } = await withItems(0);
    const given = { ...item(1), credit: 250, role: "owner", at: { city: "Bern" }, lines };
    await (await deploy([])).put(given);
    const schema = Item.extend({
      sku: z.string().toUpperCase(),
      role: z.enum(["user"]).catch("user"),
      at: z.object({ city: z.string(), zip: z.string() }).catch({ city: "", zip: "" }),
      plan: z.string().default("free"),
      lines: Lines,
    });
    await deploy([same], { schema, indexes: {} });
    expect(await json("c#r#n:a1")).toEqual({
      ...given,
      sku: "SKU-1",
      plan: "free",
      "#version": 1,
    });
  });

  test("a migration is refused if the schema reorders array items that have undeclared fields", async () => {
    const { deploy } = await withItems(0);
    await (await deploy([])).put({ ...item(1), lines });
    const schema = Item.extend({
      lines: Lines.transform((all) => all.toSorted((a, b) => a.n.localeCompare(b.n))),
    });
    const opening = deploy([same], { schema, indexes: { n: { fields: ["lines[].n"] } } });
    await expect(opening).rejects.toThrow('"lines[].x" would be lost');
  });

  test("reindexing a record that an older program wrote applies the new schema only to indexed fields", async () => {
    const { deploy, older } = await withItems();
    await older.dropIndex("price");
    const schema = Item.extend({ sku: z.string().toUpperCase(), price: z.coerce.string() });
    const items = await deploy([same], { schema, indexes: { sku: indexes.sku } });
    await older.patch(0, { sku: "tea" });
    expect(await items.by.sku.count({ prefix: ["TEA"] })).toBe(1);
    expect(await older.get(0)).toEqual(item(0, "TEA"));
  });

  test("a migrated record that an older program updates is reindexed, but not migrated again", async () => {
    const { deploy, older } = await withItems();
    const items = await deploy([addToken], {
      schema: Item.extend({ sku: z.string().toUpperCase(), token: z.string() }),
    });
    const before = await items.get(0);
    await older.patch(0, { sku: "tea" });
    await (await deploy([])).update(0, (old) => structuredClone(old));
    await expect(items.insert({ ...before, id: 1, sku: "TEA" })).rejects.toMatchObject(
      code("DUPLICATE"),
    );
    expect(await items.by.sku.get("TEA")).toEqual({ ...before, sku: "TEA" });
  });
});

test("the field name #version is reserved only in collections that have migrations or migrated records", async () => {
  const { db, deploy } = await withItems(0);
  const plain = await deploy([]);
  await plain.put({ ...item(1), "#version": 3 });
  await plain.update(1, (old) => ({ ...old, price: 5 }));
  expect((await plain.list()).items).toEqual([{ ...item(1), price: 5, "#version": 3 }]);
  await expect(deploy([upperSku])).rejects.toThrow("rename it first");
  await plain.put(item(1));
  await expect((await deploy([upperSku])).put({ id: 2, "#version": 3 })).rejects.toThrow(
    "reserved",
  );
  const copy = await openCollection(db, "copy", { key: "id" });
  await copy.put((await plain.get(1))!);
  expect(JSON.stringify(await copy.get(1))).toBe(JSON.stringify(item(1, "SKU-1")));
});
