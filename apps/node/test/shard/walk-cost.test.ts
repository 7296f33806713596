import { Bitcask } from "@titan/bitcask";
import { FakeMachine, ManualClock, MemoryFileSystem, SeededRandom } from "@titan/bitcask/testing";
import { expect, test, vi } from "vitest";
import { toStoreKey } from "../../src/model/kv/keyspace.js";
import { BufferedStore } from "../../src/shard/state/buffered-store.js";
import { HoldTable } from "../../src/shard/state/hold-table.js";

const NOTHING = Buffer.alloc(0);
const ALL = { keyspace: 1, from: NOTHING, afterFrom: false, to: NOTHING, reverse: false };
const keyOf = (at: number) => Buffer.from(toStoreKey(1, Buffer.from(`${1000 + at}`)));

async function buffered(count: number) {
  const clock = new ManualClock();
  const machine = { processes: new FakeMachine().start(1), random: new SeededRandom(1) };
  const ports = { ...machine, clock, fileSystem: new MemoryFileSystem() };
  const db = await Bitcask.open("/store", { ports });
  const options = { bufferBytes: 1 << 20, bufferMs: 1000 };
  const store = new BufferedStore(db, { clock, options, onStalled: vi.fn(), onFailed: vi.fn() });
  for (let at = 0; at < count; at++) store.set(keyOf(at), NOTHING);
  store.advance({ index: 1, nowMs: 0, expiring: 0 });
  return { clock, store, [Symbol.asyncDispose]: () => db.close() };
}

test("the write buffer is flushed early when it makes scans expensive", async () => {
  await using shard = await buffered(600);
  const [first] = shard.store.keysSync({});
  expect(first).toEqual(keyOf(0));
  shard.clock.advance(0);
  await expect.poll(() => shard.store.bytes).toBe(0);
});

test("a read that sees a take() reservation as expired does not expire it for a command with an earlier time", async () => {
  await using shard = await buffered(3);
  const holds = new HoldTable(shard.store, { putRecord: vi.fn(), removeRecord: vi.fn() });
  for (const at of [0, 1, 2]) holds.hold(keyOf(at), at === 1 ? 10 : 99);
  const free = [5, 10, 9, 10].map((nowMs) => [...holds.freeKeys(ALL, nowMs)]);
  expect(free).toEqual([[], [keyOf(1)], [], [keyOf(1)]]);
});

test("range queries return the same keys after the write buffer is sorted, and after it changes", async () => {
  await using shard = await buffered(40);
  const { store } = shard;
  const keysIn = (at: number) => [...store.keysSync({ gt: keyOf(at), lt: keyOf(at + 3) })];
  for (let at = 0; at < 30; at++) expect(keysIn(at)).toEqual([keyOf(at + 1), keyOf(at + 2)]);
  store.set(keyOf(41), NOTHING);
  for (let round = 0; round < 30; round++) expect(keysIn(39)).toEqual([keyOf(41)]);
});
