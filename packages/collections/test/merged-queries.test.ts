/** The refusals of `anyOf`, `allOf` and `offset`. `backend-tests` compares their results with a model. */
import { Bitcask } from "@titan/bitcask";
import { expect, expectTypeOf, onTestFinished, test } from "vitest";
import { z } from "zod";
import { allOf, anyOf, type Index, openCollection, unchecked } from "../src/index.js";

type Post = { id: number; author: number; at: number; words: string[]; aliases?: string[] };

const NOT_INDEXABLE = { code: "COLLECTION_NOT_INDEXABLE" };
const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

async function openStore() {
  const db = await Bitcask.open(":memory:", { values: "string" });
  onTestFinished(() => db.close());
  return db;
}

async function openPosts() {
  const db = await openStore();
  const indexes = {
    author: { fields: ["author", "at"] },
    word: { fields: ["author", "words[]", "at"] },
    alias: { fields: ["aliases[]"], unique: true },
  } as const;
  const posts = await openCollection(db, "posts", {
    schema: unchecked<Post>(),
    key: "id",
    indexes,
  });
  await posts.putMany(range(6).map((id) => ({ id, author: id % 3, at: id, words: ["a", "b"] })));
  return { db, posts };
}

test("wrong uses neither compile nor run", async () => {
  const { by } = (await openPosts()).posts;
  const refused = [
    // @ts-expect-error: a plain array could come from a request
    () => by.author.list({ prefix: [[1, 2]] }),
    // @ts-expect-error: not an array field
    () => by.author.list({ prefix: [allOf([1, 2])] }),
    // @ts-expect-error: beside anyOf
    () => by.word.list({ prefix: [anyOf([1]), allOf(["a"])] }),
    // @ts-expect-error: a unique index
    () => by.alias.list({ prefix: [allOf(["a"])] }),
    // @ts-expect-error: not a bound
    () => by.author.list({ gte: anyOf([1]) }),
    // @ts-expect-error: a lookup has one value
    () => by.alias.get(anyOf(["a"])),
    // @ts-expect-error: another type
    () => by.author.list({ prefix: [anyOf([1, "2"])] }),
    // @ts-expect-error: a string is no list of values
    async () => anyOf("ab"),
    // @ts-expect-error: beside a filter
    () => by.author.list({ offset: 1, filter: () => true }),
    // @ts-expect-error: beside onError
    () => by.author.keys({ offset: 1, onError: () => {} }).next(),
    // @ts-expect-error: beside a cursor
    async () => by.author.list({ offset: 1, cursor: (await by.author.list({ limit: 1 })).cursor! }),
    // @ts-expect-error: in a count
    () => by.author.count({ offset: 1 }),
    // @ts-expect-error: in a deletion
    () => by.author.deleteMany({ prefix: [1], offset: 1 }),
    async () => allOf([]),
    () => by.author.list({ prefix: [anyOf(range(40)), anyOf(range(26))] }),
    ...[-1, 1.5, Number.NaN, Infinity, "1", null].map(
      (offset) => () => by.author.list({ offset: offset as number }),
    ),
  ];
  for (const call of refused)
    await expect(call(), String(call)).rejects.toThrow(
      /require|must|cannot|takes no|more than|holds it as/,
    );
  expect(await by.word.count({ prefix: [1, allOf(new Set(["a", "b"]))], gte: 2 })).toBe(1);
  expect(await by.author.count({ prefix: [anyOf(range(1000))] })).toBe(6);
  expectTypeOf(by.word.keys()).toEqualTypeOf<AsyncIterableIterator<number>>();
  expectTypeOf(by.alias).toExtend<Index<Post, [string]>>();
  expectTypeOf(by.word).toExtend<Index<Post, [number | null, string | null, number | null]>>();
});

test("a value of another type is refused wherever it stands, although other values match", async () => {
  const { posts } = await openPosts();
  const { author } = posts.by;
  const { cursor } = await author.list({ prefix: [anyOf([0, 1])], limit: 1 });
  const mixed = anyOf([...range(50).map((at) => at + 10), 1, "2" as never]);
  await expect(author.list({ prefix: [mixed], cursor })).rejects.toMatchObject(NOT_INDEXABLE);
  await expect(author.count({ prefix: [mixed] })).rejects.toMatchObject(NOT_INDEXABLE);
  await expect(author.deleteMany({ prefix: [mixed] })).rejects.toMatchObject(NOT_INDEXABLE);
  await expect(
    author.list({ prefix: [anyOf([0, 1]), anyOf([0, "1" as never])] }),
  ).rejects.toMatchObject(NOT_INDEXABLE);
  await expect(posts.list({ prefix: [mixed] })).rejects.toMatchObject(NOT_INDEXABLE);
  await expect(author.list({ prefix: [anyOf([9, 1])], lt: "5" as never })).rejects.toMatchObject(
    NOT_INDEXABLE,
  );
  // Nothing is missed here.
  expect(await author.count({ prefix: [anyOf([2, "2" as never, "7" as never])] })).toBe(2);
  expect(await posts.count()).toBe(6);
});

test("a value that the schema would store in another form is refused", async () => {
  const schema = z.object({ id: z.number(), email: z.string().toLowerCase() });
  const indexes = { email: { fields: ["email"] } } as const;
  const users = await openCollection(await openStore(), "users", { schema, key: "id", indexes });
  await users.putMany([
    { id: 1, email: "ada" },
    { id: 2, email: "Bob" },
  ]);
  await expect(users.by.email.list({ prefix: [anyOf(["ada", "Bob"])] })).rejects.toThrow(
    'holds it as ["bob"]',
  );
  expect(await users.by.email.count({ prefix: [anyOf(["ada", "Eve"])] })).toBe(1);
});

test("a cursor stays valid when the values of anyOf change, but not for a single value", async () => {
  const { author } = (await openPosts()).posts.by;
  const { cursor } = await author.list({ prefix: [anyOf([1])], limit: 1 });
  const { items } = await author.list({ prefix: [anyOf([0, 2])], cursor });
  expect(items.map(({ id }) => id)).toEqual([2, 3, 5]);
  await expect(author.list({ prefix: [1], cursor })).rejects.toMatchObject({
    code: "COLLECTION_WRONG_CURSOR",
  });
});

test("after a write that has bypassed the collection, offsets and keys read the records", async () => {
  const { db, posts } = await openPosts();
  await db.delete("posts#r#n:a0");
  await db.put("posts#unverified", "");
  const inconsistent = { code: "COLLECTION_INCONSISTENT" };
  await expect(posts.by.author.list({ offset: 3 })).rejects.toMatchObject(inconsistent);
  await expect(posts.by.author.keys().next()).rejects.toMatchObject(inconsistent);
  await posts.rebuild();
  expect(await posts.by.author.keys({ offset: 3 }).next()).toMatchObject({ value: 2 });
});
