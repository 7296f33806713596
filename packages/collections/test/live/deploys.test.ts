/** Live queries beside other versions of the application. */

import { expect, test, vi } from "vitest";
import { z } from "zod";
import { openCollection } from "../../src/index.js";
import { isPending, nextIds, nextItems, openObserved } from "./fixtures.js";

const BY_ROLE = { key: "id", indexes: { role: { fields: ["role"] } } } as const;
const ADD_ROLE = {
  name: "add-role",
  up: (user: object) => ({ role: "member", ...user }),
  olderVersions: "allow",
} as const;
const WITH_ROLE = z.object({ id: z.number(), role: z.string().default("member") });

test.each([
  ["a migration", { migrations: [ADD_ROLE] }],
  ["an indexed default", { schema: WITH_ROLE }],
])(
  "a live query shows an older program's records that need %s, and then stops reading",
  async (_, options) => {
    const { db, observed, pass } = await openObserved();
    const older = await openCollection(db, "users", { key: "id" });
    await older.put({ id: 0 });
    const newer = await openCollection(observed.db, "users", {
      ...BY_ROLE,
      ...(options as object),
    });
    await using view = newer.by.role.live({ prefix: ["member"], reverse: true, limit: 1 });
    await view.next();
    for (let id = 1; id <= 12; id++) {
      const waiting = nextItems(view);
      expect(await isPending(waiting)).toBe(true);
      await older.put({ id });
      expect(await waiting).toEqual([{ id, role: "member" }]);
    }
    expect(await isPending(view.next())).toBe(true);
    const { calls } = observed;
    await pass(20);
    expect(observed.calls).toBe(calls);
  },
);

test("a live query stops reading even if its schema can only partly index an older record", async () => {
  const { db, observed, pass } = await openObserved();
  const options = {
    key: "id",
    indexes: { role: { fields: ["role", "team"], includeMissing: false } },
  } as const;
  const oldest = await openCollection(db, "users", { key: "id" });
  await oldest.put({ id: 0 });
  const optional = WITH_ROLE.extend({ team: z.string().optional() });
  const middle = await openCollection(observed.db, "users", { ...options, schema: optional });
  const schema = WITH_ROLE.extend({ team: z.string().default("red") });
  await openCollection(db, "users", { ...options, schema });
  await using view = middle.by.role.live();
  await view.next();
  await oldest.put({ id: 1 });
  expect(await isPending(view.next())).toBe(true);
  const { calls } = observed;
  await pass(20);
  expect(observed.calls).toBe(calls);
});

test("a live query waits for its index without polling, and fails when the index is dropped", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const { db, observed, pass } = await openObserved();
  await (await openCollection(db, "users", { key: "id" })).put({ id: 1, role: "admin" });
  const users = await openCollection(observed.db, "users", { ...BY_ROLE, build: false });
  await using view = users.by.role.live();
  const waiting = nextIds(view);
  expect(await isPending(waiting)).toBe(true);
  const { calls } = observed;
  await pass(20);
  expect(observed.calls).toBe(calls);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("not built yet"), expect.any(String));
  const builder = await openCollection(db, "users", BY_ROLE);
  expect(await waiting).toEqual([1]);
  await builder.dropIndex("role");
  await expect(view.next()).rejects.toThrow("has been dropped");
});

test("an older program's live query runs until a migration locks out older versions", async () => {
  const { db } = await openObserved();
  const older = await openCollection(db, "users", {
    key: "id",
    schema: z.object({ id: z.number() }),
  });
  await older.put({ id: 1 });
  await using view = older.live();
  await view.next();
  const waiting = nextIds(view);
  const newer = await openCollection(db, "users", { ...BY_ROLE, migrations: [ADD_ROLE] });
  expect(await isPending(waiting)).toBe(true);
  await newer.put({ id: 2, role: "admin" });
  expect(await waiting).toEqual([1, 2]);
  const migrations = [ADD_ROLE, { ...ADD_ROLE, name: "again", olderVersions: "refuse" }] as const;
  await openCollection(db, "users", { key: "id", migrations });
  await expect(view.next()).rejects.toMatchObject({ code: "COLLECTION_DEFINITION_CHANGED" });
});
