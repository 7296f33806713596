/** Each field of a write takes its input or its output type. The type checker reads this file too. */
import { expect, test } from "vitest";
import { z } from "zod";
import { openCollection } from "../src/index.js";
import { openQueue } from "../src/queue/index.js";
import { openStore } from "./open-store.js";

const date = z.codec(z.iso.datetime(), z.date(), {
  decode: (text) => new Date(text),
  encode: (value) => value.toISOString(),
});
const id = z.string().default(() => crypto.randomUUID());
const at = new Date(0);
const text = at.toISOString();

test("a record with a generated ID takes a date", async () => {
  const { db } = await openStore();
  const edits = z.array(z.object({ id, at: date })).default([]);
  const schema = z.object({ id, at: date, due: date.optional(), edits });
  const posts = await openCollection(db, "posts", { key: "id", schema });
  const post = await posts.insert({ at, due: text, edits: [{ at }, { at: text }] });
  expect(post).toMatchObject({ at, due: at, edits: [{ at }, { at }] });
  await posts.putMany([{ at }]);
  expect(await posts.patch(post.id, { at: text, due: at })).toEqual(post);
  expect(await posts.update(post.id, (old) => old && { ...old, due: text })).toEqual(post);
  await (await openQueue(db, "jobs", { schema })).add({ at });
  // @ts-expect-error A number is neither form.
  await expect(posts.insert({ at: 7 })).rejects.toThrow(TypeError);
  // @ts-expect-error The date is required.
  await expect(posts.insert({ due: at })).rejects.toThrow(TypeError);
});

test("the members of a union are not mixed with each other", async () => {
  const schema = z.discriminatedUnion("kind", [
    z.object({ id, kind: z.literal("meeting"), at: date }),
    z.object({ id, kind: z.literal("lap"), at: z.number() }),
  ]);
  const events = await openCollection((await openStore()).db, "events", { key: "id", schema });
  expect(await events.insert({ kind: "meeting", at })).toMatchObject({ at });
  // @ts-expect-error Only a meeting has a date.
  await expect(events.insert({ kind: "lap", at })).rejects.toThrow(TypeError);
});

test("a plain value with a generated ID takes a date too", async () => {
  const posts = (await openStore()).db.view({ values: z.object({ id, at: date }) });
  await posts.put("post", { at });
  expect(await posts.get("post")).toEqual({ id: expect.any(String), at });
  // @ts-expect-error A number is neither form.
  await expect(posts.put("post", { at: 7 })).rejects.toThrow(TypeError);
});
