/** How the expiries of a call are checked and computed, in a store and in a shared store. */
import { describe, expect, onTestFinished, test } from "vitest";
import { Bitcask } from "../../src/index.js";
import { collect, StoreFixture } from "../behaviour/store-fixture.js";
import { openPair } from "./rig.js";

const STORES = {
  async store() {
    const db = await Bitcask.open(":memory:", { values: "string" });
    onTestFinished(() => db.close());
    return db;
  },
  "shared store": async () => (await openPair()).follower,
};

describe.each(Object.entries(STORES))("a %s", (_, open) => {
  test("refuses an expiresAtMs in seconds, and writes nothing", async () => {
    const db = await open();
    await db.put("k", "old");
    const expiry = { expiresAtMs: 1_900_000_000 };
    const puts = [
      { type: "put", key: "other", value: "new" },
      { type: "put", key: "k", value: "new", ...expiry },
    ] as const;
    const writes = [
      () => db.put("k", "new", expiry),
      () => db.putMany([["k", "new"]], expiry),
      () => db.batch(puts),
      () => db.txn({ if: [{ key: "k", value: "old" }], then: puts }),
      () => db.txn({ if: [{ key: "k", exists: false }], otherwise: puts }),
    ];
    for (const write of writes) await expect(write()).rejects.toThrow("multiply seconds by 1000");
    expect(await db.getMany(["k", "other"])).toEqual(["old", undefined]);
  });
});

test("the keys that one call gives the same TTL expire together", async () => {
  const fixture = new StoreFixture();
  await using db = await fixture.open();
  const monotonicMs = fixture.clock.monotonicMs.bind(fixture.clock);
  let readings = 0;
  fixture.clock.monotonicMs = () => monotonicMs() + readings++;
  const entries = (prefix: string) =>
    ["1", "2", "3"].map((at) => ({ key: prefix + at, value: "v", ttlMs: 600_000 }));
  const puts = (prefix: string) => entries(prefix).map((one) => ({ type: "put" as const, ...one }));
  await db.batch(puts("batch"));
  await db.putMany(entries("many"));
  await db.txn({ then: puts("txn") });
  await db.transaction((tx) => {
    for (const { key, value, ttlMs } of entries("transaction")) tx.put(key, value, { ttlMs });
  });
  for (const prefix of ["batch", "many", "txn", "transaction"]) {
    const deadlines = (await collect(db.entries({ prefix }))).map((one) => one.expiresAtMs);
    expect(deadlines, prefix).toEqual(Array(3).fill(deadlines[0]));
  }
});
