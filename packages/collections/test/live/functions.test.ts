import { AsyncLocalStorage } from "node:async_hooks";
import { Bitcask } from "@titan/bitcask";
import { FOLLOW, type Following, type LiveGuard } from "@titan/kv-common";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import {
  allOf,
  anyOf,
  type LiveValues,
  live,
  openCollection,
  type Reader,
} from "../../src/index.js";
import { isPending, openObserved, openOrders } from "./fixtures.js";
import { turns } from "./observed-store.js";

/** Reads a view in the background. */
function follow<V>(view: LiveValues<V>): V[] {
  const values: V[] = [];
  const reading = (async () => {
    for await (const value of view) values.push(value);
  })();
  onTestFinished(() =>
    view
      .return()
      .then(() => reading)
      .then(() => undefined),
  );
  return values;
}

test("only a write of what a function has read runs it again", async () => {
  const { db } = await openObserved();
  const orders = await openOrders(db);
  await orders.putMany([1, 3, 5, 7, 9].map((id) => ({ id, customer: id < 4 ? "ada" : "bob" })));
  let runs = 0;
  const values = follow(
    live(db, async (tx) => {
      runs += 1;
      const page = await orders
        .in(tx)
        .by.customer.list({ prefix: [anyOf(["ada", "bob"])], limit: 2 });
      return [...page.items.map(({ id }) => id), (await orders.in(tx).get(100))?.total];
    }),
  );
  await turns(50);
  const before = runs;
  await orders.put({ id: 2, customer: "eve" });
  await orders.put({ id: 4, customer: "bob" });
  await orders.patch(5, { total: 1 });
  await orders.delete(9);
  await turns(50);
  expect(runs).toBe(before);
  await orders.put({ id: 2, customer: "bob" });
  await turns(50);
  await orders.put({ id: 100, customer: "eve", total: 8 });
  await turns(50);
  expect(values).toEqual([
    [1, 3, undefined],
    [1, 2, undefined],
    [1, 2, 8],
  ]);
});

test("an equal value is dropped, even if its reader has changed the one before", async () => {
  const { db } = await openObserved();
  const orders = await openOrders(db);
  await orders.put({ id: 1, customer: "ada" });
  await using view = live(db, async (tx) => {
    const customer = (await orders.in(tx).get(1))?.customer;
    return { names: new Map([[1, new Set([customer])]]), since: new Date(0) };
  });
  (await view.next()).value.names.clear();
  const next = view.next();
  await orders.patch(1, { total: 1 });
  expect(await isPending(next)).toBe(true);
  await orders.patch(1, { customer: "bob" });
  expect((await next).value.names.get(1)).toEqual(new Set(["bob"]));
});

/** Users who all refer to each other, so that the number of paths among them is huge. */
function friends(name: string): unknown {
  const users = Array.from({ length: 30 }, () => ({ name, friends: [] as unknown[] }));
  for (const user of users) user.friends = users.filter((other) => other !== user);
  return users;
}

function ladder(name: string): unknown {
  let top: unknown = name;
  for (let level = 0; level < 100; level++) top = [top, top];
  return top;
}

test.for<[string, (name: string) => unknown]>([
  ["the order of keys", (name) => (name === "ada" ? { a: 1, b: 2 } : { b: 2, a: 1 })],
  ["a field of an array", (name) => Object.assign([1], { name })],
  ["a field under a symbol", (name) => ({ [Symbol.for("name")]: name })],
  ["the kind of a container", (name) => (name === "ada" ? new Set() : new Map())],
  ["records with cycles", friends],
  ["deeply shared objects", ladder],
])("a change of %s is delivered, and an equal value is not", async ([, make]) => {
  const { db } = await openObserved();
  const orders = await openOrders(db);
  await orders.put({ id: 1, customer: "ada" });
  const values = follow(live(db, async (tx) => make((await orders.in(tx).get(1))!.customer)));
  await turns(50);
  await orders.patch(1, { total: 1 });
  await turns(50);
  expect(values.length).toBe(1);
  await orders.patch(1, { customer: "bob" });
  await turns(50);
  expect(values.length).toBe(2);
});

test("a read that the function does not await is followed or fails", async () => {
  const { db } = await openObserved();
  const orders = await openOrders(db);
  // Each further microtask moves the end of the function across another step of the read.
  for (let id = 0; id < 40; id++) {
    await using view = live(db, async (tx) => {
      const count = orders
        .in(tx)
        .count()
        .catch(() => "failed");
      for (let step = 0; step < id; step++) await Promise.resolve();
      return { count };
    });
    let shown: unknown;
    void (async () => {
      for await (const { count } of view) shown = await count;
    })().catch(() => (shown = "failed"));
    await turns(30);
    await orders.put({ id, customer: "ada" });
    await turns(30);
    expect([id + 1, "failed"]).toContain(shown);
  }
});

test("each view runs the function in its own async context", async () => {
  const { db } = await openObserved();
  const orders = await openOrders(db);
  const user = new AsyncLocalStorage<string>();
  const read = (tx: Reader) => orders.in(tx).by.customer.count({ prefix: [user.getStore()!] });
  const [ada, bob] = ["ada", "bob"].map((name) => user.run(name, () => follow(live(db, read))));
  await turns(50);
  await user.run("ada", () => orders.put({ id: 1, customer: "bob" }));
  await turns(50);
  expect([ada, bob]).toEqual([[0], [0, 1]]);
});

