/** Indexes that include missing values or ignore case. */

import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { openCollection, type Page } from "../src/index.js";
import { BACKENDS } from "./backends.js";

const ids = async (page: Promise<Page<{ id?: unknown }>>) => (await page).items.map(({ id }) => id);

async function openStore() {
  const { view, close } = await BACKENDS["store"]!();
  onTestFinished(async () => void (await close()));
  return view("string");
}

test("tasks without a due date are listed first, and are never overdue", async () => {
  const tasks = await openCollection(await openStore(), "tasks", {
    schema: z.object({ id: z.number(), status: z.string(), due: z.coerce.date().nullish() }),
    key: "id",
    indexes: { board: { fields: ["status", "due"], includeMissing: true } },
  });
  await tasks.putMany([
    { id: 1, status: "open", due: new Date("2030-01-01") },
    { id: 2, status: "open", due: null },
    { id: 3, status: "open" },
  ]);
  const { board } = tasks.by;
  expect(await ids(board.list({ prefix: ["open"] }))).toEqual([2, 3, 1]);
  expect(await board.count({ prefix: ["open"] })).toBe(3);
  expect(await ids(board.list({ prefix: ["open", null] }))).toEqual([2, 3]);
  expect(await ids(board.list({ prefix: ["open"], gt: null }))).toEqual([1]);
  expect(await ids(board.list({ prefix: ["open"], lt: new Date("2031-01-01") }))).toEqual([1]);
  await expect(board.list({ prefix: ["open", undefined as never] })).rejects.toThrow("undefined");
});

test("a writer that does not declare a unique index obeys its options", async () => {
  const db = await openStore();
  const email = {
    fields: ["email"],
    unique: true,
    includeMissing: true,
    ignoreCase: true,
  } as const;
  const writer = await openCollection(db, "users", { key: "id" });
  await writer.putMany([{ id: 1, email: "Ada@Example.com" }, { id: 2 }]);
  const users = await openCollection(db, "users", { key: "id", indexes: { email } });
  await writer.putMany([{ id: 3, email: null }, { id: 4 }]);
  await expect(writer.put({ id: 4, email: "ADA@example.com" })).rejects.toMatchObject({
    code: "COLLECTION_DUPLICATE",
    key: 1,
  });
  expect(await users.by.email.get("ada@EXAMPLE.com")).toEqual({ id: 1, email: "Ada@Example.com" });
  expect(await ids(users.by.email.list({ prefix: [null] }))).toEqual([2, 3, 4]);
  await expect(users.by.email.get(null as never)).rejects.toThrow("null is not unique");
  expect(await users.verify()).toMatchObject({ entries: 4, problems: [] });
  expect(await writer.indexes()).toEqual([{ name: "email", ...email, state: "ready" }]);
  const indexes = { email: { ...email, ignoreCase: false } };
  await expect(openCollection(db, "users", { key: "id", indexes })).rejects.toMatchObject({
    code: "COLLECTION_DEFINITION_CHANGED",
  });
});

test("a case-insensitive index ignores case in non-ASCII text, in arrays and in dates", async () => {
  const indexes = {
    word: { fields: ["words[]"], ignoreCase: true, includeMissing: true },
  } as const;
  const texts = await openCollection(await openStore(), "texts", { key: "id", indexes });
  const date = new Date(0);
  const words = [["Straße", "STRASSE"], ["ΟΔΟΣΤΡΩΜΑ"], ["ılık"], [date], []];
  await texts.putMany(words.map((words, id) => ({ id, words })));
  expect(await ids(texts.by.word.list({ prefix: ["STRAẞE"] }))).toEqual([0]);
  expect(await ids(texts.by.word.list({ startsWith: "ΟΔΟΣ" }))).toEqual([1]);
  expect(await ids(texts.by.word.list({ prefix: ["ilik"] }))).toEqual([]);
  expect(await ids(texts.by.word.list({ prefix: [date] }))).toEqual([3]);
  expect(await ids(texts.by.word.list({ prefix: [null] }))).toEqual([4]);
});

test.each(["includeMissing", "ignoreCase"])(
  "an index with %s keeps the collection at format 2 until it is dropped",
  async (name) => {
    const db = await openStore();
    const format = async () => JSON.parse((await db.get("things#definition")) as string).format;
    const open = (index: string, value: unknown) =>
      openCollection(db, "things", {
        key: "id",
        indexes: { [index]: { fields: ["a"], [name]: value } } as never,
      });
    await expect(open("a", 1)).rejects.toThrow(`${name} of index "a" must be true or false`);
    await open("a", false);
    expect(await format()).toBe(1);
    const things = await open("b", true);
    expect(await format()).toBe(2);
    await things.dropIndex("b");
    expect(await format()).toBe(1);
  },
);
