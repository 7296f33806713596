/** Queries that take one call give what those in a transaction give. */
import { TitanClient } from "@titan/client";
import { createTestServer } from "@titan/client/testing";
import { openCollection, unchecked } from "@titan/collections";
import { TestCluster } from "@titan/node/testing";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { BACKENDS, type Db } from "../backends.js";

type Item = { id: number; code: string; group: number; tags: string[]; text?: string };

const indexes = {
  code: { fields: ["code"], unique: true },
  group: { fields: ["group"] },
  tag: { fields: ["tags[]"] },
} as const;
const open = (db: Db, name: string) =>
  openCollection(db, name, { schema: unchecked<Item>(), key: "id", indexes });
const items = (length: number, text = ""): Item[] =>
  Array.from({ length }, (_, id) => {
    return { id, code: `é${id}`, group: id % 3, tags: [`a${id % 4}`, `b${id % 5}`], text };
  });

async function all<T>(found: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of found) list.push(item);
  return list;
}

/** Counts the transactions of all stores of this class. */
function spyOnTransactions(db: Db) {
  let owner: object = db;
  while (!Object.hasOwn(owner, "transaction")) owner = Object.getPrototypeOf(owner);
  const spy = vi.spyOn(owner as Db, "transaction");
  onTestFinished(() => spy.mockRestore());
  return spy;
}

describe.each(Object.entries(BACKENDS))("on the %s", (_, start) => {
  let db: Db;
  beforeAll(async () => {
    const backend = await start();
    db = backend.view("string");
    return backend.close;
  });

  test.each(["plain", "{shop}tagged"])("the queries of %s need no transaction", async (name) => {
    const things = await open(db, name);
    await things.putMany(items(30));
    const queries = async (from: Pick<typeof things, "by" | "list" | "iterate">) => {
      const first = await from.by.group.list({ prefix: [1], reverse: true, limit: 5 });
      const { cursor } = first;
      return [
        first,
        await from.by.group.list({ prefix: [1], reverse: true, limit: 5, cursor }),
        await from.list({ gt: 3, limit: 4, cursor: (await from.list({ gt: 3, limit: 2 })).cursor }),
        await from.by.code.list({ startsWith: "é1" }),
        await all(from.by.tag.iterate()),
        await all(from.iterate({ reverse: true, limit: 7 })),
        [await from.by.code.get("é7"), await from.by.code.get("é")],
      ];
    };
    const expected = await db.transaction((tx) => queries(things.in(tx)), { readOnly: true });
    const transactions = spyOnTransactions(db);
    expect(await queries(things)).toEqual(expected);
    expect(transactions).not.toHaveBeenCalled();
  });

  test("iterate and list return all records when large values truncate a response", async () => {
    const files = await open(db, "files");
    const stored = items(12, "x".repeat(100_000));
    await files.putMany(stored);
    const transactions = spyOnTransactions(db);
    expect(await all(files.iterate())).toEqual(stored);
    expect(await all(files.by.tag.iterate())).toHaveLength(12);
    expect(transactions).not.toHaveBeenCalled();
    expect(await files.list()).toEqual({ items: stored, cursor: undefined });
  });

  test("a query notices that its index was dropped or built again", async () => {
    const [reader, writer] = [await open(db, "changed"), await open(db, "changed")];
    await reader.putMany(items(3));
    await writer.dropIndex("code");
    await writer.build();
    expect(await reader.by.code.get("é1")).toMatchObject({ id: 1 });
    await writer.dropIndex("code");
    await expect(reader.by.code.list()).rejects.toMatchObject({
      code: "COLLECTION_INDEX_NOT_READY",
    });
  });

  test("a query accepts the same options and throws the same errors as a transaction", async () => {
    const things = await open(db, "options");
    await things.putMany(items(1));
    const { code } = things.by;
    const failure = (end: string) => ({ code: expect.stringMatching(`_${end}$`) });
    const signal = AbortSignal.abort();
    await expect(code.get("é0", { signal })).rejects.toMatchObject(failure("ABORTED"));
    await expect(code.list({ timeoutMs: 0 })).rejects.toThrow(RangeError);
    await expect(db.transaction(() => code.list())).rejects.toThrow("cannot be nested");
    const inner = await db.transaction(() => code.get("é0", { independent: true }));
    expect(inner).toMatchObject({ id: 0 });
    await db.view({ values: "bytes" }).put("options#r#n:a0", Uint8Array.of(0xff));
    await expect(code.get("é0")).rejects.toMatchObject(failure("DECODE_FAILED"));
  });

  test("queries go through the transaction method of a Proxy that wraps the store", async () => {
    let count = 0;
    const wrap = (store: Db): Db =>
      new Proxy(store, {
        get(target, name) {
          if (name === "view") return (options: never) => wrap(target.view<unknown>(options));
          if (name === "transaction") count += 1;
          const member = Reflect.get(target, name);
          return typeof member === "function" ? member.bind(target) : member;
        },
      });
    const things = await open(wrap(db), "wrapped");
    count = 0;
    expect(await things.by.code.get("é0")).toBeUndefined();
    expect(count).toBe(1);
  });
});

test("after RESPONSE_TOO_LARGE, a client reads in a transaction", async () => {
  const server = createTestServer();
  onTestFinished(() => server.close());
  const things = await open(server.client() as Db, "things");
  await things.putMany(items(2));
  server.failNext({ method: "getMany", reason: "RESPONSE_TOO_LARGE" });
  expect((await things.by.group.list()).items).toHaveLength(2);
  server.failNext({ method: "getMany", reason: "CORRUPT", times: Number.POSITIVE_INFINITY });
  await expect(things.list()).rejects.toMatchObject({ code: "CLIENT_DATA_LOSS" });
});

test("a query falls back to a transaction under a small message limit or narrow permissions", async () => {
  const cluster = await TestCluster.start({ nodes: 1, waitTimeoutMs: 120_000 });
  onTestFinished(() => cluster.shutdown());
  const connect = (more: object) => {
    const client = new TitanClient({
      endpoints: [cluster.endpoint("n1")],
      timeoutMs: 120_000,
      ...more,
    });
    onTestFinished(() => client.close());
    return client;
  };
  const admin = connect({});
  await (await open(admin as Db, "things")).putMany(items(30, "x".repeat(10_000)));
  const small = await open(connect({ maxMessageBytes: 256 * 1024 }) as Db, "things");
  expect((await small.list()).items).toHaveLength(30);

  const prefixes = ["things#definition", "things#i", "things#r#n:a1"];
  await admin.access.grantRole(
    "one",
    prefixes.map((prefix) => ({ permission: "read", prefix })),
  );
  await admin.access.createUser("reader", { roles: ["one"] });
  const { token } = await admin.access.createToken("reader");
  await admin.access.createUser("operator", { roles: ["admin"] });
  const { token: adminToken } = await admin.access.createToken("operator");
  await admin.access.setMode("on", { adminToken });
  const { code } = (await open(connect({ token }) as Db, "things")).by;
  expect(await code.get("é1")).toMatchObject({ id: 1 });
  await expect(code.get("é2")).rejects.toMatchObject({ code: "CLIENT_PERMISSION_DENIED" });
});
