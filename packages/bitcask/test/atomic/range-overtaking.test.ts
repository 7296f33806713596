/** No write overtakes one that waits for a deletion, unless that deletion allows it. */
import { describe, expect, test } from "vitest";
import type { TypedBitcask } from "../../src/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
import { bitcaskDriver } from "../../src/unstorage/index.js";
import { StoreFixture } from "../behaviour/store-fixture.js";
import { newDirectory, openPair, range } from "../shared/rig.js";

const OPTIONS = { maxBatchBytes: 1024 };
/** Two long keys fill a batch, and the key that ends in 9 is deleted last. */
const keysOf = (prefix: string, count = 60): string[] => [
  ...range(count).map((at) => `${prefix}0${at}`.padEnd(400, "-")),
  `${prefix}9`,
];

async function filled<Store extends { put(key: string, value: string): Promise<void> }>(db: Store) {
  await Promise.all([...keysOf("k"), ...keysOf("m", 20)].map((key) => db.put(key, "old")));
  return db;
}

const embedded = async (fixture = new StoreFixture()) =>
  filled((await fixture.open(OPTIONS)).view());
const shared = async () => filled((await openPair(OPTIONS)).follower.view({ values: "string" }));

describe.each(Object.entries({ embedded, shared }))("in a view of the %s store", (_, open) => {
  test.each([
    [undefined, ["k9", "ready"]],
    [true, ["ready", "k9"]],
  ])("allowOvertaking: %s gives the order %j", async (allowOvertaking, expected) => {
    const db = await open();
    const order: string[] = [];
    await Promise.all([
      db.deleteRange({ prefix: "k", allowOvertaking }),
      ...["k9", "ready"].map((key) => db.put(key, "new").then(() => order.push(key))),
    ]);
    expect([order, await db.get("k9")]).toEqual([expected, "new"]);
  });

  test("unstorage's clear() lets later writes overtake it", async () => {
    const db = await open();
    const driver = bitcaskDriver({ store: db });
    const cleared = driver.clear("k");
    const writes = [driver.setItem("k9", "new"), db.put("order", "placed").then(() => "order")];
    expect(await Promise.race(writes)).toBe("order");
    await Promise.all([cleared, ...writes]);
    expect(await driver.getKeys("k")).toEqual(["k9"]);
  });

  test("allowOvertaking must be a boolean", async () => {
    const db = await open();
    const deletion = db.deleteRange({ prefix: "k", allowOvertaking: "no" as never });
    await expect(deletion).rejects.toThrow("allowOvertaking must be true or false");
  });
});

test.each(
  Object.entries<(db: TypedBitcask) => Promise<unknown>>({
    delete: (db) => db.delete("absent"),
    increment: (db) => db.increment("a"),
    update: (db) => db.update("a", () => "1"),
    take: (db) => db.take({ prefix: "m" }),
    deleteRange: (db) => db.deleteRange({ prefix: "m" }),
    transaction: (db) => db.transaction((tx) => tx.put("a", "1")),
    "put within a callback": (db) => db.update("a", () => db.put("b", "1").then(() => "1")),
    sync: (db) => db.sync(),
  }),
)("a later %s runs after a put that waits for a deleteRange", async (_, write) => {
  const db = await embedded();
  const earlier = Promise.all([db.deleteRange({ prefix: "k" }), db.put("k9", "new")]);
  await write(db);
  expect(db.getSync("k9")).toBe("new");
  await earlier;
});

test("waiting for a deleteRange counts toward an explicit timeout, but not the default one", async () => {
  const fixture = new StoreFixture();
  const db = await embedded(fixture);
  const earlier = Promise.all([db.deleteRange({ prefix: "k" }), db.put("k9", "new")]);
  const withDefault = Promise.allSettled([
    db.update("a", () => "1"),
    db.transaction((tx) => tx.get("a"), { readOnly: true }),
    // Most of these also wait for a slot.
    ...range(1000).map((at) => db.transaction((tx) => tx.put(`b${at}`, "1"))),
  ]);
  const withOwn = Promise.allSettled([
    db.update("c", () => "1", { timeoutMs: 5000 }),
    db.transaction((tx) => tx.put("d", "1"), { timeoutMs: 5000 }),
  ]);
  let slowSyncs = 25;
  fixture.fileSystem.onOperation = ({ kind }) => {
    if (kind === "sync" && slowSyncs-- > 0) fixture.clock.advance(500);
  };

  await earlier;

  const timeout = { reason: { code: "BITCASK_TIMEOUT", outcome: "not-applied" } };
  expect(await withOwn).toMatchObject([timeout, timeout]);
  expect((await withDefault).find(({ status }) => status === "rejected")).toBeUndefined();
});

test("reads do not wait for a deleteRange, and aborting it releases the writes in order", async () => {
  const db = await embedded();
  const stop = new AbortController();
  const deletion = db.deleteRange({ prefix: "k", signal: stop.signal });
  const writes = Promise.all([db.put("k9", "new"), db.put("a", "").then(() => db.getSync("k9"))]);
  expect(await db.getMany(["k9", "a"])).toEqual(["old", undefined]);
  stop.abort();
  await expect(deletion).rejects.toMatchObject({ code: "BITCASK_ABORTED" });
  expect(await writes).toEqual([undefined, "new"]);
});

test.each([
  ["beside", { prefix: "m" }, "old"],
  ["behind", { gte: "k9" }, "new"],
])(
  "a deleteRange keeps later writes in order when it runs %s one that allows overtaking",
  async (_, bounds, cached) => {
    const db = await embedded();
    const earlier = Promise.all([
      db.deleteRange({ prefix: "k", allowOvertaking: true }),
      db.deleteRange(bounds),
      db.put("k9", "new"),
      db.put("m9", "new"),
    ]);
    await db.put("a", "");
    expect([db.getSync("k9"), db.getSync("m9")]).toEqual([cached, "new"]);
    await earlier;
  },
);

test.each([false, true])(
  "Level's clear() keeps later writes in call order (shared: %s)",
  async (shared) => {
    await using db = await filled(new BitcaskLevel(newDirectory(), { ...OPTIONS, shared }));
    const cleared = db.clear({ gte: "k", lt: "l" });
    await db.put("a", "outside");
    expect(await db.get("k9")).toBe("old");

    const waiting = Promise.all([cleared, db.put("k9", "new")]);
    await db.put("ready", "yes");
    expect(await db.get("k9")).toBe("new");

    await Promise.all([waiting, db.clear({ gte: "m" }), db.put("x", "last"), db.close()]);
    await db.open();
    expect(await db.values().all()).toEqual(["outside", "new", "last"]);
  },
);
