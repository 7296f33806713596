import { expect, test } from "vitest";
import { toRevision } from "../model/kv/requests.js";
import { MemoryBudget, Reservation, takeMemory } from "../model/memory-budget.js";
import type { ShardRange } from "../shard/shard-replica.js";
import { type FetchPage, mergeScan } from "./merged-scan.js";

const SHARDS = 32;
const KEYS = Array.from({ length: 100 }, (_, at) => at + 1);
const VALUE = new Uint8Array(100_000);
const NOTHING = new Uint8Array(0);
const revision = toRevision(1);

function isIn({ from, afterFrom, to }: ShardRange, key: Uint8Array): boolean {
  const isAbove = Buffer.compare(key, from) >= (afterFrom ? 1 : 0);
  return isAbove && (to.length === 0 || Buffer.compare(key, to) < 0);
}

/** A shard whose values each fill a page. */
function fetcherOf(shard: number): FetchPage {
  const own = KEYS.filter((key) => (key * 7) % SHARDS === shard).map((key) => Uint8Array.of(key));
  return async (range, { memory, isPeek }) => {
    const keys = own.filter((key) => isIn(range, key));
    const key = keys.at(range.reverse ? -1 : 0);
    if (key !== undefined && !isPeek) takeMemory(memory, VALUE.length);
    const entry = key && { key, value: isPeek ? NOTHING : VALUE, revision, expiresAtMs: undefined };
    const entries = entry ? [entry] : [];
    return { entries, isMore: keys.length > 1, nowMs: 0, shardRevision: revision };
  };
}

test("scans finish in order with memory for far fewer values than there are shards", async () => {
  const clock = { monotonicMs: () => 0, schedule: () => () => undefined };
  const budget = new MemoryBudget(4 * VALUE.length, clock);
  let peak = 0;
  budget.onTaken = () => (peak = Math.max(peak, budget.heldBytes));
  const scan = async (owner: string, reverse: boolean) => {
    const stream = new Reservation(budget, owner);
    const pages = mergeScan(
      { keyspace: 1, from: NOTHING, afterFrom: false, to: NOTHING, reverse },
      Array.from({ length: SHARDS }, (_, shard) => fetcherOf(shard)),
      { limit: 0, pageKeys: 1000, pageBytes: 1000 },
      { timeoutMs: 1_000, stream },
    );
    const keys: unknown[] = [];
    for await (const { entries } of pages) {
      for (const { key, value } of entries) keys.push(value === VALUE && key[0]);
    }
    stream.release();
    expect(keys).toEqual(reverse ? KEYS.toReversed() : KEYS);
  };
  await Promise.all(["a", "a", "a", "b", "b", "c"].map((owner, at) => scan(owner, at % 2 === 1)));
  expect(peak).toBeLessThanOrEqual(4 * VALUE.length);
  expect(budget.heldBytes).toBe(0);
});
