/** Writes that are called during a deletion of several batches. */
import { expect, test } from "vitest";
import type { Bitcask } from "../../src/index.js";
import { KeyvBitcask } from "../../src/keyv/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
import { StoreFixture, text } from "../behaviour/store-fixture.js";
import { newDirectory, range } from "../shared/rig.js";

async function filled(): Promise<Bitcask> {
  const db = await new StoreFixture().open({ maxBatchBytes: 1024 });
  await Promise.all(range(500).map((at) => db.put(`k${at}`, "5")));
  return db;
}

test.each(
  Object.entries<(db: Bitcask) => Promise<unknown>>({
    put: (db) => db.put("k99", "1"),
    "put with a deadline": (db) => db.put("k99", "1", { timeoutMs: 60_000 }),
    increment: (db) => db.increment("k99"),
    cas: (db) => db.cas("k99", { expected: "absent", value: "1" }),
    update: (db) => db.update("k99", (old) => old ?? "1"),
    transaction: (db) => db.transaction(async (tx) => tx.put("k99", (await tx.get("k99")) ?? "1")),
    take: (db) => Promise.all([db.take({ prefix: "k9" }), db.put("k99", "1")]),
    deleteRange: (db) => Promise.all([db.deleteRange({ gt: "k3" }), db.put("k99", "1")]),
  }),
)("%s takes effect after an earlier deleteRange", async (_, write) => {
  await using db = await filled();
  const [count] = await Promise.all([db.deleteRange({ prefix: "k" }), write(db)]);
  expect([count, db.stats().keys, text(await db.get("k99"))]).toEqual([500, 1, "1"]);
});

test("writes outside a deleteRange's range do not wait, and aborting it unblocks the writes inside", async () => {
  await using db = await filled();
  const stop = new AbortController();
  const deletion = db.deleteRange({ prefix: "k", signal: stop.signal });
  await Promise.all([db.put("a", ""), db.increment("z")]);
  const waiting = db.increment("k99");
  stop.abort();
  await expect(deletion).rejects.toMatchObject({ code: "BITCASK_ABORTED" });
  expect(await waiting).toEqual({ value: 6 });
});

test("Keyv keeps a write that follows clear()", async () => {
  await using db = await filled();
  const keyv = Object.assign(new KeyvBitcask(db), { ownsAllKeys: true });
  await Promise.all([keyv.clear(), keyv.set("k99", "1"), keyv.disconnect()]);
  expect([db.stats().keys, text(await db.get("k99"))]).toEqual([1, "1"]);
});

test.each([false, true])(
  "Level keeps a write that follows clear() (shared: %s)",
  async (shared) => {
    await using db = new BitcaskLevel(newDirectory(), { shared });
    await db.put("k", "old");
    await Promise.all([db.clear(), db.put("k", "new")]);
    expect(await db.get("k")).toBe("new");
    await Promise.all([db.clear(), db.clear(), db.put("last", "")]);
    expect(await db.keys().all()).toEqual(["last"]);
  },
);
