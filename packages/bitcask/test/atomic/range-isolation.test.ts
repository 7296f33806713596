/** With `allowOvertaking`, a write that waits for a deletion holds back only the writes that share a key with it. */
import { COLLECTION } from "@titan/kv-common";
import { expect, test, vi } from "vitest";
import type { TypedBitcask } from "../../src/index.js";
import { WorkSlices } from "../../src/model/work-slices.js";
import { StoreFixture } from "../behaviour/store-fixture.js";
import { newDirectory, open, openPair, range } from "../shared/rig.js";

/** Two of these fill a batch, and "k9" comes after all of them. */
const longKeys = (prefix: string, count: number): string[] =>
  range(count).map((at) => `${prefix}0${at}`.padEnd(400, "-"));
const KEYS = [...longKeys("k", 119), "k9"];
const DELETION = { prefix: "k", allowOvertaking: true };
const QUERY = { readOnly: true, [COLLECTION]: "users" };

async function filled(fixture = new StoreFixture()): Promise<TypedBitcask> {
  const db = (await fixture.open({ maxBatchBytes: 1024 })).view();
  await Promise.all([...KEYS, ...longKeys("m", 6)].map((key) => db.put(key, "5")));
  return db;
}

test.each(
  Object.entries<(db: TypedBitcask) => Promise<unknown>>({
    put: (db) => db.put("k9", "1"),
    delete: (db) => db.delete("k9"),
    batch: (db) => db.batch(["k9", "x"].map((key) => ({ type: "delete", key }))),
    cas: (db) => db.cas("k9", { expected: "absent", value: "1" }),
    update: (db) => db.update("k9", () => "1"),
    take: (db) => db.take({ prefix: "k" }),
    transaction: (db) => db.transaction(async (tx) => tx.put("k9", (await tx.get("a")) ?? "")),
    deleteRange: (db) => db.deleteRange({ gt: "k1", lt: "m" }),
  }),
)("a %s that waits for a deleteRange delays no call on other keys", async (_, write) => {
  await using db = await filled();
  const waiting = Promise.all([db.deleteRange(DELETION), write(db)]);

  await db.put("a", "1");
  await db.update("a", (old) => `${old}2`);
  await db.transaction(async (tx) => tx.put("a", `${await tx.get("a")}3`));
  const others = await Promise.all([db.deleteRange({ prefix: "m" }), db.increment("m9")]);
  const seen = await db.transaction((tx) => tx.getMany(["a", "k9"]), QUERY);

  expect([others, seen]).toEqual([
    [6, { value: 1 }],
    ["123", "5"],
  ]);
  expect((await waiting)[0]).toBe(KEYS.length);
});

test("a write that waits for a deleteRange proceeds once the deletion has passed its key", async () => {
  await using db = await filled();
  const waiting = Promise.all([db.deleteRange(DELETION), db.put("k9", "1")]);
  await db.put("k02", "1");
  expect(db.getSync("k9")).toBe("5");
  await waiting;
  expect([...db.keysSync({ prefix: "k" })]).toEqual(["k02", "k9"]);
});

test("a transaction's scan sees an earlier write that waits for a deletion", async () => {
  await using db = await filled();
  await Promise.all([
    db.deleteRange(DELETION),
    db.batch(["k9", "x1"].map((key) => ({ type: "put", key, value: "1" }))),
    db.transaction(async (tx) => {
      for await (const { key } of tx.entries({ prefix: "x" })) tx.put("found", key);
    }),
  ]);
  expect(await db.get("found")).toBe("x1");
});

