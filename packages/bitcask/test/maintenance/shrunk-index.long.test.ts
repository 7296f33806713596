/** `merge({ all: true })` releases the index memory of deleted keys. */
import assert from "node:assert/strict";
import { ManualClock, MemoryFileSystem, SeededRandom } from "@titan/platform/testing";
import { expect, test } from "vitest";
import { type BatchOperation, Bitcask } from "../../src/index.js";

const KEYS = 100_000;
const keyOf = (at: number): string => `${(at * 7919) % KEYS}`.padEnd(at % 3 === 0 ? 24 : 8, "-");
const isKept = (at: number): boolean => at % 5 < 2;

async function thinnedStore(isUnderSnapshot = false): Promise<Bitcask> {
  const fileSystem = new MemoryFileSystem();
  const ports = { fileSystem, clock: new ManualClock(), random: new SeededRandom(1) };
  const db = await Bitcask.open("/store", { ports, sync: "never", autoMerge: false });
  const inBatches = async (operationOf: (at: number) => BatchOperation[]): Promise<void> => {
    for (let from = 0; from < KEYS; from += 1000) {
      await db.batch(Array.from({ length: 1000 }, (_, at) => operationOf(from + at)).flat());
    }
  };
  const ttlOf = (at: number) => (at % 7 === 0 ? 1_000_000 : undefined);
  await inBatches((at) => [{ type: "put", key: keyOf(at), value: `${at}`, ttlMs: ttlOf(at) }]);
  const snapshot = isUnderSnapshot ? db.snapshot() : undefined;
  await inBatches((at) => (isKept(at) ? [] : [{ type: "delete", key: keyOf(at) }]));
  snapshot?.release();
  return db;
}

function assertContents(db: Bitcask): void {
  const kept: string[] = [];
  for (let at = 0; at < KEYS; at += 1) {
    const entry = db.getEntrySync(keyOf(at));
    assert.equal(entry && Buffer.from(entry.value).toString(), isKept(at) ? `${at}` : undefined);
    if (entry === undefined) continue;
    assert.equal(entry.expiresAtMs !== undefined, at % 7 === 0);
    kept.push(keyOf(at));
  }
  const listed = Array.from(db.keysSync(), (key) => Buffer.from(key).toString());
  assert.deepEqual(listed, kept.sort());
}

test("the index shrinks, also under a snapshot, and keeps every key", async () => {
  await using db = await thinnedStore();
  const before = db.stats().keydirBytes;
  const snapshot = db.snapshot();
  await db.delete(keyOf(1));
  await db.put(keyOf(1), "1");
  await db.merge({ all: true });
  expect(db.stats().keydirBytes).toBeLessThan(0.8 * before);
  expect(Array.from(snapshot.entriesSync())).toHaveLength(0.4 * KEYS);
  snapshot.release();
  assertContents(db);
}, 300_000);

test("the versions that a closed snapshot kept are freed in steps", async () => {
  await using db = await thinnedStore(true);
  const merging = db.merge({ all: true });
  // Reading the statistics frees some of them too.
  const atStart = db.stats();
  await merging;
  expect(db.stats().keydirUsedBytes).toBeLessThan(0.5 * atStart.keydirUsedBytes);
  expect(db.stats().keydirBytes).toBeLessThan(0.8 * atStart.keydirBytes);
  assertContents(db);
}, 300_000);
