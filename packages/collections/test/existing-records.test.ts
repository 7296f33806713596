/** Deploys over existing records: what their indexes hold, and which queries work meanwhile. */
import { type } from "arktype";
import * as v from "valibot";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { z } from "zod";
import { type Migration, openCollection } from "../src/index.js";
import { allow } from "./migrations.js";
import { openStore } from "./open-store.js";

const NOT_READY = { code: "COLLECTION_INDEX_NOT_READY" };
const same: Migration = (record) => record;
const migration = allow("same", same);
const range = (length: number) => Array.from({ length }, (_, id) => id);
const warnings = () => vi.spyOn(process, "emitWarning").mock.calls.map(([text]) => String(text));

/** Stores records without a schema. `deploy` opens them as a later version of the program. */
async function existing(records: object[], index?: object) {
  const store = await openStore();
  // oxlint-disable-next-line typescript/no-explicit-any -- each test has other records and indexes
  const deploy = (options: object = {}): Promise<any> =>
    openCollection(store.db, "c", { key: "id", indexes: index && { index }, ...options } as never);
  const older = await deploy();
  await older.putMany(records);
  return { ...store, older, deploy };
}

beforeEach(() => void vi.spyOn(process, "emitWarning").mockReturnValue().mockClear());

test.each([
  [
    "Valibot's exactOptional",
    v.object({ id: v.number(), a: v.object({ plan: v.exactOptional(v.string(), "free") }) }),
  ],
  [
    "an overwrite of a nested object",
    z.object({
      id: z.number(),
      a: z
        .object({ plan: z.string().optional() })
        .overwrite((a) => ({ plan: "free", ...a }))
        .optional(),
    }),
  ],
])("an index includes the default value of %s", async (_, schema) => {
  const { deploy } = await existing([{ id: 1, a: {} }], { fields: ["a.plan"] });
  const indexes = { index: { fields: ["a.plan"] }, added: { fields: ["a.plan", "id"] } };
  const { by } = await deploy({ schema, indexes });
  expect([await by.index.count({ prefix: ["free"] }), await by.added.count()]).toEqual([1, 1]);
});

describe("a migration", () => {
  const orNothing = (text: string) => text || undefined;

  test.each([
    ["zod", z.object({ id: z.number(), phone: z.string().transform(orNothing).optional() })],
    [
      "Valibot",
      v.object({ id: v.number(), phone: v.optional(v.pipe(v.string(), v.transform(orNothing))) }),
    ],
    ["ArkType", type({ id: "number", "phone?": type.string.pipe(orNothing) })],
  ])("removes an indexed value that a schema of %s removes", async (_, schema) => {
    const { deploy, older } = await existing(
      ["", "", "5"].map((phone, id) => ({ id, phone, x: 1 })),
    );
    const indexes = { phone: { fields: ["phone"], unique: true } };
    const { by } = await deploy({ schema, indexes, migrations: [migration] });
    expect(await by.phone.count()).toBe(1);
    expect(JSON.stringify(await older.get(0))).toBe('{"id":0,"x":1}');
  });

  test("keeps an indexed field that only another branch of a union declares", async () => {
    const records = [0, 1].map((id) => ({ id, phone: "" }));
    const { deploy, older } = await existing(records, { fields: ["phone"] });
    const phone = z.string().transform(orNothing).optional();
    const schema = z.union([z.object({ id: z.literal(0) }), z.object({ id: z.number(), phone })]);
    await deploy({ schema, migrations: [migration] });
    expect(JSON.stringify(await older.getMany([0, 1]))).toBe('[{"id":0,"phone":""},{"id":1}]');
  });

  test("keeps an undeclared indexed field, without a warning", async () => {
    const records = range(3).map((id) => ({ id, password: "secret" }));
    const { deploy, older } = await existing(records, { fields: ["password"] });
    await deploy({ schema: z.object({ id: z.number() }), indexes: {}, migrations: [migration] });
    expect(await older.by.index.count()).toBe(3);
    expect(warnings()).toEqual([]);
  });
});

test("a migration that has begun without a check keeps its position when it is checked", async () => {
  const { db, json, deploy } = await existing(range(1500).map((id) => ({ id })));
  const onProgress = () => {
    throw new Error("stopped");
  };
  await expect(deploy({ migrations: [migration], onProgress })).rejects.toThrow("stopped");
  const opened = await deploy({ migrations: [migration], build: false });
  await expect(opened.build({ onProgress })).rejects.toThrow("stopped");
  const migrations = [{ id: "1", version: 1, state: "building" }];
  await db.put("c#definition", JSON.stringify({ ...(await json("c#definition")), migrations }));
  const position = await db.get("c#build#1");
  expect(position).toBeDefined();
  await deploy({ migrations: [migration], build: false });
  expect(await db.get("c#build#1")).toBe(position);
});

