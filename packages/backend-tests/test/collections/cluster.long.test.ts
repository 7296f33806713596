/** What `@titan/collections` does only on a cluster: keyspace checks, and moving there. */
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { TitanClient } from "@titan/client";
import { backup, restore } from "@titan/client/backup";
import { openCollection } from "@titan/collections";
import { TestCluster } from "@titan/node/testing";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import type * as AddressBook from "../../../../examples/address-book.js";

const ROOT = join(import.meta.dirname, "../../../..");
const unsupported = (text: string) => ({
  code: "COLLECTION_UNSUPPORTED",
  message: expect.stringContaining(text),
});
let endpoint: string;
let client: TitanClient;

beforeAll(async () => {
  const cluster = await TestCluster.start({ nodes: 1, waitTimeoutMs: 120_000 });
  endpoint = cluster.endpoint("n1");
  client = new TitanClient({ endpoints: [endpoint], timeoutMs: 120_000 });
  return () => client.close().then(() => cluster.shutdown());
});

test.each([["quorum", { quorum: {} }, "quorum keyspaces"]])(
  "a collection refuses to use a %s keyspace, and writes nothing to it",
  async (keyspace, options, text) => {
    await client.admin.createKeyspace(keyspace, options);
    const db = client.view({ keyspace });
    await expect(openCollection(db, "users", { key: "id" })).rejects.toMatchObject(
      unsupported(text),
    );
    expect((await db.keys().next()).done).toBe(true);
  },
);

test("reads within a transaction of another keyspace are refused", async () => {
  await client.admin.createKeyspace("tenant");
  const notes = await openCollection(client.view({ keyspace: "tenant" }), "notes", { key: "id" });
  const refusal = { code: "COLLECTION_DEFINITION_CHANGED" };
  await expect(client.transaction((tx) => notes.in(tx).get(1))).rejects.toMatchObject(refusal);
  await expect(client.transaction((tx) => notes.in(tx).list())).rejects.toMatchObject(refusal);
});

test("putMany splits records that exceed one transaction", async () => {
  const files = await openCollection(client, "files", { key: "id" });
  await files.putMany(Array.from({ length: 30 }, (_, id) => ({ id, text: "x".repeat(100_000) })));
  const indexes = { id: { fields: ["id"] } } as const;
  expect(await (await openCollection(client, "files", { key: "id", indexes })).by.id.count()).toBe(
    30,
  );
});

const BY_ROLE = { key: "id", indexes: { role: { fields: ["role"] } } } as const;
const INCONSISTENT = { code: "COLLECTION_INCONSISTENT" };

test("an import into a collection with data needs the bypass, and its record count is then checked", async () => {
  const titan = async (input: string, ...args: string[]) => {
    const program = [join(ROOT, "apps/cli/bin/titan.js"), "--endpoint", endpoint];
    const run = promisify(execFile)(process.execPath, [...program, "--timeout", "2m", ...args]);
    run.child.stdin?.end(input);
    return run;
  };
  const staff = await openCollection(client, "staff", BY_ROLE);
  await staff.put({ id: 1, role: "member" });
  const { stdout: dump } = await titan("", "export", "staff#");
  await staff.put({ id: 1, role: "admin" });
  await expect(titan(dump, "import")).rejects.toThrow('the collection "staff" already has data');
  const both = dump + dump.replaceAll("staff#", "guests#");
  const { stderr } = await titan(both, "import", "--bypass-collections");
  expect(stderr).toMatch(/call rebuild\(\) on "staff"$/m);
  await expect(staff.by.role.count()).rejects.toMatchObject(INCONSISTENT);
  await staff.rebuild();
  expect([await staff.by.role.count(), await client.has("staff#unverified")]).toEqual([1, false]);
});

