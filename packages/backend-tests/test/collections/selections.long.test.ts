/** Selections at the limits: narrow permissions, rate quotas, and a million records. */
import { monitorEventLoopDelay } from "node:perf_hooks";
import { Bitcask } from "@titan/bitcask";
import { type Interceptor, TitanClient } from "@titan/client";
import { allOf, anyOf, live, openCollection, unchecked } from "@titan/collections";
import { TestCluster } from "@titan/node/testing";
import { expect, onTestFinished, test } from "vitest";
import type { Db } from "../backends.js";
import { collect } from "../random-calls.js";

type Post = { id: number; author: number; words: string[] };

const timeoutMs = 120_000;
const DENIED = { code: "CLIENT_PERMISSION_DENIED" };
const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
const idsOf = ({ items }: { items: Post[] }): number[] => items.map(({ id }) => id);

function openPosts(db: Db) {
  const indexes = { author: { fields: ["author"] }, word: { fields: ["words[]"] } } as const;
  return openCollection(db, "posts", { schema: unchecked<Post>(), key: "id", indexes });
}

async function startNode(options: object = {}) {
  const cluster = await TestCluster.start({ nodes: 1, waitTimeoutMs: timeoutMs, ...options });
  onTestFinished(() => cluster.shutdown());
  return (more: object = {}) => {
    const client = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs, ...more });
    onTestFinished(() => client.close());
    return client;
  };
}

test("a user may merge, skip and count only the ranges that are granted", async () => {
  const connect = await startNode();
  const admin = connect();
  await (await openPosts(admin as Db)).putMany(
    range(9).map((id) => ({ id, author: id % 3, words: ["w"] })),
  );
  const [entry] = await collect(admin.keys({ prefix: "posts#i#author." }));
  const index = entry!.slice(0, entry!.indexOf("#n:"));
  const prefixes = [
    "posts#definition",
    "posts#unverified",
    "posts#r",
    `${index}#n:a0`,
    `${index}#n:a1`,
    `${index}#n:a5`,
  ];
  await admin.access.grantRole(
    "two",
    prefixes.map((prefix) => ({ permission: "read", prefix })),
  );
  await admin.access.createUser("reader", { roles: ["two"] });
  const { token } = await admin.access.createToken("reader");
  await admin.access.createUser("operator", { roles: ["admin"] });
  await admin.access.setMode("on", {
    adminToken: (await admin.access.createToken("operator")).token,
  });

  const db = connect({ token });
  const posts = await openPosts(db as Db);
  const granted = { prefix: [anyOf([0, 1])] } as const;
  const wider = { prefix: [anyOf([0, 2])] } as const;
  // An empty result is checked for a wrong type, which must not need further permissions.
  for (const query of [
    { prefix: [5] },
    { prefix: [anyOf([5])] },
    { prefix: [0], offset: 9 },
  ] as const) {
    // A collection remembers the types that it has seen, so each call gets a new one.
    const open = () => openPosts(db as Db);
    expect((await (await open()).by.author.list(query)).items).toEqual([]);
    for (const readOnly of [true, false]) {
      const fresh = await open();
      const page = await db.transaction((tx) => fresh.in(tx).by.author.list(query), { readOnly });
      expect(page.items).toEqual([]);
    }
  }
  // The denial of a query's own range fails its transaction, even if the callback catches it.
  await expect(
    db.transaction((tx) =>
      posts
        .in(tx)
        .by.author.list({ prefix: [2] })
        .catch(() => undefined),
    ),
  ).rejects.toMatchObject(DENIED);
  expect(idsOf(await posts.by.author.list({ ...granted, offset: 1 }))).toEqual([1, 3, 4, 6, 7]);
  expect(await posts.by.author.count(granted)).toBe(6);
  expect(
    await db.transaction((tx) => posts.in(tx).by.author.count(granted), { readOnly: true }),
  ).toBe(6);
  await expect(posts.by.author.list(wider)).rejects.toMatchObject(DENIED);
  await expect(posts.by.author.count(wider)).rejects.toMatchObject(DENIED);
  await expect(posts.by.author.list({ offset: 100 })).rejects.toMatchObject(DENIED);
  await expect(posts.by.word.count({ prefix: [allOf(["w", "x"])] })).rejects.toMatchObject(DENIED);
  // A live query needs the whole collection for its watch. Its first value may come before that fails.
  const view = live(db, (tx) => posts.in(tx).by.author.count(granted));
  await expect(view.next().then(() => view.next())).rejects.toMatchObject(DENIED);
});

test("a selection of many ranges uses up a rate quota like several calls", async () => {
  const connect = await startNode();
  const db = connect();
  const posts = await openPosts(db as Db);
  await posts.putMany(range(10).map((id) => ({ id, author: id, words: [] })));
  const count = () => posts.by.author.count({ prefix: [anyOf(range(300))] });
  await count();
  await db.quotas.set("default", { maxRate: 4 });
  const impatient = connect({ retry: { maxAttempts: 1 } });
  // Two plain calls in each interval would stay within the quota.
  const refusal = () => count().then(() => impatient.get("key").catch((error: unknown) => error));
  await expect
    .poll(refusal, { interval: 1500, timeout: timeoutMs })
    .toMatchObject({ reason: "RATE_LIMITED" });
});

test("a node serves the selection of a snapshot in one call", async () => {
  const methods: string[] = [];
  const note: Interceptor = ({ method }, next) => {
    methods.push(method);
    return next();
  };
  const db = (await startNode())({ interceptors: [note] });
  const posts = await openPosts(db as Db);
  await posts.putMany(range(10).map((id) => ({ id, author: id, words: [] })));
  const query = { prefix: [anyOf(range(100))], offset: 8 } as const;
  const read = () => db.transaction((tx) => posts.in(tx).by.author.list(query), { readOnly: true });
  expect(idsOf(await read())).toEqual([8, 9]);
  expect(methods.filter((method) => method === "scanSnapshot").length).toBeLessThan(5);
});

test("1,000 ranges of a million records are merged, skipped and counted while other work runs", {
  timeout: 900_000,
}, async () => {
  const size = 1_000_000;
  await using db = await Bitcask.open(":memory:", { values: "string" });
  const indexes = { word: { fields: ["words[]"] } } as const;
  const posts = await openCollection(db, "posts", {
    schema: unchecked<Omit<Post, "author">>(),
    key: "id",
    indexes,
  });
  const wordOf = (id: number): string => `w${(id * 7) % 1000}`;
  await posts.putMany(
    range(size)
      .values()
      .map((id) => ({ id, words: [wordOf(id)] })),
    { timeoutMs },
  );
  const query = { prefix: [anyOf(range(1000).map(wordOf))], timeoutMs } as const;
  const turns = monitorEventLoopDelay({ resolution: 1 });
  turns.enable();
  expect(await posts.by.word.count(query)).toBe(size);
  turns.disable();
  expect(turns.count).toBeGreaterThan(10);
  const newest = await posts.by.word.list({ ...query, reverse: true, limit: 3 });
  expect(newest.items.map(({ id }) => size - id)).toEqual([1, 2, 3]);
  expect(await collect(posts.by.word.keys({ ...query, offset: 900_000, limit: 2 }))).toEqual([
    900_000, 900_001,
  ]);
  expect(await collect(posts.keys({ offset: size - 1 }))).toEqual([size - 1]);
});
