/** Opening reads a schema's structure, and notices each change that shows in it. */
import { Bitcask } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/platform/testing";
import { type } from "arktype";
import * as v from "valibot";
import { describe, expect, test, vi } from "vitest";
import { z } from "zod";
import { z as z3 } from "zod/v3";
import { openCollection } from "../src/index.js";
import { allow } from "./migrations.js";
import { openStore } from "./open-store.js";

const indexes = { mail: { fields: ["mail"], unique: true } };
// oxlint-disable-next-line typescript/no-explicit-any -- each test has other records and indexes
const open = (db: unknown, options: object): Promise<any> =>
  openCollection(db as never, "c", { key: "id", indexes, ...options } as never);
const migrations = [allow("convert", (record) => record)];
const NEEDS_MIGRATION = { code: "COLLECTION_DEFINITION_CHANGED", index: "mail", key: 1 };

const zod = (mail: z.ZodType) => z.object({ id: z.number(), mail });
const lower = (text: string) => text.toLowerCase();
const trimmed = v.pipe(v.string(), v.trim());

describe.each<[string, unknown, unknown]>([
  ["zod", zod(z.string().trim()), zod(z.string().trim().toLowerCase())],
  ["zod, in place of the first", zod(z.string().trim()), zod(z.string().toLowerCase())],
  [
    "zod, as a function",
    zod(z.string().transform(String)),
    zod(z.string().transform(String).transform(lower)),
  ],
  [
    "zod 3",
    z3.object({ id: z3.number(), mail: z3.string().trim() }),
    z3.object({ id: z3.number(), mail: z3.string().trim().toLowerCase() }),
  ],
  [
    "Valibot",
    v.object({ id: v.number(), mail: trimmed }),
    v.object({ id: v.number(), mail: v.pipe(trimmed, v.toLowerCase()) }),
  ],
  [
    "ArkType",
    type({ id: "number", mail: "string.trim" }),
    type({ id: "number", mail: "string.trim |> string.lower" }),
  ],
])("a second conversion in %s", (_, first, second) => {
  test("needs a migration if a stored value would change", async () => {
    const { db } = await openStore();
    await (await open(db, { schema: first })).put({ id: 1, mail: "Ada" });
    await expect(open(db, { schema: second })).rejects.toMatchObject(NEEDS_MIGRATION);
    const newer = await open(db, { schema: second, migrations });
    expect(await newer.by.mail.get("ada")).toEqual({ id: 1, mail: "ada" });
  });

  test("follows a program that has only the first, also after that has restarted and queried", async () => {
    const { db } = await openStore();
    await (await open(db, { schema: first })).put({ id: 1, mail: "ada" });
    const newer = await open(db, { schema: second });
    const older = await open(db, { schema: first });
    await older.put({ id: 2, mail: "Grace" });
    await (await open(db, { indexes: {} })).put({ id: 3, mail: "Alan" });
    expect(await older.by.mail.count()).toBe(3);
    expect(await newer.verify()).toMatchObject({ problems: [] });
    await expect(newer.put({ id: 4, mail: "grace" })).rejects.toThrow("duplicate");
    expect(await newer.by.mail.get("alan")).toMatchObject({ id: 3 });
  });
});

test("after a conversion is rolled back, queries do not revisit the program's own records", async () => {
  const { db, dump } = await openStore();
  await open(db, { schema: zod(z.string().trim().toLowerCase()) });
  const check = vi.fn(() => true);
  const older = await open(db, { schema: zod(z.string().trim().refine(check)) });
  await older.putMany(["A", "B"].map((mail, id) => ({ id, mail })));
  check.mockClear();
  expect(await older.by.mail.count()).toBe(2);
  expect(check).not.toHaveBeenCalled();
  await older.delete(0);
  expect(await dump("c#marker")).toHaveLength(1);
  await older.dropIndex("mail");
  expect(await dump("c#marker")).toEqual([]);
});

test("a conversion of an array's items counts as one of the indexed field", async () => {
  const { db } = await openStore();
  const indexes = { mail: { fields: ["mail[]"] } };
  const older = await open(db, { indexes });
  await older.put({ id: 1, mail: ["Ada"] });
  const options = { indexes, schema: zod(z.string().toLowerCase().array()) };
  await expect(open(db, options)).rejects.toMatchObject(NEEDS_MIGRATION);
  await older.delete(1);
  const newer = await open(db, options);
  await older.put({ id: 2, mail: ["Grace"] });
  expect(await newer.by.mail.count({ prefix: ["grace"] })).toBe(1);
});

