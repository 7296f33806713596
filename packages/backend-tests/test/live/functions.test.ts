/** What a live function does alike on every backend. */
import { Bitcask, classifyError } from "@titan/bitcask";
import type * as Fetch from "@titan/client/fetch";
import { createTestServer } from "@titan/client/testing";
import { live, openCollection, type Reader } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import { TestCluster } from "@titan/node/testing";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { BACKENDS, type Db } from "../backends.js";

const ESCAPED = /a live function can(not| only)/;

/** The call that all backends have, but that is not part of their common interface. */
function snapshotOf(db: Db): Promise<Snapshot> {
  return Promise.resolve((db as unknown as { snapshot(): Snapshot }).snapshot());
}

type Snapshot = Pick<Db, "get" | "getMany" | "has" | "keys"> & Disposable;

async function all<T>(rows: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const row of rows) found.push(row);
  return found;
}

/** Expects that `escape` is refused if a live function calls it after an `await`. */
async function expectRefusal(db: Parameters<typeof live>[0], escape: () => unknown, name?: string) {
  await using view = live(db, () => Promise.resolve().then(escape));
  await expect(view.next(), name ?? String(escape)).rejects.toThrow(ESCAPED);
}

describe.each(Object.entries(BACKENDS))("%s", (_, start) => {
  let db: Db;
  const open = (name: string) =>
    openCollection(db, name, { key: "id", indexes: { group: { fields: ["group"] } } });
  beforeAll(async () => {
    const backend = await start();
    db = backend.view("string");
    return backend.close;
  });

  test("a function that turns to a collection with another hash tag follows both", async () => {
    const [links, targets] = [await open("{a}links"), await open("{z}targets")];
    await targets.put({ id: 7, text: "old" });
    const read = async (tx: Reader) => {
      const link = await links.in(tx).get(1);
      return link ? (await targets.in(tx).get(link["to"] as number))?.["text"] : "none";
    };
    // The function hides the error by which a run with too narrow a snapshot ends.
    await using view = live(db, (tx) => read(tx).catch(() => "failed"));
    expect((await view.next()).value).toBe("none");
    await links.put({ id: 1, to: 7 });
    expect((await view.next()).value).toBe("old");
    await targets.put({ id: 7, text: "new" });
    expect((await view.next()).value).toBe("new");
  });

  test("every call that escapes in(tx) is refused, also after an await", async () => {
    const things = await open("escapes");
    await things.put({ id: 1, group: 1 });
    const queue = await openQueue(db, "escaping-jobs");
    const escapes: ((tx: Reader) => unknown)[] = [
      () => db.get("key"),
      () => db.has("key"),
      () => db.getMany(["key"]),
      () => db.count(),
      () => db.keys().next(),
      () => db.view({ values: "bytes" }).entries().next(),
      () => db.watch().next(),
      () => snapshotOf(db),
      () => db.put("key", "value"),
      () => db.transaction((tx) => tx.get("key")),
      () => things.get(1),
      () => things.getMany([1]),
      () => things.list(),
      () => things.by.group.count(),
      () => things.keys().next(),
      () => things.indexes(),
      () => things.live().next(),
      () => things.put({ id: 2 }),
      () => queue.count(),
      () => queue.stats(),
      () => queue.get("key"),
      (tx) => things.in(tx).put({ id: 2 }),
      (tx) => things.in(tx).update(1, () => undefined),
      (tx) => things.in(tx).deleteMany({ gte: 0 }),
      (tx) => tx.view({ values: "string" }),
    ];
    for (const escape of escapes) {
      const view = live(db, (tx) =>
        things
          .in(tx)
          .get(1)
          .then(() => escape(tx)),
      );
      await expect(view.next(), String(escape)).rejects.toThrow(ESCAPED);
    }
    expect(await things.count()).toBe(1);
  });

  test("an iterator from outside refuses a function's step, and loses no row by that", async () => {
    const things = await open("early");
    const queue = await openQueue(db, "early-jobs");
    const ids = [1, 2, 3];
    await things.putMany(ids.map((id) => ({ id, group: 1 })));
    for (const id of ids) await Promise.all([db.put(`row${id}`, "value"), queue.add({ id })]);
    using snapshot = await snapshotOf(db);
    const range = { prefix: "row" };
    const sources: (() => AsyncIterableIterator<unknown>)[] = [
      () => db.keys(range),
      () => db.values(range),
      () => db.view({ values: "bytes" }).entries(range),
      () => snapshot.keys(range),
      () => things.iterate(),
      () => things.keys(),
      () => things.by.group.iterate(),
      () => things.by.group.keys(),
      () => queue.jobs(),
    ];
    for (const source of sources) {
      const rows = source();
      await expectRefusal(db, () => rows.next(), String(source));
      await rows.next();
      // The other rows have now been read in advance.
      await expectRefusal(db, () => rows.next(), String(source));
      expect(await all(rows), String(source)).toHaveLength(2);
    }
  });

  test("a watch or live query from outside refuses a function's step, and continues", async () => {
    const things = await open("streams");
    const sources = [
      () => db.watch(),
      () => things.watch(),
      () => things.live(),
      () => live(db, (tx) => things.in(tx).count()),
    ];
    for (const source of sources) {
      await using events = source();
      await expectRefusal(db, () => events.next(), String(source));
      expect((await events.next()).done).toBe(false);
    }
  });

  test("a snapshot or transaction from outside refuses a function's reads", async () => {
    const things = await open("outer");
    await things.putMany([{ id: 1 }, { id: 2 }]);
    await db.put("outer", "value");
    using snapshot = await snapshotOf(db);
    await expectRefusal(db, () => snapshot.get("outer"));
    await expectRefusal(db, () => snapshot.getMany(["outer"]));
    await expectRefusal(db, () => snapshot.has("outer"));
    expect(await snapshot.get("outer")).toBe("value");
    for (const readOnly of [false, true]) {
      const value = await db.transaction(
        async (tx) => {
          const [entries, records] = [tx.entries(), things.in(tx).iterate()];
          await Promise.all([entries.next(), records.next(), tx.get("outer")]);
          await expectRefusal(db, () => tx.get("outer"));
          await expectRefusal(db, () => things.in(tx).get(1));
          await expectRefusal(db, () => things.in(tx).list());
          await expectRefusal(db, () => entries.next());
          await expectRefusal(db, () => records.next());
          expect((await entries.next()).done).toBe(false);
          return tx.get("outer");
        },
        { readOnly, timeoutMs: 120_000 },
      );
      expect(value).toBe("value");
    }
  });

  test("a run cannot continue the iterator of an earlier run", async () => {
    const things = await open("kept");
    await things.putMany([{ id: 1 }, { id: 2 }]);
    let kept: AsyncIterator<unknown> | undefined;
    await using view = live(db, (tx) => (kept ??= things.in(tx).iterate()).next());
    await view.next();
    await things.put({ id: 1, text: "new" });
    await expect(view.next()).rejects.toThrow(ESCAPED);
  });

  test("a function's independent transactions, iterators and writes are not refused", async () => {
    const [things, log] = [await open("exempt"), await open("exempt-log")];
    await things.putMany([{ id: 1 }, { id: 2 }]);
    const independent = { independent: true };
    await using view = live(db, async () => {
      await log.put({ id: 1 }, independent);
      await log.update(1, (old) => ({ ...old, group: 1 }), independent);
      return [
        await all(things.keys(independent)),
        await db.transaction((tx) => all(things.in(tx).keys()), independent),
      ].flat();
    });
    expect((await view.next()).value).toEqual([1, 2, 1, 2]);
  });

  test("other callers and independent calls are not refused while a function runs", async () => {
    const things = await open("beside");
    await things.put({ id: 1 });
    const [started, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    await using view = live(db, async () => {
      started.resolve();
      await resumed.promise;
      return things.get(1, { independent: true });
    });
    const next = view.next();
    await started.promise;
    expect([await things.count(), await db.get("none")]).toEqual([1, undefined]);
    resumed.resolve();
    expect((await next).value).toEqual({ id: 1 });
  });

  test("an error of the function, its deadline or its signal ends the view", async () => {
    const things = await open("ends");
    const failing = live(db, async (tx) => {
      if ((await things.in(tx).count()) > 0) throw new Error("too many");
      return "few";
    });
    await failing.next();
    await things.put({ id: 1 });
    await expect(failing.next()).rejects.toThrow("too many");
    expect((await failing.next()).done).toBe(true);
    const kindOf = (error: unknown) => classifyError(error).kind;
    const never = () => new Promise(() => {});
    expect(await live(db, never, { timeoutMs: 20 }).next().catch(kindOf)).toBe("timeout");
    expect(await live(db, never, { signal: AbortSignal.abort() }).next().catch(kindOf)).toBe(
      "aborted",
    );
  });
});

test("a store's synchronous and untyped iterators refuse a function's step too", async () => {
  await using raw = await Bitcask.open(":memory:");
  const db = raw.view({ values: "string" });
  await db.put("key", "value");
  using snapshot = db.snapshot();
  const sources = [
    () => raw.entries(),
    () => raw.keysSync(),
    () => raw.backup(),
    () => db.entriesSync(),
    () => db.keysSync(),
    () => snapshot.entriesSync(),
  ];
  for (const source of sources) {
    const rows = source();
    await expectRefusal(db, () => rows.next(), String(source));
    expect((await rows.next()).done, String(source)).toBe(false);
    await rows.return?.();
  }
  await expectRefusal(db, () => snapshot.count());
  await expectRefusal(db, () => snapshot.getSync("key"));
});

test("a client's mirror refuses a function's reads", async () => {
  const server = createTestServer();
  onTestFinished(() => server.close());
  const db = server.client();
  const mirror = await db.mirror({ prefix: "flags/" });
  await expectRefusal(db, () => mirror.get("flags/dark"));
  await expectRefusal(db, () => [...mirror]);
  for (const iterator of [mirror.keys(), mirror.values(), mirror.entries()])
    await expectRefusal(db, () => iterator.next());
  expect(mirror.size).toBe(0);
});

/** Loads a second copy of the fetch client, which finds no `AsyncLocalStorage`, as in a browser. */
async function browserClient(): Promise<Db> {
  const timeoutMs = 120_000;
  const options = { apiAddr: "127.0.0.1:0", requestTimeout: timeoutMs, waitTimeoutMs: timeoutMs };
  const cluster = await TestCluster.start({ nodes: 1, ...options });
  onTestFinished(() => cluster.shutdown());
  const real = process.getBuiltinModule.bind(process);
  const hidden = vi
    .spyOn(process, "getBuiltinModule")
    .mockImplementation((name: string) => (name === "async_hooks" ? undefined : real(name)));
  const copy = `${import.meta.resolve("@titan/client/fetch")}?browser`;
  const { TitanClient } = (await import(copy)) as typeof Fetch;
  hidden.mockRestore();
  const client = new TitanClient({ url: `http://${cluster.node("n1").apiAddress}`, timeoutMs });
  onTestFinished(() => client.close());
  return client as Db;
}

test("in a browser, a read past in(tx) is refused if it can be attributed, and else repeated", async () => {
  const db = await browserClient();
  const [own, other] = [
    await openCollection(db, "own", { key: "id" }),
    await openCollection(db, "other", { key: "id" }),
  ];
  await own.put({ id: 1 });
  const escapes = [
    () => db.get("flag"),
    () => db.transaction((tx) => tx.get("flag")),
    async () => (await db.values({ prefix: "flag" }).next()).value as unknown,
    async () => (await other.get(1))?.["flag"],
  ];
  const write = (flag: string) => Promise.all([db.put("flag", flag), other.put({ id: 1, flag })]);
  for (const escape of escapes) {
    await write("off");
    await expect(live(db, escape).next(), String(escape)).rejects.toThrow(ESCAPED);
    const afterReads = [
      async (tx: Reader) => {
        await own.in(tx).get(1);
        return escape();
      },
      async (tx: Reader) => {
        await Promise.resolve();
        await own.in(tx).list();
        return escape();
      },
      async (tx: Reader) => {
        for await (const _ of own.in(tx).iterate()) await escape();
      },
    ];
    for (const read of afterReads)
      await expect(live(db, read).next(), String(escape)).rejects.toThrow(ESCAPED);
    let runs = 0;
    await using view = live(db, async (tx) => {
      await Promise.all([own.in(tx).get(1), all(own.in(tx).keys())]);
      const flag = await escape();
      runs += 1;
      return flag;
    });
    expect((await view.next()).value).toBe("off");
    const next = view.next();
    // The second run is due to the new watch, and would show the write by itself.
    await expect.poll(() => runs, { timeout: 60_000 }).toBeGreaterThan(1);
    await write("on");
    expect((await next).value, String(escape)).toBe("on");
  }
});
