/** Indexes on fields that a schema derives, or cannot have. */
import { type } from "arktype";
import * as v from "valibot";
import { describe, expect, test, vi } from "vitest";
import { z } from "zod";
import * as mini from "zod/mini";
import { z as z3 } from "zod/v3";
import { openCollection, unchecked } from "../src/index.js";
import type { Db } from "./backends.js";
import { allow } from "./migrations.js";
import { openStore } from "./open-store.js";
import { intercepted } from "./queue/support.js";

// oxlint-disable-next-line typescript/no-explicit-any -- each test has other records and indexes
const open = (db: Db, options: object): Promise<any> =>
  openCollection(db, "c", { key: "id", ...options } as never);

const Post = z.object({ id: z.number(), title: z.string() });
const withWords = <T extends { title: string }>(post: T) => ({
  ...post,
  words: post.title.split(" "),
});
const indexes = { word: { fields: ["words[]"] } };
/** What a definition of 0.8.0 lacks. */
const DERIVED = /,"derived":true,"converted":\[.*?\]/;

describe.each<[string, unknown]>([
  ["zod", Post.transform(withWords)],
  ["zod 3", z3.object({ id: z3.number(), title: z3.string() }).transform(withWords)],
  ["Valibot", v.pipe(v.object({ id: v.number(), title: v.string() }), v.transform(withWords))],
  ["ArkType", type({ id: "number", title: "string" }).pipe(withWords)],
])("an index on a field that %s derives", (_, schema) => {
  test.each([
    { isFirst: false, migrations: [] },
    { isFirst: true, migrations: [] },
    { isFirst: false, migrations: [allow("words", (post) => post)] },
  ])("follows the edits of a writer that lacks it: %o", async ({ isFirst, migrations }) => {
    vi.spyOn(process, "emitWarning").mockReturnValue();
    const { db, dump } = await openStore();
    const first = await open(db, isFirst ? { schema, indexes } : { schema: Post });
    await first.putMany([1, 2].map((id) => ({ id, title: "cheap pills" })));
    const newer = isFirst ? first : await open(db, { schema, indexes, migrations });
    await (await open(db, { schema: Post })).patch(1, { title: "garden birds" });
    await (await open(db, {})).update(2, (post: object) => ({ ...post, title: "birds" }));
    await newer.patch(1, { id: 1 });
    expect(await newer.by.word.deleteMany({ prefix: ["pills"] })).toBe(0);
    expect(await newer.by.word.count({ prefix: ["birds"] })).toBe(2);
    expect(await newer.verify()).toMatchObject({ entries: 3, problems: [] });
    await newer.build();
    expect(await dump("c#marker")).toEqual([]);
  });
});

test("a writer that has the index, but stores its field as given, leaves no stale entry", async () => {
  const { db } = await openStore();
  const older = await open(db, { schema: Post.extend({ words: z.string().array() }), indexes });
  const newer = await open(db, { schema: Post.transform(withWords), indexes });
  await newer.put({ id: 1, title: "cheap pills" });
  await older.patch(1, { title: "garden birds" });
  expect(await newer.by.word.count({ prefix: ["pills"] })).toBe(0);
  expect(await newer.by.word.count({ prefix: ["birds"] })).toBe(1);
});

test("a stored index learns that it is derived, and a value that is no longer derived is free", async () => {
  const { db, json } = await openStore();
  const schema = Post.transform((post) => ({
    ...post,
    ...(post.title && { slug: `/${post.title}` }),
  }));
  const options = { schema, indexes: { slug: { fields: ["slug"], unique: true } } };
  await (await open(db, options)).putMany(["a", "b"].map((title, id) => ({ id, title })));
  const text = JSON.stringify(await json("c#definition"));
  await db.put("c#definition", text.replace(DERIVED, ""));
  const [newer, older] = [await open(db, options), await open(db, { schema: Post })];
  await older.patch(0, { title: "" });
  await older.patch(1, { title: "c" });
  await expect(newer.put({ id: 2, title: "c" })).rejects.toThrow("duplicate");
  expect((await newer.by.slug.list()).items).toEqual([{ id: 1, title: "c", slug: "/c" }]);
});

