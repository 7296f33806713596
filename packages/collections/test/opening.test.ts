/** Opening a collection is cheap, has no side effects, and leaves no indexed default unstored. */
import { Bitcask } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import * as v from "valibot";
import { expect, test } from "vitest";
import { z } from "zod";
import { openCollection } from "../src/index.js";
import { openStore } from "./open-store.js";

const BY_STATE = { key: "id", indexes: { state: { fields: ["state"] } } } as const;
const Optional = z.object({ id: z.number(), state: z.string().optional() });
const WITH_DEFAULT = {
  ...BY_STATE,
  schema: Optional.extend({ state: z.string().default("open") }),
};
const SAME = { name: "same", up: (old: object) => old, olderVersions: "allow" } as const;

/** A store that notes the methods that a collection calls. */
async function withNotedCalls() {
  const { db } = await openStore();
  const calls: string[] = [];
  const view = new Proxy(db, {
    get: (target, name) =>
      typeof name === "symbol"
        ? Reflect.get(target, name)
        : (...args: unknown[]) => calls.push(name) && Reflect.get(target, name).apply(target, args),
  });
  return { db: { view: () => view } as never, calls };
}

test.each<[string, (next: () => number) => unknown]>([
  ["zod", (next) => z.object({ id: z.number().default(next), state: z.number().default(next) })],
  [
    "Valibot",
    (next) => v.object({ id: v.optional(v.number(), next), state: v.optional(v.number(), next) }),
  ],
])(
  "reopening a collection reads only its definition and mark, and calls no default function: %s",
  async (_, schemaOf) => {
    const { db, calls } = await withNotedCalls();
    let last = 0;
    for (const start of [0, 1, 2]) {
      calls.length = 0;
      const options = { ...BY_STATE, migrations: [SAME], schema: schemaOf(() => ++last) };
      const tickets = await openCollection(db, "c", options as typeof BY_STATE);
      if (start > 0) expect(calls).toEqual(["getEntry", "get"]);
      expect(await tickets.insert({})).toEqual({ id: 2 * start + 1, state: 2 * start + 2 });
      await tickets.by.state.list();
    }
  },
);

test("a new transform is checked against the stored records only once", async () => {
  const { db, calls } = await withNotedCalls();
  const options = { ...BY_STATE, schema: Optional.transform((one) => one) };
  await (await openCollection(db, "c", BY_STATE)).put({ id: 1 });
  await openCollection(db, "c", options);
  calls.length = 0;
  await openCollection(db, "c", { ...options, schema: Optional.transform((one) => one) });
  expect(calls).toEqual(["getEntry", "get"]);
});

test("a new default of an indexed field is stored without build, and an older program does not undo that", async () => {
  const { db } = await openStore();
  const older = await openCollection(db, "c", { ...BY_STATE, schema: Optional });
  await older.put({ id: 1 });
  const tasks = await openCollection(db, "c", { ...WITH_DEFAULT, build: false });
  expect(await db.transaction((tx) => tasks.in(tx).by.state.count())).toBe(1);
  await older.put({ id: 2 });
  await older.by.state.list();
  await older.build();
  expect(await tasks.by.state.count({ prefix: ["open"] })).toBe(2);
});

test("a new default of a unique index admits no duplicate, even without build", async () => {
  const { db } = await openStore();
  const indexes = { state: { fields: ["state"], unique: true } } as const;
  await (await openCollection(db, "c", { key: "id", indexes })).put({ id: 1 });
  const tasks = await openCollection(db, "c", { ...WITH_DEFAULT, indexes, build: false });
  await expect(tasks.insert({ id: 2 })).rejects.toMatchObject({ code: "COLLECTION_DUPLICATE" });
});

test("a read-only program's query fails with an explanation if a default is not yet stored", async () => {
  const ports = { fileSystem: new MemoryFileSystem() };
  {
    await using db = await Bitcask.open("/db", { ports });
    await (await openCollection(db, "lacking", BY_STATE)).put({ id: 1 });
    await (await openCollection(db, "whole", BY_STATE)).put({ id: 1, state: "done" });
  }
  await using db = await Bitcask.open("/db", { ports, readOnly: true });
  await expect(
    openCollection(db, "whole", { key: "id", migrations: [SAME] }),
  ).rejects.toMatchObject({
    code: "BITCASK_READ_ONLY",
    message: expect.stringContaining('lacks migration "same"'),
  });
  expect(await (await openCollection(db, "whole", WITH_DEFAULT)).by.state.count()).toBe(1);
  const lacking = await openCollection(db, "lacking", WITH_DEFAULT);
  await expect(lacking.by.state.count()).rejects.toThrow("lacks a default");
});
