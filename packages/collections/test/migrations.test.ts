/** Migrations and defaults, while older programs read and write. */
import { Bitcask } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { expect, test, vi } from "vitest";
import { z } from "zod";
import { type Migration, openCollection, type Page } from "../src/index.js";
import { allow } from "./migrations.js";
import { openStore } from "./open-store.js";

const range = (length: number) => Array.from({ length }, (_, at) => at);
const ids = async (page: Promise<Page<{ id?: unknown }>>) => (await page).items.map(({ id }) => id);
const code = (name: string, text = "") => ({
  code: `COLLECTION_${name}`,
  message: expect.stringContaining(text),
});
const BARE = { key: "id" } as const;
const Note = z.object({ id: z.number(), title: z.string() });
const Archivable = Note.extend({ archived: z.boolean().default(false) });
const BY_ARCHIVED = { key: "id", indexes: { archived: { fields: ["archived"] } } } as const;
const addSlug = allow("slug", (note) => ({ ...note, slug: note.title.toLowerCase() }));
const SLUGS = {
  key: "id",
  schema: Note.extend({ slug: z.string() }),
  migrations: [addSlug],
  indexes: { slug: { fields: ["slug"], unique: true } },
} as const;
const toCents = allow("cents", (item) => ({ ...item, price: item.price * 100 }));

async function withOldWriter(backend?: string) {
  const store = await openStore(backend);
  return { ...store, old: await openCollection(store.db, "notes", { ...BARE, schema: Note }) };
}

test("a migration replaces the whole record, so a removed field is gone", async () => {
  const { db, json } = await withOldWriter();
  const before = await openCollection(db, "people", BARE);
  await before.put({ id: 1, name: "Mira Stone", password: "tulip" });
  const people = await openCollection(db, "people", {
    schema: z.object({ id: z.number(), first: z.string(), last: z.string() }),
    key: "id",
    migrations: [
      allow("split", ({ id, name }) => ({
        id,
        first: name.split(" ")[0],
        last: name.split(" ")[1],
      })),
    ],
  });
  const mira = { id: 1, first: "Mira", last: "Stone" };
  expect(await json("people#r#n:a1")).toEqual({ ...mira, "#version": 1 });
  await people.update(1, (person) => person && { ...person, last: "Brook" });
  expect(await people.get(1)).toEqual({ ...mira, last: "Brook" });
  expect(await json("people#definition")).toMatchObject({ format: 2 });
  expect(await json("notes#definition")).toMatchObject({ format: 1 });
});

test.each(["store", "test server"])(
  "an index finds what an older program writes: %s",
  async (backend) => {
    const { db, json, old } = await withOldWriter(backend);
    await old.put({ id: 1, title: "One" });
    const notes = await openCollection(db, "notes", SLUGS);
    await old.insert({ id: 2, title: "Two" });
    await old.put({ id: 1, title: "Uno" });
    expect(await notes.get(2)).toEqual({ id: 2, title: "Two", slug: "two" });
    expect(await notes.verify()).toMatchObject({ problems: [] });
    expect(await ids(notes.by.slug.list())).toEqual([2, 1]);
    await old.insert({ id: 3, title: "Three" });
    expect(await notes.by.slug.count()).toBe(3);
    await old.insert({ id: 4, title: "Four" });
    expect(await notes.by.slug.get("four")).toMatchObject({ id: 4 });
    await old.insert({ id: 5, title: "Five" });
    expect(await notes.by.slug.deleteMany({ startsWith: "f" })).toBe(2);
    await old.insert({ id: 6, title: "Six" });
    expect(await db.transaction((tx) => notes.in(tx).by.slug.count(), { readOnly: true })).toBe(4);
    await old.put({ id: 6, title: "Six" });
    expect(await db.transaction((tx) => notes.in(tx).by.slug.count())).toBe(4);
    await old.insert({ id: 7, title: "Seven" });
    await old.delete(7);
    expect(await db.keys({ prefix: "notes#marker" }).next()).toMatchObject({ done: true });
    await notes.build();
    expect(await json("notes#definition")).not.toHaveProperty("hasMarkers");
    expect(await notes.verify()).toMatchObject({ records: 4, entries: 4, problems: [] });
  },
);

test("an interrupted migration resumes, and migrates each record once", async () => {
  const { db } = await withOldWriter();
  const old = await openCollection(db, "items", BARE);
  await old.putMany(range(700).map((id) => ({ id, price: 1 })));
  const options = { ...BARE, migrations: [toCents] };
  const interrupt = ({ index }: { index: string }) => {
    if (index === "(migrations)") throw new Error("stop");
  };
  await expect(openCollection(db, "items", { ...options, onProgress: interrupt })).rejects.toThrow(
    "stop",
  );
  const items = await openCollection(db, "items", { ...options, build: false });
  await items.update(699, (item) => ({ ...item, seen: true }));
  await items.put({ id: 698, price: 100 });
  await old.putMany([
    { id: -1, price: 1 },
    { id: 697, price: 1 },
  ]);
  const progress: unknown[] = [];
  await items.build({ onProgress: (one) => progress.push(one) });
  expect(progress).toEqual([{ index: "(migrations)", done: 700, total: 700 }]);
  const stored = (await old.list({ limit: 1000 })).items;
  expect(stored.map(({ price }) => price)).toEqual(range(701).map(() => 100));
});