describe("while a migration changes a unique index", () => {
  const trim = allow("trim", (user) => ({ ...user, mail: user.mail.trim() }));
  const start = async () => {
    const records = ["a", " b", " c"].map((mail, id) => ({ id, mail }));
    const store = await existing(records, { fields: ["mail"], unique: true });
    return { ...store, users: await store.deploy({ migrations: [trim], build: false }) };
  };

  test("get finds records by their migrated values", async () => {
    const { db, older, users } = await start();
    const find = async (from: typeof users, mails: string[]) =>
      (await Promise.all(mails.map((mail) => from.by.index.get(mail)))).map((user) => user?.id);
    const [mails, ids] = [
      ["a", " b", "b", "x"],
      [0, undefined, 1, undefined],
    ];
    expect(await db.transaction((tx) => find(users.in(tx), mails), { readOnly: true })).toEqual(
      ids,
    );
    expect(await find(users, mails)).toEqual(ids);
    await older.put({ id: 2, mail: " d" });
    expect(await find(users, ["c", "d"])).toEqual([undefined, 2]);
    await expect(users.by.index.list({ prefix: ["a"] })).rejects.toMatchObject(NOT_READY);
  });

  test("get fails instead of reporting a missing value if the dry run's keys were deleted", async () => {
    const { db, users } = await start();
    await db.deleteRange({ prefix: "c#build##" });
    expect(await users.by.index.get("a")).toMatchObject({ id: 0 });
    await expect(users.by.index.get("b")).rejects.toMatchObject(NOT_READY);
  });
});

describe("before a new default is stored", () => {
  const Account = z.object({ id: z.number(), plan: z.string().default("free") });
  const ArkAccount = type({ id: "number", plan: "string = 'free'" });
  const start = async (schema: unknown, index: object = { fields: ["plan"] }) => {
    const { db, deploy } = await existing([{ id: 1 }, { id: 2, plan: "pro" }], index);
    const accounts = await deploy({ schema, build: false });
    return (query: object) =>
      db.transaction((tx) => accounts.in(tx).by.index.count(query), { readOnly: true });
  };

  test.each([
    ["zod", Account],
    ["zod with a refinement", Account.refine(() => true)],
    ["Valibot", v.object({ id: v.number(), plan: v.exactOptional(v.string(), "free") })],
    ["ArkType", ArkAccount],
  ])("a read-only transaction waits for it (%s)", async (_, schema) => {
    const count = await start(schema);
    for (const query of [{ prefix: ["free"] }, { prefix: ["pro"] }, { lte: "free" }])
      expect(await count(query)).toBe(1);
    expect(await count({})).toBe(2);
  });

  test("an index of several fields moves the record from its missing value", async () => {
    const index = { fields: ["id", "plan"], includeMissing: true, ignoreCase: true };
    const count = await start(Account, index);
    expect(await count({ prefix: [1, null] })).toBe(0);
    expect(await count({ prefix: [1, "FREE"] })).toBe(1);
  });

  const promote = (account: object) => ({ ...account, plan: "pro" });
  test.each([
    ["is transformed by zod", Account.transform(promote)],
    ["is overwritten by zod", Account.overwrite(promote as never)],
    ["is transformed by ArkType", ArkAccount.pipe(promote)],
  ])("a query finds the stored value if the default %s", async (_, schema) => {
    expect(await (await start(schema))({ prefix: ["pro"] })).toBe(2);
  });

  test("the first query stores it in all records, whatever its range", async () => {
    const { deploy, older } = await existing(
      range(1500).map((id) => ({ id })),
      { fields: ["plan"] },
    );
    const { by } = await deploy({ schema: Account, build: false });
    expect(await by.index.count({ prefix: ["pro"] })).toBe(0);
    expect(await older.get(1499)).toEqual({ id: 1499, plan: "free" });
    expect(await by.index.count({ prefix: ["free"] })).toBe(1500);
  });
});

test.each([
  ["keptRole", z.enum(["user"]).catch("user"), "owner"],
  [
    "keptTags",
    z.array(z.string()).transform((tags) => tags.filter((tag) => tag !== "b")),
    ["a", "b"],
  ],
])("an update that returns its argument warns once if it keeps %s", async (name, field, value) => {
  const { deploy, older } = await existing([{ id: 1, [name]: value }]);
  const staff = await deploy({ schema: z.object({ id: z.number(), [name]: field }) });
  await staff.update(1, () => undefined);
  expect(warnings()).toEqual([]);
  await staff.update(1, same);
  await staff.update(1, same);
  expect(await older.get(1)).toEqual({ id: 1, [name]: value });
  expect(warnings()).toEqual([
    expect.stringMatching(new RegExp(`^${name}.*put\\(\\).*patch\\(\\)`)),
  ]);
});