test("a restore into a collection with data needs the bypass, and its record count is then checked", async () => {
  const scratch = mkdtempSync(join(tmpdir(), "titan-collection-restore-"));
  onTestFinished(() => rmSync(scratch, { recursive: true }));
  await client.admin.createKeyspace("restored");
  const db = client.view({ keyspace: "restored" });
  const staff = await openCollection(db, "staff", BY_ROLE);
  await staff.put({ id: 1, role: "member" });
  const [path, keyspaces] = [join(scratch, "backup"), ["restored"]];
  await backup(client, path, { keyspaces });
  const warnings = async (options: Parameters<typeof restore>[2]) => {
    const all: string[] = [];
    await restore(client, path, {
      keyspaces,
      ...options,
      onWarning: (text) => void all.push(text),
    });
    return all.filter((text) => text.includes("rebuild()"));
  };
  const warned = [expect.stringContaining('"staff" in keyspace "restored"')];
  expect(await warnings({ existing: "keep" })).toEqual([]);
  await staff.put({ id: 1, role: "admin" });
  expect(await warnings({ into: "copy" })).toEqual([]);
  const refusal = { code: "BACKUP_NOT_EMPTY", outcome: "not-applied" };
  for (const existing of ["keep", "replace"] as const) {
    for (const more of [{}, { dryRun: true }, { resume: true }]) {
      await expect(warnings({ existing, ...more })).rejects.toMatchObject(refusal);
    }
  }
  const bypassCollections = true;
  expect(await warnings({ existing: "keep", dryRun: true, bypassCollections })).toEqual(warned);
  expect(await db.has("staff#unverified")).toBe(false);
  await client.alter.keyspace("restored", { defaultTtlMs: 600_000 });
  expect(await warnings({ existing: "keep", bypassCollections })).toEqual(warned);
  expect(await db.getEntry("staff#unverified")).not.toHaveProperty("ttlMs");
  await client.alter.keyspace("restored", { defaultTtlMs: null });
  await expect(staff.by.role.count()).rejects.toMatchObject(INCONSISTENT);
  await staff.rebuild();
  expect(await staff.by.role.count()).toBe(1);
  await db.deleteRange({ prefix: "staff#r" });
  const records = { prefix: "staff#r", existing: "keep" } as const;
  await expect(warnings(records)).rejects.toMatchObject(refusal);
  expect(await warnings({ ...records, bypassCollections })).toEqual(warned);
  expect(await warnings({ existing: "replace", bypassCollections })).toEqual(warned);
  expect(await staff.verify()).toMatchObject({ records: 1, problems: [] });

  // Neither an emptied collection nor the remains of an interrupted restore need the bypass.
  await staff.clear();
  expect(await warnings({ existing: "keep" })).toEqual([]);
  await db.deleteRange({ prefix: "staff#r" });
  await expect(warnings({ existing: "keep" })).rejects.toMatchObject(refusal);
  expect(await warnings({ existing: "keep", resume: true })).toEqual([]);
  expect(await staff.verify()).toMatchObject({ records: 1, problems: [] });
});

test("the address book example moves to a cluster with an export, an import and a one-line change", async () => {
  const scratch = mkdtempSync(join(tmpdir(), "titan-address-book-"));
  onTestFinished(() => rmSync(scratch, { recursive: true }));
  const source = readFileSync(join(ROOT, "examples/address-book.ts"), "utf8");
  const load = (name: string, code: string) => {
    const folder = join(ROOT, "examples/.snippets/address-book");
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, name), code);
    return (import(join(folder, name)) as Promise<typeof AddressBook>).then((one) =>
      one.openAddressBook(),
    );
  };
  const run = (script: string, ...args: string[]) =>
    promisify(execFile)(process.execPath, [join(ROOT, script), ...args], { cwd: scratch });

  const before = await load(
    "before.ts",
    source.replace('"./address-book"', JSON.stringify(join(scratch, "address-book"))),
  );
  const ada = await before.add({ name: "Ada", email: "Ada@example.com", groups: ["{work}"] });
  await before.add({ name: "Grace", email: "grace@example.com", groups: ["{work}", "navy"] });
  const [members, newest] = [await before.members("{work}"), await before.newest(2)];
  await before.close();

  const dump = await run("packages/bitcask/bin/bitcask.js", "dump", "./address-book");
  writeFileSync(join(scratch, "book.ndjson"), dump.stdout);
  await run(
    "apps/cli/bin/titan.js",
    "--endpoint",
    endpoint,
    "--timeout",
    "2m",
    "import",
    "book.ndjson",
  );
  const line = /^ \* +(const open = .*)$/m.exec(source)![1]!;
  const connected = line.replace(
    "TitanClient()",
    `TitanClient({ endpoints: ["${endpoint}"], timeoutMs: 120_000 })`,
  );
  const after = await load("after.ts", source.replace(/^const open = .*$/m, connected));
  onTestFinished(() => after.close());

  expect(members.items.map(({ name }) => name)).toEqual(["Ada", "Grace"]);
  expect([await after.members("{work}"), await after.newest(2)]).toEqual([members, newest]);
  expect(await after.find("ada@example.com")).toEqual(ada);
  await expect(after.add({ name: "A", email: "ADA@example.com" })).rejects.toMatchObject({
    index: "email",
  });
  expect(await after.verify()).toMatchObject({ records: 2, problems: [] });
});