test.each(["store", "test server"])(
  "concurrent opens and queries migrate each record only once: %s",
  async (backend) => {
    const { db } = await withOldWriter(backend);
    const old = await openCollection(db, "items", BARE);
    const load = (from: number) =>
      old.putMany(range(30).map((at) => ({ id: from + at, price: 1 })));
    await load(0);
    const indexes = { price: { fields: ["price"] } } as const;
    const open = () => openCollection(db, "items", { ...BARE, indexes, migrations: [toCents] });
    const [items] = await Promise.all([open(), open(), open()]);
    await load(30);
    const counts = await Promise.all(range(50).map(() => items.by.price.count({ prefix: [100] })));
    expect(counts).toEqual(range(50).map(() => 60));
  },
);

test("a read-only program refuses only the queries that would miss an unmigrated record", async () => {
  const ports = { fileSystem: new MemoryFileSystem() };
  const indexes = { ...SLUGS.indexes, title: { fields: ["title"] } } as const;
  {
    await using db = await Bitcask.open("/db", { ports });
    await openCollection(db, "notes", { ...SLUGS, indexes });
    await (await openCollection(db, "notes", BARE)).put({ id: 1, title: "One" });
  }
  await using db = await Bitcask.open("/db", { ports, readOnly: true });
  const notes = await openCollection(db, "notes", { ...SLUGS, indexes });
  expect((await notes.by.title.list()).items).toEqual([{ id: 1, title: "One", slug: "one" }]);
  await expect(notes.by.slug.list()).rejects.toMatchObject(code("INDEX_NOT_READY", "read-only"));
  expect(await notes.by.slug.get("two")).toBeUndefined();
});

test("a record keeps its version for as long as it keeps that version's fields", async () => {
  const { db, old } = await withOldWriter();
  const migrations = [allow("archived", (note) => ({ ...note, archived: false }))];
  const notes = await openCollection(db, "notes", { ...BARE, schema: Archivable, migrations });
  await notes.put({ id: 1, title: "a", archived: true });
  await old.update(1, (note) => note && { ...note, title: "b" });
  for (const schema of [undefined, Note.loose()]) {
    const other = await openCollection(db, "notes", { ...BARE, schema });
    await other.put({ ...(await other.get(1))!, title: "c" });
    const updated = await other.update(1, (note) => ({ ...note!, title: "d" }));
    for (const note of [updated, await other.get(1), await other.put((await other.get(1))!)])
      expect(JSON.stringify(note)).toBe('{"id":1,"title":"d","archived":true}');
  }
  expect(await notes.get(1)).toEqual({ id: 1, title: "d", archived: true });
  const strict = await openCollection(db, "notes", { ...BARE, schema: Archivable.strict() });
  await strict.update(1, (note) => note && { ...note, title: "e" });
  expect(await notes.get(1)).toEqual({ id: 1, title: "e", archived: true });
});

test("the third version of a program finds the records of both earlier versions by index", async () => {
  const { db, old } = await withOldWriter();
  const second = await openCollection(db, "notes", SLUGS);
  const third = await openCollection(db, "notes", {
    key: "id",
    migrations: [addSlug, allow("size", (note) => ({ ...note, size: note.slug.length }))],
    indexes: { size: { fields: ["size"] } },
  });
  await old.put({ id: 1, title: "One" });
  expect(await second.by.slug.get("one")).toMatchObject({ id: 1 });
  await second.put({ id: 2, title: "Two", slug: "2" });
  await old.put({ id: 3, title: "Three" });
  expect(await ids(third.by.size.list())).toEqual([2, 1, 3]);
  expect(await db.keys({ prefix: "notes#marker" }).next()).toMatchObject({ done: true });
});

test.each<[string, Migration]>([
  [
    "no title",
    () => {
      throw new Error("no title");
    },
  ],
  ["must return the new record", () => undefined as never],
  ["cannot be asynchronous", async (note) => note],
  ["must not change the primary key", (note) => ({ ...addSlug.up(note), id: 9 })],
  ["slug", (note) => note],
])("a failed migration changes nothing, and can be corrected: %s", async (text, up) => {
  const { db, json, old } = await withOldWriter();
  await old.put({ id: 1, title: "One" });
  const opening = openCollection(db, "notes", { ...SLUGS, migrations: [allow("slug", up)] });
  await expect(opening).rejects.toMatchObject(code("DECODE_FAILED", text));
  await expect(opening).rejects.toThrow('migration "slug" failed for record 1 of notes');
  expect(await json("notes#r#n:a1")).toEqual({ id: 1, title: "One" });
  expect(await (await openCollection(db, "notes", SLUGS)).by.slug.count()).toBe(1);
});

