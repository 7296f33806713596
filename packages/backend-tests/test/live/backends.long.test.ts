/** What a live query does alike on every backend. */
import { classifyError } from "@titan/bitcask";
import { beforeAll, describe, expect, test } from "vitest";
import { nextIds, nextItems, openOrders } from "../../../collections/test/live/fixtures.js";
import { BACKENDS, type Db } from "../backends.js";

const kindOf = (error: unknown) => classifyError(error).kind;

describe.each(Object.entries(BACKENDS))("%s", (_, start) => {
  let db: Db;
  let close: () => Promise<unknown>;
  beforeAll(async () => {
    const backend = await start();
    db = backend.view("string");
    let closing: Promise<unknown> | undefined;
    close = () => (closing ??= backend.close());
    return close;
  });

  test("a live query updates when a record enters its page, changes or leaves it", async () => {
    const orders = await openOrders(db, "moves");
    await using view = orders.by.customer.live({ prefix: ["ada"] });
    expect((await view.next()).value).toStrictEqual({ items: [], cursor: undefined });
    await orders.put({ id: 1, customer: "ada" });
    expect(await nextIds(view)).toEqual([1]);
    await orders.patch(1, { total: 5 });
    expect(await nextItems(view)).toEqual([{ id: 1, customer: "ada", total: 5 }]);
    await orders.patch(1, { customer: "bob" });
    expect(await nextIds(view)).toEqual([]);
  });

  test("a live query's page has a cursor only while more records follow it", async () => {
    const orders = await openOrders(db, "{a}cursors");
    await orders.put({ id: 1, customer: "ada" });
    for (const index of [orders, orders.by.customer]) {
      await using view = index.live({ limit: 1 });
      await view.next();
      await orders.put({ id: 2, customer: "ada" });
      const { cursor } = (await view.next()).value;
      expect((await index.list({ cursor })).items).toEqual([{ id: 2, customer: "ada" }]);
      await orders.deleteMany({ gte: 2 });
      expect((await view.next()).value).toEqual({ items: [{ id: 1, customer: "ada" }] });
    }
  });

  test("a live query reflects a range deletion, a direct write and rebuild()", async () => {
    const orders = await openOrders(db, "{a}direct");
    await orders.put({ id: 1, customer: "ada" });
    await using view = orders.by.customer.live();
    await view.next();
    await db.deleteRange({ prefix: "{a}direct#i" });
    expect(await nextIds(view)).toEqual([]);
    await db.put("{a}direct#r#n:a2", '{"id":2,"customer":"bob"}');
    await orders.rebuild();
    expect(await nextIds(view)).toEqual([1, 2]);
    await db.deleteRange({ prefix: "{a}direct#" });
    await expect(view.next()).rejects.toMatchObject({ code: "COLLECTION_DEFINITION_CHANGED" });
  });

  test("a live query opened in a transaction shows only committed records", async () => {
    const orders = await openOrders(db, "nested");
    await using view = await db.transaction(async (tx) => {
      await orders.in(tx).put({ id: 1, customer: "ada" });
      const inner = orders.by.customer.live();
      expect(await nextIds(inner)).toEqual([]);
      return inner;
    });
    expect(await nextIds(view)).toEqual([1]);
  });

  test("return() or an abort ends a live query's pending next(), without affecting other live queries", async () => {
    const orders = await openOrders(db, "ends");
    const controller = new AbortController();
    const { signal } = controller;
    const [aborted, returned] = [orders.live({ signal }), orders.live()];
    await using other = orders.live();
    await Promise.all([aborted.next(), returned.next(), other.next()]);
    const waiting = Promise.all([aborted.next().catch((error: unknown) => error), returned.next()]);
    await orders.count();
    controller.abort("enough");
    await returned.return();
    const [error, result] = await waiting;
    expect(kindOf(error)).toBe("aborted");
    expect(error).toMatchObject({ cause: "enough" });
    expect([result.done, (await aborted.next()).done]).toEqual([true, true]);
    expect(await orders.live({ signal }).next().catch(kindOf)).toBe("aborted");
    await orders.put({ id: 1, customer: "ada" });
    expect(await nextIds(other)).toEqual([1]);
  });

  test("closing the database ends its live queries", async () => {
    const orders = await openOrders(db, "closed");
    const view = orders.live();
    await view.next();
    const waiting = view.next().catch(kindOf);
    await close();
    expect(await waiting).toBe("closed");
    expect(await orders.live().next().catch(kindOf)).toBe("closed");
  });
});
