/** Collections whose names begin with a hash tag. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { TitanClient } from "@titan/client";
import { openCollection } from "@titan/collections";
import { TestCluster } from "@titan/node/testing";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { BACKENDS } from "../backends.js";

const ROOT = join(import.meta.dirname, "../../../..");
const OPTIONS = {
  key: "id",
  indexes: { email: { fields: ["email"], unique: true }, age: { fields: ["age"] } },
} as const;

/** Their values have braces, which must not count as tags. */
const usersOf = (length: number) =>
  Array.from({ length }, (_, id) => ({ id: `{${id}}`, email: `{${id}}@x`, age: id }));

async function start(backend: string) {
  const { view, close } = await BACKENDS[backend]!();
  onTestFinished(async () => void (await close()));
  return view("string");
}

test.each(["{}a", "{a}", "a{b}", "{a}{b}c", "{a#}b", "{a b}c", "{a", `{${"a".repeat(129)}}b`])(
  "the invalid collection name %s is refused",
  async (name) => {
    await expect(openCollection(await start("store"), name, OPTIONS)).rejects.toThrow("{shop}");
  },
);

test.each(Object.keys(BACKENDS))(
  "a collection can be copied to a name with a hash tag, on the %s",
  async (backend) => {
    const db = await start(backend);
    const from = await openCollection(db, "users", OPTIONS);
    await from.putMany(usersOf(12));
    const to = await openCollection(db, "{shop}users", OPTIONS);
    let cursor: string | undefined;
    do {
      const page = await from.list({ cursor, limit: 5 });
      await to.putMany(page.items);
      cursor = page.cursor;
    } while (cursor !== undefined);
    await db.deleteRange({ prefix: "users#" });

    expect((await to.by.age.list()).items).toEqual(usersOf(12));
    expect(await to.by.email.get("{3}@x")).toMatchObject({ age: 3 });
    expect(await to.verify()).toMatchObject({ records: 12, entries: 24, problems: [] });
    expect(await (await openCollection(db, "{other}users", OPTIONS)).count()).toBe(0);
  },
);

test("long reads and builds finish under fake timers", async () => {
  const db = await start("store");
  await (await openCollection(db, "{shop}users", { key: "id" })).putMany(usersOf(801));
  vi.useFakeTimers({ toFake: ["setTimeout", "setImmediate", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  expect(await (await openCollection(db, "{shop}users", OPTIONS)).count()).toBe(801);
});

describe("in a cluster", () => {
  async function startCluster(options: object) {
    const cluster = await TestCluster.start({ waitTimeoutMs: 120_000, ...options });
    onTestFinished(() => cluster.shutdown());
    const connect = (more: object = {}) => {
      const endpoints = [cluster.endpoint("n1")];
      const client = new TitanClient({ endpoints, timeoutMs: 120_000, ...more });
      onTestFinished(() => client.close());
      return client;
    };
    return { cluster, connect };
  }

  test("a collection with a hash tag needs only the shard of that tag", async () => {
    const { cluster, connect } = await startCluster({ nodes: 3, shards: 6, replicationFactor: 1 });
    await cluster.settled();
    const db = connect();
    // The first transaction and the first range deletion may raise the feature level.
    await (await openCollection(db, "{shop}users", OPTIONS)).dropIndex("age");
    const kept = ["n1", await cluster.leaderOf("{shop}")];
    const owners = await Promise.all([0, 1, 2, 3, 4, 5].map((shard) => cluster.leaderOf(shard)));
    await cluster.stop(owners.find((id) => !kept.includes(id))!);

    await (await openCollection(db, "{shop}users", { key: "id" })).putMany(usersOf(20));
    const users = await openCollection(db, "{shop}users", OPTIONS);
    await users.update("{1}", (old) => ({ ...old, email: "}{" }));
    await users.delete("{2}");
    expect(await users.by.email.get("}{")).toMatchObject({ age: 1 });
    expect(await db.transaction((tx) => users.in(tx).by.age.count({ gt: 0 }))).toBe(18);
    await users.dropIndex("age");
    expect(await users.rebuild()).toMatchObject({ records: 19, problems: [] });
  });

  test("a collection's hash tag selects its keys for grants, exports, imports and restores", async () => {
    const { cluster, connect } = await startCluster({ nodes: 1, shards: 2 });
    const cwd = mkdtempSync(join(tmpdir(), "titan-tags-"));
    onTestFinished(() => rmSync(cwd, { recursive: true }));
    const flags = ["--endpoint", cluster.endpoint("n1"), "--timeout", "2m"];
    const titan = async (words: string) => {
      const args = [join(ROOT, "apps/cli/bin/titan.js"), ...flags, ...words.split(" ")];
      return (await promisify(execFile)(process.execPath, args, { cwd })).stdout;
    };
    const db = connect();
    const users = await openCollection(db, "{shop}users", OPTIONS);
    await users.putMany(usersOf(5));
    expect(await titan("get {shop}users#definition")).toContain('"key":"id"');

    writeFileSync(join(cwd, "shop.ndjson"), await titan("export {shop}"));
    await titan("backup backup --prefix {shop}users#");
    for (const words of ["import shop.ndjson", "restore backup --prefix {shop}"]) {
      await db.deleteRange({ prefix: "{shop}users#" });
      await titan(words);
      expect((await users.by.age.list()).items, words).toEqual(usersOf(5));
    }

    await titan("role grant shop read,write --prefix {shop}users#");
    await titan("user create shop --role shop");
    await titan("token create shop --output shop.token");
    await titan("access enable");
    const limited = connect({ tokenFile: join(cwd, "shop.token") });
    const own = await openCollection(limited, "{shop}users", OPTIONS);
    await own.insert({ id: "new", email: "new@x", age: 9 });
    expect(await own.by.email.get("new@x")).toMatchObject({ age: 9 });
    expect((await own.by.age.list()).items).toHaveLength(6);
    await expect(openCollection(limited, "{shop}orders", OPTIONS)).rejects.toMatchObject({
      code: "CLIENT_PERMISSION_DENIED",
    });
  });
});
