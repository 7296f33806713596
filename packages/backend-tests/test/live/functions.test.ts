/** What a live function does alike on every backend. */
import { classifyError } from "@titan/bitcask";
import type * as Fetch from "@titan/client/fetch";
import { live, openCollection, type Reader } from "@titan/collections";
import { TestCluster } from "@titan/node/testing";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { BACKENDS, type Db } from "../backends.js";

const ESCAPED = /a live function can(not| only)/;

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
    const escapes: ((tx: Reader) => unknown)[] = [
      () => db.get("key"),
      () => db.has("key"),
      () => db.getMany(["key"]),
      () => db.count(),
      () => db.keys().next(),
      () => db.view({ values: "bytes" }).entries().next(),
      () => db.watch().next(),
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

test("in a browser, a function that reads past in(tx) after an await does not go stale", async () => {
  const db = await browserClient();
  const [own, other] = [
    await openCollection(db, "own", { key: "id" }),
    await openCollection(db, "other", { key: "id" }),
  ];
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
    let runs = 0;
    await using view = live(db, async (tx) => {
      await own.in(tx).get(1);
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
