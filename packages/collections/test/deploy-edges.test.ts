/** Schema changes in unusual surroundings: quotas, replaced collections, and deploys that never build. */

import { Bitcask } from "@titan/bitcask";
import { beforeEach, expect, test, vi } from "vitest";
import { z } from "zod";
import { openCollection } from "../src/index.js";
import { allow } from "./migrations.js";
import { openStore } from "./open-store.js";

const lower = allow("lower", (user) => ({ ...user, mail: user.mail.toLowerCase() }));
const same = allow("same", (user) => user);
const BY_MAIL = { key: "id", indexes: { mail: { fields: ["mail"] } } } as const;
const WithDefault = z.object({ id: z.number(), mail: z.string().default("none") });

beforeEach(() => void vi.spyOn(process, "emitWarning").mockReturnValue());

test("a migration's dry run finds duplicates even if it cannot store its temporary keys", async () => {
  const { db } = await openStore();
  const view = db.view({ values: "string" });
  const transaction = view.transaction.bind(view);
  view.transaction = (work, options) =>
    transaction((tx) => {
      const put: typeof tx.put = (key, ...rest) => {
        if (!String(key).startsWith("c#build##")) return tx.put(key, ...rest);
        throw Object.assign(new Error("full"), { reason: "QUOTA_EXCEEDED" });
      };
      return work({ ...tx, put });
    }, options);
  const options = { key: "id", indexes: { mail: { fields: ["mail"], unique: true } } } as const;
  const older = await openCollection(db, "c", options);
  await older.putMany(
    Array.from({ length: 501 }, (_, id) => ({ id, mail: id < 500 ? `Ab${id}` : "AB0" })),
  );
  const deploy = () =>
    openCollection({ view: () => view }, "c", { ...options, migrations: [lower] });
  await expect(deploy()).rejects.toThrow("not begun");
  await older.delete(500);
  expect(await (await deploy()).by.mail.get("ab7")).toMatchObject({ id: 7 });
});

test.each([true, false])(
  "a migration's dry run works near the definition's size limit (build: %s)",
  async (build) => {
    const db = await Bitcask.open(":memory:", { values: "json", maxValueBytes: 190 });
    const older = await openCollection(db, "c", { key: "id" });
    await older.putMany([{ id: 1, mail: "A" }, { id: 2 }]);
    const deploy = () => openCollection(db, "c", { key: "id", migrations: [lower], build });
    await expect(deploy()).rejects.toThrow("not begun");
    expect(await older.get(1)).toEqual({ id: 1, mail: "A" });
    await older.delete(2);
    expect(await (await deploy()).get(1)).toEqual({ id: 1, mail: "a" });
    await db.close();
  },
);

test("a read stores a generated default that only some array items lack", async () => {
  const { db } = await openStore();
  const options = { key: "id", indexes: { tag: { fields: ["items[].tag"] } } } as const;
  const Item = z.object({ tag: z.string().default(() => crypto.randomUUID()) });
  const schema = z.object({ id: z.number(), items: z.array(Item) });
  const older = await openCollection(db, "c", options);
  const newer = await openCollection(db, "c", { ...options, schema });
  await older.put({ id: 1, items: [{ tag: "a" }, {}] });
  expect(await newer.get(1)).toEqual(await newer.get(1));
});

test("the temporary keys of a migration's dry run have JSON values", async () => {
  const { db, dump } = await openStore();
  await (await openCollection(db, "c", { key: "id" })).put({ id: 1 });
  await openCollection(db, "c", { key: "id", migrations: [same], build: false });
  const rows = (await dump("c#build")) as [string, string][];
  expect(rows.map(([, value]) => JSON.parse(value))).toMatchObject([{ done: 1 }, 0]);
});

test("a program opened with build: false can query indexes that other programs have built", async () => {
  const { db } = await openStore();
  await (await openCollection(db, "c", BY_MAIL)).put({ id: 1, mail: "A", n: 1 });
  const lazy = { ...BY_MAIL, migrations: [lower], build: false };
  const users = await openCollection(db, "c", lazy);
  const indexes = { n: { fields: ["n"] } } as const;
  await openCollection(db, "c", { key: "id", indexes });
  expect(await (await openCollection(db, "c", { ...lazy, indexes })).by.n.count()).toBe(1);
  await openCollection(db, "c", { ...BY_MAIL, migrations: [lower, same] });
  expect(await users.by.mail.count({ prefix: ["a"] })).toBe(1);
});

test.each([undefined, "none"])(
  "with build: false, deleteMany finds a new default (stored value: %s)",
  async (mail) => {
    const { db } = await openStore();
    await (await openCollection(db, "c", BY_MAIL)).put({ id: 1, mail });
    const users = await openCollection(db, "c", { ...BY_MAIL, schema: WithDefault, build: false });
    const count = db.transaction((tx) => users.in(tx).by.mail.count(), { readOnly: true });
    expect(await count).toBe(1);
    expect(await users.by.mail.deleteMany({ prefix: ["none"] })).toBe(1);
  },
);

