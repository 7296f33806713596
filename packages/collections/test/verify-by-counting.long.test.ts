import { Bitcask } from "@titan/bitcask";
import { expect, onTestFinished, test, vi } from "vitest";
import { openCollection } from "../src/index.js";
import * as context from "../src/records/context/context.js";
import { CITY_ENTRY, CODE_ENTRY, openShop, orderOf, RECORD, SHOP } from "./embedded-shop.js";
import { allow } from "./migrations.js";

type Db = Awaited<ReturnType<typeof openShop>>["db"];
type Snapshot = ReturnType<Db["snapshot"]>;

const STALE_ENTRY = "orders#i#city.1#s:c9#n:a1";
const clean = (records: number) => ({
  records,
  entries: 2 * records,
  repaired: 0,
  problemCount: 0,
  problems: [],
});

/** Runs `action` when the scan of the next snapshot reaches its first record. */
function duringScan(db: Db, action: (snapshot: Snapshot) => unknown) {
  using sample = db.snapshot();
  const lookups = vi.spyOn(Object.getPrototypeOf(sample) as Snapshot, "hasSync");
  lookups.mockImplementationOnce(function (this: Snapshot, key) {
    action(this);
    return this.hasSync(key);
  });
  return { snapshot: () => lookups.mock.contexts[0] as Snapshot };
}

test("verify parses each record of a consistent collection once", async () => {
  const { orders } = await openShop(300);
  const parse = vi.spyOn(JSON, "parse");
  expect(await orders.verify()).toEqual(clean(300));
  expect(parse.mock.calls.filter(([text]) => text.includes('"x200"'))).toHaveLength(1);
});

test.each<[string, (db: Db) => Promise<unknown>]>([
  ["a missing entry", (db) => db.delete(CITY_ENTRY)],
  ["a stale entry", (db) => db.put(STALE_ENTRY, "#n:a1")],
  [
    "one missing and one stale entry",
    (db) => Promise.all([db.delete(CITY_ENTRY), db.put(STALE_ENTRY, "#n:a1")]),
  ],
  ["an entry of an unknown index", (db) => db.put("orders#i#gone.9#s:a#n:a1", "#n:a1")],
  ["a wrong ID", (db) => db.put(CITY_ENTRY, "#n:a2")],
  ["a wrong ID in a unique index", (db) => db.put(CODE_ENTRY, "#n:a2")],
  ["a duplicate", (db) => db.put(RECORD, '{"id":1,"city":"c1","code":"x2"}')],
  ["a wrong primary key", (db) => db.put(RECORD, '{"id":2,"city":"c1","code":"x1"}')],
  ["an infinite number", (db) => db.put(RECORD, '{"id":1,"city":"c1","code":"x1","n":[1e999]}')],
  ["a missing record", (db) => db.delete(RECORD)],
  ["invalid UTF-8", (db) => db.raw.put(RECORD, Uint8Array.of(0xff))],
  ["a TTL", (db) => db.put(CITY_ENTRY, "#n:a1", { ttlMs: 1e9 })],
])("verify reports %s identically with a memory index and a disk index", async (_, damage) => {
  const reports = [];
  for (const index of ["memory", "disk"] as const) {
    const { db, orders } = await openShop(5, { index });
    await damage(db);
    reports.push(await orders.verify());
  }
  expect(reports[0]?.problemCount).toBeGreaterThan(0);
  expect(reports[0]).toEqual(reports[1]);
});

test("verify sees an earlier write that was not awaited", async () => {
  const { db, orders } = await openShop(5);
  // A batch of this size is written in the thread pool.
  void db.batch([
    { type: "delete", key: CITY_ENTRY },
    { type: "put", key: "large", value: "x".repeat(200_000) },
  ]);
  expect((await orders.verify()).problems).toMatchObject([{ type: "missing-entry" }]);
});

test("verify takes no long-lived snapshot of a store with a disk index", async () => {
  const { db, orders } = await openShop(5, { index: "disk" });
  const scan = duringScan(db, () => undefined);
  expect(await orders.verify()).toEqual(clean(5));
  expect(scan.snapshot()).toBeUndefined();
});

test("verify reports no problem for writes during its scan, and releases its snapshot", async () => {
  const { db, orders } = await openShop(600);
  let wasScanning: Promise<boolean> | undefined;
  const scan = duringScan(db, (snapshot) => {
    const writes = [orders.delete(599), orders.put({ ...orderOf(598), city: "new" })];
    wasScanning = Promise.all(writes).then(() => snapshot.isOpen);
    // The scan's next pause lasts until the writes are done, so that it cannot finish before them.
    const pause = vi.spyOn(context, "yieldToEventLoop");
    pause.mockImplementationOnce(async () => void (await wasScanning));
    onTestFinished(() => pause.mockRestore());
  });
  expect(await orders.verify()).toEqual(clean(600));
  expect([await wasScanning, scan.snapshot().isOpen]).toEqual([true, false]);
});

test("verify still completes if its snapshot is released during the scan", async () => {
  const { db, orders } = await openShop(5);
  const evict = vi.fn((snapshot: Snapshot) => snapshot.release());
  duringScan(db, evict);
  expect(await orders.verify()).toEqual(clean(5));
  expect(evict).toHaveBeenCalled();
});

test.each(["ABORTED", "CLOSED"])(
  "verify releases its snapshot when it fails with %s",
  async (code) => {
    const { db, orders } = await openShop(600);
    const abort = new AbortController();
    const scan = duringScan(db, () => (code === "ABORTED" ? abort.abort() : db.close()));
    await expect(orders.verify({ signal: abort.signal })).rejects.toMatchObject({
      code: `BITCASK_${code}`,
    });
    expect(scan.snapshot().isOpen).toBe(false);
  },
);

test("verify reports a record that is neither migrated nor marked for migration", async () => {
  const { db } = await openShop(5);
  const orders = await openCollection(db, "orders", {
    ...SHOP,
    migrations: [allow("same", (order) => order)],
  });
  await db.put(RECORD, JSON.stringify(orderOf(1)));
  expect((await orders.verify()).problems).toMatchObject([{ type: "missing-entry" }]);
});

test("verify reports a record whose key exceeds a lowered size limit", async () => {
  const { db, orders, ports } = await openShop(0);
  await orders.put({ id: "x".repeat(150) });
  await db.close();
  await using stricter = await Bitcask.open("/db", { ports, maxKeyBytes: 100 });
  const reopened = await openCollection(stricter, "orders", SHOP);
  expect((await reopened.verify()).problems).toMatchObject([{ type: "invalid-record" }]);
});