describe.each([
  ["its own transform", z.object({ id: z.number(), tag: z.string().toLowerCase() })],
  [
    "a transform of the record",
    z
      .object({ id: z.number(), tag: z.string() })
      .transform((post) => ({ ...post, tag: post.tag.toLowerCase() })),
  ],
])("an indexed field that is first converted by %s", (_, schema) => {
  const indexes = { tag: { fields: ["tag"] } };
  const plain = { schema: z.object({ id: z.number(), tag: z.string() }), indexes };

  test("needs a migration if a stored value would change", async () => {
    const { db, dump } = await openStore();
    const older = await open(db, plain);
    await older.putMany(Array.from({ length: 600 }, (_, id) => ({ id, tag: "other" })));
    await older.put({ id: 600, tag: "Birds" });
    const before = await dump();
    await expect(open(db, { schema, indexes })).rejects.toMatchObject({
      code: "COLLECTION_DEFINITION_CHANGED",
      index: "tag",
      key: 600,
    });
    await expect(open(db, { schema, indexes, build: false })).rejects.toThrow("add a migration");
    expect(await dump()).toEqual(before);
    const migrations = [allow("lower-case", (record) => record)];
    const newer = await open(db, { schema, indexes, migrations });
    expect(await newer.by.tag.count({ prefix: ["birds"] })).toBe(1);
  });

  test("needs a further migration for a record that has had an unfinished one", async () => {
    const { db } = await openStore();
    await (await open(db, plain)).put({ id: 1, tag: "other" });
    const migrations = [allow("first", (record) => record)];
    await (await open(db, { ...plain, migrations, build: false })).put({ id: 2, tag: "Birds" });
    await expect(open(db, { schema, indexes, migrations })).rejects.toThrow("add a migration");
  });

  test("follows what an older program writes during the check", async () => {
    const { db } = await openStore();
    const older = await open(db, plain);
    await older.put({ id: 1, tag: "birds" });
    let written: Promise<unknown> | undefined;
    // The first transaction changes the definition, and so follows the check.
    const racing = intercepted(db, (method, call) => {
      if (method !== "transaction") return call();
      written ??= older.put({ id: 2, tag: "Birds" });
      return written?.then(call);
    });
    const newer = await open(racing, { schema, indexes });
    expect(written).toBeDefined();
    expect(await newer.by.tag.count({ prefix: ["birds"] })).toBe(2);
  });

  test("is checked again if the program dies after it has changed the definition", async () => {
    const { db } = await openStore();
    const older = await open(db, plain);
    let transactions = 0;
    const dying = intercepted(db, (method, call) => {
      if (method !== "transaction") return call();
      if (++transactions > 1) return Promise.reject(new Error("died"));
      return older.put({ id: 1, tag: "Birds" }).then(call);
    });
    await expect(open(dying, { schema, indexes })).rejects.toThrow("died");
    await open(db, plain);
    await expect(open(db, { schema, indexes })).rejects.toThrow("add a migration");
    const migrations = [allow("lower-case", (record) => record)];
    const newer = await open(db, { schema, indexes, migrations });
    expect(await newer.by.tag.count({ prefix: ["birds"] })).toBe(1);
  });
});

describe("a further converted field of an index", () => {
  const indexes = { tag: { fields: ["tag", "title"] } };
  const earlier = z.object({ id: z.number(), tag: z.string(), title: z.string().trim() });
  const later = { schema: earlier.extend({ tag: z.string().toLowerCase() }), indexes };

  test("needs a migration if a stored value would change", async () => {
    const { db } = await openStore();
    await (await open(db, { schema: earlier, indexes })).put({ id: 1, tag: "Birds", title: "a" });
    await expect(open(db, later)).rejects.toThrow("add a migration");
  });

  test("follows marked records, and a program that converts only the other field", async () => {
    const { db } = await openStore();
    const older = await open(db, { schema: earlier, indexes });
    await (await open(db, {})).put({ id: 1, tag: "Birds", title: " a" });
    const newer = await open(db, later);
    await older.put({ id: 2, tag: "BIRDS", title: "b" });
    expect(await newer.by.tag.count({ prefix: ["birds"] })).toBe(2);
  });

  test("is converted even if that program has queried the index first", async () => {
    const { db } = await openStore();
    const older = await open(db, { schema: earlier, indexes });
    const newer = await open(db, later);
    await older.put({ id: 2, tag: "BIRDS", title: "b" });
    await older.by.tag.count();
    expect(await newer.by.tag.count({ prefix: ["birds"] })).toBe(1);
  });

  test("can lose its transform with a migration, while the other field keeps its own", async () => {
    const { db } = await openStore();
    await open(db, later);
    const migrations = [allow("keep-case", (record) => record)];
    const newest = await open(db, { schema: earlier, indexes, migrations });
    await (await open(db, { migrations })).put({ id: 1, tag: "Birds", title: " a" });
    expect(await newest.by.tag.count({ prefix: ["Birds", "a"] })).toBe(1);
  });
});