test("a function in place of a migration is refused before any write, with the way out", async () => {
  const { db, dump, old } = await withOldWriter();
  await old.put({ id: 1, title: "One" });
  const [before, up] = [await dump(), vi.fn(addSlug.up)];
  for (const name of ["notes", "new"]) {
    // @ts-expect-error a migration is an object
    const opening = openCollection(db, name, { ...SLUGS, migrations: [toCents, up] });
    await expect(opening).rejects.toThrow(TypeError);
    await expect(opening).rejects.toThrow(
      "migration 2 is a function; write { name, up, olderVersions } at the same position",
    );
  }
  expect([await dump(), up.mock.calls]).toEqual([before, []]);
});

test("migrations must be an array of objects", async () => {
  const { db } = await withOldWriter();
  for (const migrations of [addSlug, addSlug.up, [1], Array(1), { 1: addSlug }] as never[])
    await expect(openCollection(db, "notes", { ...BARE, migrations })).rejects.toThrow("an array");
});

test("a duplicate from an older program fails only the queries that it matches, until it is corrected", async () => {
  const { db, old } = await withOldWriter();
  const notes = await openCollection(db, "notes", SLUGS);
  await old.putMany(["Same", "SAME", "Other"].map((title, id) => ({ id, title })));
  await expect(notes.by.slug.list()).rejects.toMatchObject({ ...code("DUPLICATE"), key: 1 });
  expect(await notes.by.slug.get("other")).toMatchObject({ id: 2 });
  const onError = vi.fn();
  expect(await ids(notes.by.slug.list({ onError }))).toEqual([2, 0]);
  expect(onError.mock.calls).toMatchObject([[{ ...code("DUPLICATE"), key: 1 }]]);
  await notes.update(1, (note) => note && { ...note, slug: "same-2" });
  expect(await ids(notes.by.slug.list())).toEqual([2, 0, 1]);
});

test("an older program's build() skips an index that needs a newer program's migration", async () => {
  const { db, old } = await withOldWriter();
  await old.put({ id: 1, title: "One" });
  const notes = await openCollection(db, "notes", { ...SLUGS, build: false });
  await old.build();
  await expect(notes.by.slug.count()).rejects.toMatchObject(code("INDEX_NOT_READY"));
  await notes.build();
  expect(await notes.by.slug.count()).toBe(1);
});

test("rebuild finds an old-version record that was restored from a backup", async () => {
  const { db } = await withOldWriter();
  const notes = await openCollection(db, "notes", SLUGS);
  await db.put("notes#r#n:a1", '{"id":1,"title":"One"}');
  expect((await notes.verify()).problems).toMatchObject([{ type: "missing-entry" }]);
  expect(await notes.rebuild()).toMatchObject({ repaired: 1, problems: [] });
  expect(await notes.by.slug.get("one")).toMatchObject({ id: 1 });
});

test("a field with both a default and an index can be added in a single deploy", async () => {
  const { db, old } = await withOldWriter();
  await old.put({ id: 1, title: "before" });
  const options = { ...BY_ARCHIVED, schema: Archivable };
  const notes = await openCollection(db, "notes", options);
  await old.put({ id: 2, title: "after" });
  expect(await ids(notes.by.archived.list({ prefix: [false] }))).toEqual([1, 2]);
});

test.each([0, 1])("a default is indexed without a migration, after %i records", async (count) => {
  const { db, json, old } = await withOldWriter();
  const plain = await openCollection(db, "notes", { ...BARE, schema: Archivable });
  await plain.putMany(range(count).map((id) => ({ id, title: "before" })));
  const notes = await openCollection(db, "notes", { ...BY_ARCHIVED, schema: Archivable });
  await old.put({ id: count, title: "after" });
  expect(await notes.verify()).toMatchObject({ problems: [] });
  expect(await ids(notes.by.archived.list({ prefix: [false] }))).toEqual(range(count + 1));
  expect(await json("notes#definition")).toMatchObject({ format: 1 });
});

test("a default that is added to an indexed field is stored, and nothing else changes", async () => {
  const { db, json } = await withOldWriter();
  const options = { key: "id", indexes: { sku: { fields: ["items[].sku"] } } } as const;
  const old = await openCollection(db, "orders", options);
  const order = (id: number) => ({ id, role: "owner", extra: 1, items: [{ sku: "a" }, {}] });
  await old.putMany(range(20).map(order));
  const schema = z.object({
    id: z.number(),
    role: z.enum(["user"]).catch("user"),
    items: z.array(z.object({ sku: z.string().default("none") })),
  });
  const orders = await openCollection(db, "orders", { ...options, schema });
  await old.put(order(20));
  expect(await orders.by.sku.count({ prefix: ["none"] })).toBe(21);
  expect(await json("orders#r#n:a1")).toEqual({
    ...order(1),
    items: [{ sku: "a" }, { sku: "none" }],
  });
  expect(await json("orders#definition")).toMatchObject({ format: 1 });
});
