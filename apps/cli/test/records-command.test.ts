/** `titan records`, apart from the forms of files that it imports. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Bitcask } from "@titan/bitcask";
import { openShared } from "@titan/bitcask/shared";
import { type Database, openCollection } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

const OPTIONS = {
  key: "id",
  indexes: { email: { fields: ["email"], unique: true }, place: { fields: ["zip", "age"] } },
} as const;
const ADA = { id: 1, email: "ada@example.com", zip: "10115", age: 36 };
const BOB = { id: 2, email: "bob@example.com", zip: "10115", age: 9 };
const CAT = { id: 3, email: "cat@example.com", zip: "01234" };
const lines = (...records: object[]) => records.map((one) => `${JSON.stringify(one)}\n`).join("");

function scratch(): string {
  const directory = mkdtempSync(join(tmpdir(), "titan-records-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

async function seed(db: Database) {
  const users = await openCollection(db, "users", OPTIONS);
  await users.putMany([ADA, BOB, CAT]);
  return users;
}

async function onCluster() {
  const client = testClient();
  const users = await seed(client.other);
  const run = (line: string, stdin = "") =>
    titan(["records", ...line.split(" ").filter(Boolean)], { client, stdin });
  return { client, users, run };
}

test.each([
  ["get users 1", lines(ADA)],
  ["get users 1 --json", lines({ found: true, record: ADA })],
  ["get users --by email bob@example.com", lines(BOB)],
  ["get users --by place 10115", lines(BOB, ADA)],
  ["list users", lines(ADA, BOB, CAT)],
  ["list users --gt 1 --reverse --limit 1", lines(CAT)],
  ["list users --by place 10115 --gte 10", lines(ADA)],
  ["list users --by place 01234 null", lines(CAT)],
  ["list users --by email --starts-with c", lines(CAT)],
  ["count users", "3\n"],
  ["count users --by place 10115 --json", lines({ collection: "users", count: 2 })],
  ["export users --by place", lines(CAT, BOB, ADA)],
  ["export users --no-snapshot --lt 2", lines(ADA)],
])("records %s prints its answer, and writes nothing", async (line, expected) => {
  const { client, run } = await onCluster();
  const before = await client.stored();
  expect(await run(line)).toMatchObject({ code: 0, stdout: expected });
  expect(await client.stored()).toEqual(before);
});

test.each([
  ["get user 1", 3, "Collection 'user' not found"],
  ["get users 9", 3, "There is no record 9 of 'users'"],
  ["get users --by email eve@example.com", 3, "No record"],
  ["patch users 9 {}", 3, "nothing was changed"],
  ["delete users 9", 3, "nothing was deleted"],
  ["get users", 2, "records get takes <name> <key>"],
  ["get users 1 2", 2, "--by"],
  ["get users --by name Ada", 2, "it has email, place"],
  ["list users --lt 2027-01-31", 2, "holds numbers"],
  ["delete users 1 --by email", 2, "does not take --by"],
  ["show us#ers", 2, "a collection's name"],
  ["put users {id:4}", 2, "expected a JSON object"],
  ['put users [{"id":4}]', 2, "use import"],
  ['put users {"name":"Eve"}', 2, 'the primary key "id"'],
  ['put users {"id":9007199254740993}', 2, "would be rounded"],
  ['put users {"id":4,"email":["a"]}', 2, 'index "email"'],
  ['put users {"id":4,"email":"ada@example.com"}', 1, "is a duplicate"],
  ['put users {"id":1} --if-absent', 6, "exists"],
  ['patch users 1 {"id":5}', 2, "cannot change the primary key"],
  ['patch users 1 {"address.city":"Rome"}', 2, "top-level"],
  ["get users 1 --key-file key", 2, "--store"],
])("records %s exits with %i, and changes nothing", async (line, code, message) => {
  const { client, run } = await onCluster();
  const before = await client.stored();
  expect(await run(line)).toMatchObject({ code, stderr: expect.stringContaining(message) });
  expect(await client.stored()).toEqual(before);
});

test("it lists the collections, and shows a definition", async () => {
  const { client, run } = await onCluster();
  await openCollection(client.other, "{shop}orders", { key: "id" });
  await openQueue(client.other, "mails");
  await client.seed("config#definition", "{}");
  expect((await run("")).stdout).toBe("users\n{shop}orders\n");
  expect((await run("collections {shop} --json")).stdout).toBe(
    lines({ collection: "{shop}orders" }),
  );
  expect((await run("show users")).stdout).toBe(
    "Collection   users\nPrimary key  id\n\n" +
      "INDEX  FIELDS    STATE  OPTIONS\nemail  email     ready  unique\nplace  zip, age  ready  includeMissing\n",
  );
});

test("writes say that there is no schema, and keep the indexes right", async () => {
  const { users, run } = await onCluster();
  const warned = { code: 0, stderr: expect.stringContaining("without the check of a schema") };
  expect(await run("put users -", '\ufeff{"id":4,"email":"eve@example.com"}')).toMatchObject(
    warned,
  );
  expect(
    await run('patch users 1 {"email":"ada@example.org"} --remove age --remove zip'),
  ).toMatchObject(warned);
  expect((await run("delete users 2")).code).toBe(0);
  expect((await run("delete users 2 --ignore-missing")).code).toBe(0);
  expect(await users.by.email.get("ada@example.org")).toEqual({ id: 1, email: "ada@example.org" });
  expect(await users.verify()).toMatchObject({ records: 3, problemCount: 0 });
});

test("a migration that refuses older versions leaves the records readable, but refuses writes", async () => {
  const { client, run } = await onCluster();
  const migrations = [
    { name: "cents", up: (user: object) => user, olderVersions: "refuse" },
  ] as const;
  await openCollection(client.other, "users", { ...OPTIONS, migrations });
  expect((await run("export users")).stdout).toBe(lines(ADA, BOB, CAT));
  for (const line of ['put users {"id":4}', "patch users 1 {}", "delete users 1", "import users"]) {
    expect(await run(line, lines(ADA))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('migration "cents"'),
    });
  }
});

test("verify reports what a raw write has damaged, and rebuild repairs it", async () => {
  const { client, run } = await onCluster();
  await titan(["delete", "users#r#n:a1", "--bypass-collections"], { client });
  expect(await run("verify users")).toMatchObject({
    code: 7,
    stdout: expect.stringContaining("stale-entry"),
  });
  expect(JSON.parse((await run("rebuild users --json")).stdout)).toMatchObject({ repaired: 2 });
  expect((await run("verify users")).code).toBe(0);
  expect(await client.other.has("users#unverified")).toBe(false);
});

test("an export to a file imports into another collection", async () => {
  const { client, run } = await onCluster();
  const copy = await openCollection(client.other, "copy", OPTIONS);
  const file = join(scratch(), "users.ndjson");
  expect((await titan(["records", "export", "users", "-o", file], { client })).stdout).toContain(
    "Exported 3 records",
  );
  expect((await titan(["records", "import", "copy", file], { client })).stdout).toContain(
    "Imported 3 records",
  );
  expect(lines(...(await copy.list()).items)).toBe(readFileSync(file, "utf8"));
  expect((await run("export users -o users.csv")).code).toBe(2);
});

test.each([
  [{ id: 0, email: "last@example.com" }, undefined],
  [{ id: 1100 }, "is not unique"],
  [{ id: 0, email: "1100@example.com" }, "record 1100 already has"],
  [{ id: 0, email: BOB.email }, "record 2 already has"],
  [{ id: 0, email: {} }, 'index "email"'],
])("a file that ends with %j is checked whole, also by a dry run", async (last, refusal) => {
  const { client, users } = await onCluster();
  const many = Array.from({ length: 600 }, (_, at) => ({
    id: 1000 + at,
    email: `${1000 + at}@example.com`,
  }));
  // Record 1 gives up its address before another takes it.
  const file = join(scratch(), "users.ndjson");
  writeFileSync(file, lines({ id: 1 }, ...many, { id: 4, email: ADA.email }, last));
  const words = ["records", "import", "users", file, "--replace"];
  for (const flags of [["--dry-run"], []]) {
    expect(await users.count()).toBe(3);
    const { code, stderr } = await titan([...words, ...flags], { client });
    expect(code, stderr).toBe(refusal ? 2 : 0);
    if (refusal) expect(stderr).toMatch(new RegExp(`line 603: .*${refusal}`));
  }
  expect(await users.count()).toBe(refusal ? 3 : 605);
});

test("an import from a pipe that fails says how far it came", async () => {
  const { run } = await onCluster();
  const many = Array.from({ length: 600 }, (_, at) => ({ id: 1000 + at }));
  const { code, stderr } = await run(
    "import users --json",
    lines(...many, { id: 0, email: BOB.email }),
  );
  expect([code, JSON.parse(stderr).error]).toMatchObject([
    1,
    { code: "COLLECTION_DUPLICATE", soFar: { applied: 500, unknown: 0, wholeUpToLine: 500 } },
  ]);
});

describe("with --store", () => {
  const run = (store: string, line: string, env = {}) =>
    titan(["records", ...line.split(" "), "--store", store], { env });

  test("it reads beside a process that holds the store, and writes only once that has closed it", async () => {
    const store = scratch();
    const db = await Bitcask.open(store);
    await seed(db);
    expect((await run(store, "collections")).stdout).toBe("users\n");
    expect((await run(store, "export users --by place")).stdout).toBe(lines(CAT, BOB, ADA));
    expect((await run(store, "verify users")).code).toBe(0);
    expect(await run(store, "delete users 1")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("openShared"),
    });
    await db.close();
    expect((await run(store, "delete users 1")).code).toBe(0);
    expect((await run(store, "count users")).stdout).toBe("2\n");
  });

  test("it writes beside a process that shares the store, whatever its options", async () => {
    const store = scratch();
    await using db = await openShared(store, { maxValueBytes: 10_000 });
    const users = await seed(db);
    expect((await run(store, 'patch users 1 {"email":"ada@example.org"}')).code).toBe(0);
    expect(await users.by.email.get("ada@example.org")).toMatchObject({ id: 1 });
    expect((await run(store, "count users --by email ada@example.org")).stdout).toBe("1\n");
  });

  test("a failure to close the store is reported, but never in place of the command's error", async () => {
    const store = scratch();
    const db = await openShared(store);
    await seed(db);
    await db.close();
    const prototype = Object.getPrototypeOf(db) as typeof db;
    const spy = vi.spyOn(prototype, "close");
    onTestFinished(() => spy.mockRestore());
    const failure = async (line: string) => {
      // Only the first call fails, so this one reaches the real method.
      spy.mockImplementationOnce(async function (this: typeof db) {
        await this.close();
        throw new Error("the disk is gone");
      });
      const { code, stderr } = await run(store, `${line} --json`);
      return [code, JSON.parse(stderr).error];
    };
    expect(await failure(`put users {"id":4,"email":"${ADA.email}"}`)).toMatchObject([
      1,
      { code: "COLLECTION_DUPLICATE" },
    ]);
    expect(await failure("delete users 1")).toMatchObject([
      1,
      { message: expect.stringContaining("the disk is gone") },
    ]);
  });

  test("an encrypted store needs its key", async () => {
    const store = scratch();
    const key = Buffer.alloc(32, 7);
    const db = await Bitcask.open(store, { encryption: { keyId: 1, key: () => key } });
    await seed(db);
    await db.close();
    expect(await run(store, "count users")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("--key-file"),
    });
    expect((await run(store, "delete users 1", { BITCASK_KEYS: key.toString("hex") })).code).toBe(
      0,
    );
  });

  test.each(["count users", "delete users 1"])("%s creates no store", async (line) => {
    const directory = scratch();
    for (const store of [directory, join(directory, "typo")])
      expect(await run(store, line)).toMatchObject({
        code: 2,
        stderr: expect.stringContaining("there is no store"),
      });
  });
});

test.each([
  ['put users {"id":4,"email":"dan@example.com"}', ""],
  ['patch users 1 {"email":"ada@example.org"}', ""],
  ["import users", lines(ADA)],
])("records %s needs --normalized if a schema converts a unique value", async (line, stdin) => {
  const { client, run } = await onCluster();
  const definition = JSON.parse(String(await client.storedValue("users#definition")));
  const indexes = definition.indexes.map((index: object) => ({ ...index, derived: true }));
  await client.seed("users#definition", JSON.stringify({ ...definition, indexes }));
  const before = await client.stored();
  const { code, stderr } = await run(line, stdin);
  expect([code, stderr]).toEqual([2, expect.stringContaining("--normalized")]);
  expect(await client.stored()).toEqual(before);
  expect((await run(`${line} --normalized`, stdin)).code).toBe(0);
});