test("a new index stores the values that a transform adds, but replaces none", async () => {
  const { db } = await openStore();
  const bare = await open(db, { indexes: {} });
  await bare.putMany([{ id: 0 }, { id: 1, mail: "Ada" }]);
  const schema = zod(z.string().optional()).transform(({ id, mail = `user${id}` }) => {
    return { id, mail: lower(mail as string) };
  });
  await expect(open(db, { schema })).rejects.toThrow("migrations");
  expect(await bare.get(1)).toEqual({ id: 1, mail: "Ada" });
  await bare.put({ id: 1, mail: "ada" });
  expect(await (await open(db, { schema })).by.mail.get("user0")).toMatchObject({ id: 0 });
});

describe("a schema of another library", () => {
  const schemaOf = (parse: (record: { id: number; mail?: string }) => object) => ({
    "~standard": { version: 1, vendor: "other", validate: (one: never) => ({ value: parse(one) }) },
  });

  test("has its new default indexed, however rare the records that lack it", async () => {
    const { db } = await openStore();
    const older = await open(db, { schema: schemaOf((one) => one) });
    await older.putMany(Array.from({ length: 600 }, (_, id) => ({ id, mail: `${id}` })));
    await older.put({ id: 600 });
    const newer = await open(db, { schema: schemaOf((one) => ({ mail: "none", ...one })) });
    expect(await newer.by.mail.get("none")).toMatchObject({ id: 600 });
  });

  test("needs a migration for a new conversion", async () => {
    const { db } = await openStore();
    await (await open(db, { schema: schemaOf((one) => one) })).put({ id: 1, mail: "Ada" });
    const schema = schemaOf((one) => ({ ...one, mail: one.mail?.toLowerCase() }));
    await expect(open(db, { schema })).rejects.toMatchObject(NEEDS_MIGRATION);
  });
});

test("build() finds the records that a changed function has outdated", async () => {
  const { db } = await openStore();
  const deploy = (convert: (mail?: string) => string | undefined) =>
    open(db, { schema: zod(z.string().optional().transform(convert)) });
  await (await deploy((mail) => mail)).putMany([{ id: 0 }, { id: 1, mail: "Ada" }]);
  const filling = await deploy((mail) => mail ?? "none");
  await filling.build();
  expect(await filling.by.mail.count()).toBe(2);
  const converting = await deploy((mail) => mail?.toLowerCase());
  await expect(converting.build()).rejects.toMatchObject(NEEDS_MIGRATION);
});

test("a program that may only read is refused an index that lacks a default, whatever its range", async () => {
  const ports = { fileSystem: new MemoryFileSystem() };
  {
    await using db = await Bitcask.open("/db", { ports });
    await (await open(db, {})).putMany([{ id: 1 }, { id: 2, mail: "ada" }]);
  }
  await using db = await Bitcask.open("/db", { ports, readOnly: true });
  const reader = await open(db, { schema: zod(z.string().default("none")) });
  await expect(reader.by.mail.get("ada")).rejects.toThrow("lacks a default");
  expect(await reader.get(1)).toEqual({ id: 1, mail: "none" });
});

describe.each(["store", "test server"])("a read-only transaction on the %s", (backend) => {
  async function start() {
    const { db } = await openStore(backend);
    const older = await open(db, {});
    const schema = zod(z.string().default(() => crypto.randomUUID()));
    const newer = await open(db, { schema });
    await older.putMany([1, 2, 3].map((id) => ({ id })));
    return { db, older, newer };
  }

  test("runs again once the records are upgraded, and then only once", async () => {
    const { db, newer } = await start();
    const read = () =>
      db.transaction(async (tx) => [(await newer.in(tx).by.mail.list()).items, tx.attempt], {
        readOnly: true,
      });
    const first = await read();
    const { items } = await newer.by.mail.list();
    expect(first).toEqual([items, 2]);
    expect(await read()).toEqual([items, 1]);
  });

  test.each([
    [undefined, 3],
    [1, 1],
  ])("ends beside an older writer (maxAttempts: %s)", async (maxAttempts, runs) => {
    const { db, older, newer } = await start();
    const read = async (tx: { attempt: number }) => {
      const count = await newer.in(tx).by.mail.count();
      await older.put({ id: 3 + tx.attempt }, { independent: true });
      return [count, tx.attempt];
    };
    expect(await db.transaction(read, { readOnly: true, maxAttempts })).toEqual([2 + runs, runs]);
  });
});
