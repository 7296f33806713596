import { describe, expect, test } from "vitest";
import { z } from "zod";
import { openCollection, openStoredCollection, REMOVE } from "../../src/index.js";
import { BACKENDS } from "../backends.js";
import { openStore } from "../open-store.js";

const indexes = {
  email: { fields: ["email"], unique: true },
  place: { fields: ["zip", "age"] },
} as const;
const ADA = { id: 1, email: "ada@example.com", zip: "01234", age: 36 };
const BOB = { id: 2, email: "bob@example.com", zip: "10115" };
const CHANGED = { code: "COLLECTION_DEFINITION_CHANGED" };

describe.each(Object.keys(BACKENDS))("on the %s", (backend) => {
  async function users() {
    const store = await openStore(backend);
    const program = await openCollection(store.db, "users", { key: "id", indexes });
    await program.putMany([ADA, BOB]);
    return { ...store, program, tool: (await openStoredCollection(store.db, "users"))! };
  }

  test("opening writes nothing, and finds no collection that does not exist", async () => {
    const { db, dump } = await users();
    const before = await dump();
    expect(await openStoredCollection(db, "user")).toBeUndefined();
    expect((await openStoredCollection(db, "users"))?.definition).toEqual({
      key: "id",
      indexes: [
        { name: "email", fields: ["email"], unique: true, state: "ready" },
        {
          name: "place",
          fields: ["zip", "age"],
          unique: false,
          includeMissing: true,
          state: "ready",
        },
      ],
      migrations: [],
    });
    expect(await dump()).toEqual(before);
  });

  test("writes keep all stored indexes right", async () => {
    const { tool, program } = await users();
    await tool.patch(1, { email: "ada@example.org" });
    await expect(tool.put({ id: 3, email: BOB.email })).rejects.toMatchObject({
      code: "COLLECTION_DUPLICATE",
    });
    expect(await tool.delete(2)).toBe(true);
    expect(await tool.by["email"]?.get("ada@example.org")).toMatchObject({ id: 1 });
    expect(await program.verify()).toMatchObject({ records: 1, entries: 2, problemCount: 0 });
  });

  test("replace applies only to the record that was seen", async () => {
    const { tool } = await users();
    const older = { ...ADA, age: 37 };
    expect(await tool.replace(1, ADA, older)).toEqual({ applied: true, current: older });
    expect(await tool.replace(1, ADA, REMOVE)).toEqual({ applied: false, current: older });
    expect(await tool.replace(1, older, REMOVE)).toEqual({ applied: true, current: undefined });
    expect(await tool.replace(1, older, ADA)).toEqual({ applied: false, current: undefined });
  });

  test("the stored values decide what a typed text means", async () => {
    const { tool } = await users();
    const place = (...equals: string[]) => tool.parseQuery({ index: "place", equals });
    expect(
      await Promise.all(["1", "9", '"1"', "9007199254740993"].map((text) => tool.parseKey(text))),
    ).toEqual([1, 9, "1", 9007199254740993n]);
    expect(await place("10115", "null")).toEqual({ prefix: ["10115", null] });
    expect(await tool.parseQuery({ index: "place", equals: ["01234"], gt: "3" })).toEqual({
      prefix: ["01234"],
      gt: 3,
    });
    await expect(place("1", "2", "3")).rejects.toThrow("has only 2 fields");
    await expect(tool.parseQuery({ index: "name" })).rejects.toThrow("it has email, place");
    await tool.put({ id: "7" });
    await expect(tool.parseKey("7")).rejects.toThrow('write "7" with the quotes');
  });

  test("a migration runs again on a record that is put, but not on one that is patched or replaced", async () => {
    const { db } = await users();
    const up = (user: object) => ({ ...user, migrated: true });
    const migrations = [{ name: "flag", up, olderVersions: "allow" }] as const;
    const program = await openCollection(db, "users", { key: "id", indexes, migrations });
    const tool = (await openStoredCollection(db, "users"))!;
    expect(JSON.stringify(await tool.get(1))).toBe(JSON.stringify(up(ADA)));
    await tool.patch(1, { migrated: "patched" });
    await tool.replace(2, up(BOB), { id: 2 });
    await tool.put({ id: 3 });
    await expect(tool.put({ id: 4, "#version": 1 })).rejects.toThrow("is reserved");
    expect(await tool.hasOutdatedRecords()).toBe(true);
    expect((await program.list()).items.map(({ migrated }) => migrated)).toEqual([
      "patched",
      undefined,
      true,
    ]);
    expect(await program.verify()).toMatchObject({ problemCount: 0 });
  });

  test("after a migration that refuses older versions, records can only be read and checked", async () => {
    const { db, dump, tool: earlier } = await users();
    const migrations = [
      { name: "cents", up: (user: object) => user, olderVersions: "refuse" },
    ] as const;
    await openCollection(db, "users", { key: "id", indexes, migrations });
    const tool = (await openStoredCollection(db, "users"))!;
    const before = await dump();
    expect(tool.writeRefusal).toContain('migration "cents"');
    for (const one of [earlier, tool]) {
      await expect(one.put(ADA)).rejects.toMatchObject(CHANGED);
      await expect(one.patch(1, { age: 1 })).rejects.toMatchObject(CHANGED);
      await expect(one.delete(1)).rejects.toMatchObject(CHANGED);
      expect(await one.by["place"]?.count()).toBe(2);
      expect(await one.rebuild()).toMatchObject({ records: 2, repaired: 0, problemCount: 0 });
    }
    expect(await dump()).toEqual(before);
  });

  test("after an unnamed migration that must not run twice, records can only be deleted", async () => {
    const { db, json } = await users();
    const migrations = [{ id: "1", version: 1, state: "ready" }];
    const stored = { ...(await json("users#definition")), format: 2, migrations, oldestWriter: 1 };
    await db.put("users#definition", JSON.stringify(stored));
    const tool = (await openStoredCollection(db, "users"))!;
    await expect(tool.put({ id: 3 })).rejects.toMatchObject(CHANGED);
    expect(await tool.delete(1)).toBe(true);
  });

  test("an older program that settles the marker of a newer record leaves it to the newer program", async () => {
    const { db } = await openStore(backend);
    const schema = z.object({ id: z.number(), email: z.string().toLowerCase() });
    const definition = { schema, key: "id", indexes: { email: indexes.email } } as const;
    const older = await openCollection(db, "users", definition);
    const migrations = [
      { name: "same", up: (user: object) => user, olderVersions: "allow" },
    ] as const;
    const newer = await openCollection(db, "users", { ...definition, migrations });
    // A script with the migration but without the schema leaves only the index's marker.
    const script = await openCollection(db, "users", { key: "id", migrations });
    await script.put({ id: 1, email: "Ada@example.org" });
    // A write to a unique index first settles the markers of that index.
    await older.put({ id: 2, email: "bob@example.com" });
    expect(await newer.by.email.get("ada@example.org")).toMatchObject({ id: 1 });
    expect(await newer.verify()).toMatchObject({ problemCount: 0 });
  });

  test("if a schema converts a unique value, records are stored only with `normalized`", async () => {
    const { db, dump } = await openStore(backend);
    const schema = z.object({ id: z.number(), email: z.string().toLowerCase() });
    const program = await openCollection(db, "users", {
      schema,
      key: "id",
      indexes: { email: indexes.email },
    });
    const ada = await program.put({ id: 1, email: ADA.email });
    const tool = (await openStoredCollection(db, "users"))!;
    const twin = { id: 2, email: "Ada@example.com" };
    const before = await dump();
    for (const write of [
      () => tool.put(twin),
      () => tool.insert(twin),
      () => tool.putMany([twin]),
      () => tool.insertMany([twin]),
      () => tool.patch(1, { email: twin.email }),
      () => tool.replace(1, ada, { ...twin, id: 1 }),
    ])
      await expect(write()).rejects.toMatchObject({
        code: "COLLECTION_NOT_INDEXABLE",
        index: "email",
      });
    expect(await dump()).toEqual(before);
    await tool.patch(1, { note: "a" });
    expect(await tool.replace(1, { ...ada, note: "a" }, ada)).toMatchObject({ applied: true });
    const stating = (await openStoredCollection(db, "users", { normalized: true }))!;
    await stating.put({ id: 2, email: BOB.email });
    expect(await tool.replace(1, ada, REMOVE)).toMatchObject({ applied: true });
    expect(await tool.delete(2)).toBe(true);
  });

  test("the program later adds its defaults and derived values", async () => {
    const { db } = await openStore(backend);
    const schema = z
      .object({ id: z.number(), title: z.string(), state: z.string().default("new") })
      .transform((post) => ({ ...post, words: post.title.split(" ") }));
    const posts = await openCollection(db, "posts", {
      schema,
      key: "id",
      indexes: { state: { fields: ["state"] }, word: { fields: ["words[]"] } },
    });
    await posts.put({ id: 1, title: "pills" });
    const tool = (await openStoredCollection(db, "posts"))!;
    await tool.patch(1, { title: "garden birds" });
    await tool.put({ id: 2, title: "birds" });
    expect(await posts.verify()).toMatchObject({ problemCount: 0 });
    expect(await posts.by.word.count({ prefix: ["pills"] })).toBe(0);
    expect(await posts.by.word.count({ prefix: ["birds"] })).toBe(2);
    expect(await posts.by.state.count({ prefix: ["new"] })).toBe(2);
  });
});