test("functions that wait delay neither pages nor other functions", async () => {
  const { db, pass } = await openObserved();
  const orders = await openOrders(db);
  const slow = Array.from({ length: 40 }, () => live(db, () => new Promise(() => {})));
  for (const view of slow) void view.next();
  onTestFinished(() => Promise.all(slow.map((view) => view.return())).then(() => undefined));
  await turns(20);
  const pages = follow(orders.live());
  const counts = follow(live(db, (tx) => orders.in(tx).count()));
  await turns(50);
  expect(pages).toHaveLength(1);
  await pass(3);
  await turns(50);
  expect(counts).toEqual([0]);
});

test("a collection of another store is refused, with or without in(tx)", async () => {
  const { db } = await openObserved();
  await using other = await Bitcask.open(":memory:");
  const orders = await openOrders(other);
  await expect(live(db, (tx) => orders.in(tx).get(1)).next()).rejects.toThrow("another store");
  await expect(live(db, () => orders.get(1)).next()).rejects.toThrow("only through in(tx)");
});

test("without an async context, a run beside a direct call is repeated until none is", async () => {
  const { db, pass } = await openObserved();
  let doubtfulCalls = 0;
  const guard: LiveGuard = {
    isOwnCall: () => false,
    currentRun: () => undefined,
    doubtfulCalls: () => doubtfulCalls,
    outside: (work) => work(),
  };
  const following: Following = {
    [FOLLOW]: () => ({ guard, onlyPrefix: undefined, resume: undefined }),
  };
  const transaction: typeof db.transaction = (work, options) =>
    db.transaction((tx) => work({ ...tx, ...following }), options);
  const inBrowser = new Proxy(db, {
    get(_, name) {
      if (name === "view") return () => inBrowser;
      const member: unknown = name === "transaction" ? transaction : Reflect.get(db, name);
      return typeof member === "function" ? member.bind(db) : member;
    },
  });
  let [runs, isEscaping, flag] = [0, true, "off"];
  const flags = follow(
    live(inBrowser, () => {
      runs += 1;
      if (isEscaping) doubtfulCalls += 1;
      return flag;
    }),
  );
  await pass(3);
  flag = "on";
  await pass(3);
  expect(flags).toEqual(["off", "on"]);
  isEscaping = false;
  await pass(3);
  const before = runs;
  await pass(5);
  expect(runs).toBe(before);
});

test("a record of an older version gets its generated value once, outside the snapshot", async () => {
  const { db } = await openObserved();
  const indexes = { word: { fields: ["words[]", "rank"] } } as const;
  const older = await openCollection(db, "notes", { key: "id", indexes });
  let ranks = 0;
  const up = (note: { text: string }) => ({ ...note, words: note.text.split(" "), rank: ++ranks });
  const migrations = [{ name: "words", up, olderVersions: "allow" }] as const;
  const notes = await openCollection(db, "notes", { key: "id", indexes, migrations });
  const found = follow(
    live(
      db,
      async (tx) => (await notes.in(tx).by.word.list({ prefix: [allOf(["a", "b"])] })).items,
    ),
  );
  const third = follow(live(db, (tx) => notes.in(tx).get(3)));
  await turns(50);
  await older.putMany([
    { id: 1, text: "a b" },
    { id: 2, text: "a c" },
    { id: 3, text: "b a" },
  ]);
  await turns(200);
  const stored = await notes.getMany([1, 3]);
  expect(found).toEqual([[], stored.toSorted((a, b) => Number(a?.["rank"]) - Number(b?.["rank"]))]);
  expect(third).toEqual([undefined, stored[1]]);
});

test("a function waits for an index that a migration changes, and reads by primary key meanwhile", async () => {
  const { db } = await openObserved();
  const indexes = { name: { fields: ["name"] } } as const;
  await (await openCollection(db, "users", { key: "id", indexes })).put({ id: 1, name: "Ada" });
  const up = (user: { name: string }) => ({ ...user, name: user.name.toLowerCase() });
  const migrations = [{ name: "lower", up, olderVersions: "allow" }] as const;
  const users = await openCollection(db, "users", { key: "id", indexes, migrations, build: false });
  const counts = follow(
    live(db, (tx) => users.in(tx).by.name.count({ prefix: [anyOf(["ada", "bob"])] })),
  );
  const pages = follow(live(db, async (tx) => (await users.in(tx).list()).items));
  await turns(100);
  expect([counts, pages]).toEqual([[], [[{ id: 1, name: "ada" }]]]);
  await users.build();
  await turns(100);
  expect(counts).toEqual([1]);
});

test("a function stores the new default of an indexed field before it shows a value", async () => {
  const { db } = await openObserved();
  const indexes = { plan: { fields: ["plan"] } } as const;
  await (await openCollection(db, "users", { key: "id", indexes })).put({ id: 1 });
  const schema = z.object({ id: z.number(), plan: z.string().default("free") });
  const users = await openCollection(db, "users", { schema, key: "id", indexes, build: false });
  await using view = live(db, (tx) =>
    users.in(tx).by.plan.count({ prefix: [anyOf(["free", "pro"])] }),
  );
  expect((await view.next()).value).toBe(1);
});