test("a stale derived value that has no marker needs a migration", async () => {
  const { db, json } = await openStore();
  const options = { schema: Post.transform(withWords), indexes };
  await (await open(db, options)).put({ id: 1, title: "pills" });
  const text = JSON.stringify(await json("c#definition"));
  await db.put("c#definition", text.replace(DERIVED, ""));
  await (await open(db, {})).patch(1, { title: "birds" });
  await expect(open(db, options)).rejects.toThrow("add a migration");
  const newer = await open(db, { ...options, migrations: [allow("words", (record) => record)] });
  const counts = ["pills", "birds"].map((word) => newer.by.word.count({ prefix: [word] }));
  expect(await Promise.all(counts)).toEqual([0, 1]);
});

test("renewing a derived value keeps hidden fields, and the value behind a fallback", async () => {
  const { db, json } = await openStore();
  const schema = z
    .object({
      id: z.number(),
      role: z.enum(["user"]).catch("user"),
      items: z.object({ n: z.number() }).array(),
    })
    .transform((one) => ({ ...one, items: one.items.map(({ n }) => ({ n, twice: 2 * n })) }));
  const newer = await open(db, { schema, indexes: { i: { fields: ["items[].twice", "role"] } } });
  const record = { id: 1, role: "owner", note: "a", items: [{ n: 2, twice: 2, note: "b" }] };
  await (await open(db, {})).put(record);
  expect(await newer.by.i.count({ prefix: [4] })).toBe(1);
  expect(await json("c#r#n:a1")).toEqual({ ...record, items: [{ n: 2, twice: 4, note: "b" }] });
});

describe("an index field", () => {
  const shape = {
    id: z.number(),
    at: z.date().optional(),
    tags: z.array(z.object({ a: z.string() })),
  };
  const tags = v.array(v.object({ a: v.string() }));
  const opening = async (schema: unknown, field: string) => {
    const { db, dump } = await openStore();
    const outcome = await open(db, { schema, indexes: { i: { fields: ["id", field] } } }).then(
      () => "opened",
      (error: Error) => error.message,
    );
    expect((await dump()).length > 0).toBe(outcome === "opened");
    return outcome;
  };

  test.each<[string, unknown]>([
    ["zod", z.object(shape).refine(() => true)],
    [
      "a union of zod",
      z.union([z.strictObject({ id: z.number() }), z.lazy(() => z.object(shape))]),
    ],
    ["an intersection of zod", z.object({ id: z.number() }).and(z.object(shape))],
    ["zod/mini", mini.object(shape)],
    [
      "zod 3",
      z3.object({ id: z3.number(), at: z3.date(), tags: z3.object({ a: z3.string() }).array() }),
    ],
    ["Valibot", v.object({ id: v.number(), at: v.optional(v.date()), tags })],
    [
      "ArkType",
      type({
        id: "number",
        "at?": "Date",
        tags: type({ a: "string" }).array(),
      }).onDeepUndeclaredKey("reject"),
    ],
  ])("is refused before any write if %s cannot have it", async (_, schema) => {
    expect(await opening(schema, "-at")).toContain("reverse: true");
    for (const field of ["other", "at.year", "id[]", "tags[].b"])
      expect(await opening(schema, field)).toContain("which the schema cannot have");
    for (const field of ["at", "tags[].a"]) expect(await opening(schema, field)).toBe("opened");
  });

  test.each<unknown>([
    undefined,
    unchecked(),
    z.looseObject(shape),
    z.object(shape).catchall(z.string()),
    z.object(shape).transform((one) => one),
    z.record(z.string(), z.unknown()),
    z3.object({ id: z3.number() }).passthrough(),
    v.looseObject({ id: v.number() }),
    v.objectWithRest({ id: v.number() }, v.string()),
    type({ id: "number" }),
  ])("is accepted if the schema keeps or may add any field: %#", async (schema) => {
    expect(await opening(schema, "other")).toBe("opened");
  });
});