test("on a full disk, writes that wait for a deleteRange are refused and no longer block their keys", async () => {
  const fixture = new StoreFixture();
  await using db = await filled(fixture);
  const fault = { type: "error", code: "ENOSPC" } as const;
  fixture.fileSystem.faults.add({ fault, kind: "write", path: /\.data$/ });
  const first = db.put("a", "1");
  const deletion = db.deleteRange(DELETION);
  const waiting = db.batch(["k9", "x"].map((key) => ({ type: "put", key, value: "1" })));

  const refused = { reason: { code: "BITCASK_DISK_FULL" } };
  expect(await Promise.allSettled([first, waiting])).toMatchObject([refused, refused]);
  expect([await db.delete("x"), db.getSync("k9")]).toEqual([false, "5"]);
  expect(await deletion).toBe(KEYS.length);
  expect(db.stats().writes).toMatchObject({ queuedWrites: 0, queuedBytes: 0 });
});

test("calls that wait in a shared store's owner delay no other call of the same process", async () => {
  const { owner, follower } = await openPair({ maxBatchBytes: 1024 });
  await Promise.all(KEYS.map((key) => owner.put(key, "5")));
  let resume!: () => void;
  const paused = new Promise<void>((resolve) => (resume = resolve));
  const pause = vi.spyOn(WorkSlices.prototype, "pause").mockReturnValue(paused);
  const waiting = Promise.all([
    follower.deleteRange(DELETION),
    follower.increment("k9"),
    // These write nothing, and outnumber the reads that an owner runs at once for a member.
    ...range(40).map((at) => follower.update(`k8${at}`, () => undefined)),
  ]);
  try {
    for (const value of [1, 2, 3]) expect(await follower.increment("a")).toEqual({ value });
    expect(await follower.get("k9")).toBe("5");
  } finally {
    pause.mockRestore();
    resume();
  }
  expect((await waiting).slice(0, 2)).toEqual([KEYS.length, { value: 1 }]);
});

test("sync() and a read-only transaction wait for an earlier blocked write, and delay no other write", async () => {
  await using db = await filled();
  const waiting = Promise.all([db.deleteRange(DELETION), db.put("k9", "1")]);
  const synced = db.sync().then(() => db.getSync("k9"));
  const seen = db.transaction((tx) => tx.get("k9"), { readOnly: true });

  await db.put("a", "1");

  expect(db.getSync("k9")).toBe("5");
  expect(await Promise.all([synced, seen])).toEqual(["1", "1"]);
  await waiting;
});

test("transactions that wait for a deleteRange let other transactions start", async () => {
  const fixture = new StoreFixture();
  await using db = await filled(fixture);
  const deleted = db.deleteRange(DELETION);
  const waiting = range(64).map((at) => db.transaction((tx) => tx.put(`k9${at}`, "1")));
  const other = db.transaction((tx) => tx.put("a", "1"));

  // Once the commits wait in the store, the line finds them at its next inspection.
  while (db.stats().writes.queuedWrites < 64) await Promise.resolve();
  fixture.clock.advance(10);
  await other;

  expect(db.getSync("k9")).toBe("5");
  await Promise.all([deleted, ...waiting]);
});

test("in a shared store, commits blocked by a deleteRange let other transactions start after 100 ms", async () => {
  const [directory, { clock }] = [newDirectory(), new StoreFixture()];
  const owner = await open(directory, { maxBatchBytes: 1024 });
  const member = await open(directory, { maxBatchBytes: 1024, ports: { clock } });
  await Promise.all(KEYS.map((key) => owner.put(key, "5")));
  let resume!: () => void;
  const paused = new Promise<void>((resolve) => (resume = resolve));
  const pause = vi.spyOn(WorkSlices.prototype, "pause").mockReturnValue(paused);
  const deleted = owner.deleteRange(DELETION);
  await member.get("a");
  const waiting = range(64).map((at) => member.transaction((tx) => tx.put(`k9${at}`, "1")));
  try {
    await member.get("a");
    clock.advance(100);
    let hasStarted = false;
    const other = member.transaction((tx) => tx.put("a", `${(hasStarted = true)}`));
    clock.advance(10);
    await member.get("a");
    expect(hasStarted).toBe(true);
    await other;
    expect(await member.get("k9")).toBe("5");
  } finally {
    pause.mockRestore();
    resume();
  }
  await Promise.all([deleted, ...waiting]);
});