test("an older program can write a value that becomes indexable only after migration", async () => {
  const { db } = await openStore();
  const older = await openCollection(db, "c", { key: "id" });
  const migrations = [allow("flat", (user) => ({ ...user, mail: user.mail.to ?? user.mail }))];
  const users = await openCollection(db, "c", { ...BY_MAIL, migrations });
  await older.put({ id: 1, mail: { to: "a" } });
  expect(await users.verify()).toMatchObject({ problems: [] });
  expect(await users.by.mail.count({ prefix: ["a"] })).toBe(1);
});

test("an open collection handle does not migrate the records of a collection that has replaced its own", async () => {
  const { db } = await openStore();
  const users = await openCollection(db, "c", { ...BY_MAIL, migrations: [lower] });
  await db.deleteRange({ prefix: "c#" });
  const older = await openCollection(db, "c", BY_MAIL);
  await older.put({ id: 1, mail: "A" });
  await expect(users.get(1)).rejects.toThrow("open it again");
  expect(await older.get(1)).toEqual({ id: 1, mail: "A" });
});

test("a copied record whose version the definition does not list keeps its version under a strict schema", async () => {
  const { db, json } = await openStore();
  const users = await openCollection(db, "c", { key: "id", schema: WithDefault.strict() });
  await db.put("c#r#n:a1", '{"id":1,"mail":"A","#version":1}');
  await users.update(1, (user) => user && { ...user, mail: "B" });
  expect(await json("c#r#n:a1")).toEqual({ id: 1, mail: "B", "#version": 1 });

  // Nothing tells it from a program's own field, so the error has a remedy for both.
  const deploy = () => openCollection(db, "c", { ...BY_MAIL, migrations: [lower] });
  await expect(deploy()).rejects.toThrow("delete the key c#definition");
  await db.delete("c#definition");
  expect((await (await deploy()).by.mail.list()).items).toEqual([{ id: 1, mail: "B" }]);
});

test("update preserves unknown fields inside a field that is stored as JSON text", async () => {
  const { db, json } = await openStore();
  const stored = { id: 1, data: '{"n":1,"newer":7}' };
  await (await openCollection(db, "c", { key: "id" })).put(stored);
  const data = z.codec(z.string(), z.object({ n: z.number() }), {
    decode: (text) => JSON.parse(text),
    encode: (value) => JSON.stringify(value),
  });
  const things = await openCollection(db, "c", {
    key: "id",
    schema: z.object({ id: z.number(), data }),
  });
  await things.update(1, (thing) => thing);
  await expect(things.update(1, () => ({ id: 1, data: { n: 2 } }))).rejects.toThrow("data.newer");
  expect(await json("c#r#n:a1")).toEqual(stored);
  await things.patch(1, { data: { n: 2 } });
  expect(await things.update(1, () => ({ id: 1, data: { n: 3 } }))).toMatchObject({
    data: { n: 3 },
  });
});

test("a codec that accepts a second stored form causes a warning that its index needs a migration", async () => {
  const warn = vi.spyOn(process, "emitWarning");
  const { db } = await openStore();
  const options = { key: "id", indexes: { widened: { fields: ["widened"] } } } as const;
  await (await openCollection(db, "c", options)).put({ id: 1, widened: 5 });
  const widened = z.codec(z.union([z.number(), z.string()]), z.date(), {
    decode: (stored) => new Date(stored),
    encode: (date) => date.getTime(),
  });
  const schema = z.object({ id: z.number(), widened });
  const events = await openCollection(db, "c", { ...options, schema, migrations: [same] });
  expect(await events.by.widened.count({ prefix: [new Date(5)] })).toBe(1);
  expect(warn).toHaveBeenCalledWith(
    expect.stringContaining("convert them by a migration"),
    expect.anything(),
  );
});

test("get refuses a unique value that an older program has written and an unmigrated record will get", async () => {
  const { db } = await openStore();
  const options = { key: "id", indexes: { mail: { fields: ["mail"], unique: true } } } as const;
  const older = await openCollection(db, "c", options);
  await older.putMany([
    { id: 1, mail: "ADA" },
    { id: 2, mail: "grace" },
  ]);
  const newer = await openCollection(db, "c", { ...options, migrations: [lower], build: false });
  await older.put({ id: 3, mail: "ada" });
  await expect(newer.by.mail.get("ada")).rejects.toMatchObject({
    code: "COLLECTION_DUPLICATE",
    index: "mail",
    value: "ada",
    message: expect.stringContaining("record 3 of c is a duplicate"),
  });
  expect(await newer.by.mail.get("grace")).toMatchObject({ id: 2 });
  await older.put({ id: 1, mail: "ALAN" });
  expect(await newer.by.mail.get("ada")).toMatchObject({ id: 3 });
});
