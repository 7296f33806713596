import assert from "node:assert/strict";
import { expect, test, vi } from "vitest";
import { KeyProbe } from "../../index/keys/key-probe.js";
import { MemoryBudget } from "../../index/tables/memory-budget.js";
import { SeededRandom } from "../../testing/index.js";
import { CacheBudget } from "./cache-budget.js";
import { CacheEntries } from "./cache-entries.js";
import { ReadSlab } from "./read-slab.js";
import { ValueCache } from "./value-cache.js";

const VALUE = new Uint8Array(100);
/** What one such value takes with a key of four bytes. */
const EACH = 108;
const slab = new ReadSlab();
const probe = new KeyProbe({ k0: 1, k1: 2 });

function cacheOf(maxBytes: number): ValueCache {
  return new ValueCache(new CacheBudget(maxBytes), probe);
}

/** The probe with the key of a number, which has four bytes unless more are asked for. */
function keyOf(number: number, moreBytes = 0): KeyProbe {
  probe.load(number.toString(36).padStart(4, "0") + "k".repeat(moreBytes));
  return probe;
}

function get(cache: ValueCache, number: number, moreBytes = 0): Uint8Array | undefined {
  const address = cache.find(keyOf(number, moreBytes));
  return address === 0 ? undefined : cache.read(address, slab);
}

function add(cache: ValueCache, number: number, value: Uint8Array, expiresAt = 0): void {
  cache.add(keyOf(number), { value, expiresAt });
}

/** Reads as the store does. @returns whether it was there */
function read(cache: ValueCache, number: number, value = VALUE): boolean {
  if (get(cache, number) !== undefined) return true;
  add(cache, number, value);
  return false;
}

test("a value is returned as a copy until it is evicted, and the size limit holds", () => {
  const cache = cacheOf(100 * EACH);
  const value = Uint8Array.of(1, 2, 3);
  add(cache, 7, value);
  value[0] = 9;
  get(cache, 7)?.fill(0);
  expect(get(cache, 7)).toEqual(Uint8Array.of(1, 2, 3));
  for (let record = 100; record < 10_000; record++) {
    read(cache, record);
    assert.ok(cache.bytes <= 100 * EACH, "cache.bytes <= 100 * EACH");
  }
  expect(get(cache, 100)).toBeUndefined();
  expect(cache.bytes).toBeGreaterThan(80 * EACH);
});

test("frequently read values survive a scan much larger than the cache", () => {
  const cache = cacheOf(1000 * EACH);
  const hot = Array.from({ length: 500 }, (_, index) => index + 1);
  for (let round = 0; round < 3; round++) for (const record of hot) read(cache, record);
  for (let record = 10_000; record < 60_000; record++) read(cache, record);
  const kept = hot.filter((record) => get(cache, record) !== undefined);
  expect(kept.length).toBeGreaterThan(400);
});

test("a value that is added again soon after its eviction stays longer", () => {
  const cache = cacheOf(10_000 * EACH);
  for (let record = 1; record <= 15_000; record++) read(cache, record);
  // A ghost may be forgotten when another falls on its place: many are tried.
  const back = Array.from({ length: 500 }, (_, index) => 3000 + index);
  for (const record of back) expect(read(cache, record)).toBe(false);
  for (let record = 50_000; record < 58_000; record++) read(cache, record);
  const kept = back.filter((record) => get(cache, record) !== undefined);
  expect(kept.length).toBeGreaterThan(250);
});

test("a write updates a cached value of the same size, and evicts one of a different size", () => {
  const cache = cacheOf(100 * EACH);
  cache.replace(keyOf(5), { value: Uint8Array.of(1), expiresAt: 0 });
  expect(get(cache, 5)).toBeUndefined();
  add(cache, 5, Uint8Array.of(1));
  cache.replace(keyOf(5), { value: Uint8Array.of(2), expiresAt: 0 });
  expect(get(cache, 5)).toEqual(Uint8Array.of(2));
  cache.replace(keyOf(5), { value: Uint8Array.of(3, 4), expiresAt: 0 });
  expect(get(cache, 5)).toBeUndefined();
  add(cache, 5, Uint8Array.of(3, 4));
  expect(get(cache, 5)).toEqual(Uint8Array.of(3, 4));
  cache.drop(keyOf(5));
  cache.drop(keyOf(6));
  expect(get(cache, 5)).toBeUndefined();
});

test("a cache entry stores its key's expiry time", () => {
  const cache = cacheOf(100 * EACH);
  const expiryOf = (number: number) => cache.expiresAt(cache.find(keyOf(number)));
  const latest = Number.MAX_SAFE_INTEGER;
  add(cache, 1, Uint8Array.of(1), latest);
  add(cache, 2, Uint8Array.of(2), 2 ** 32 - 1);
  add(cache, 3, Uint8Array.of(3));
  expect([1, 2, 3].map(expiryOf)).toEqual([latest, 2 ** 32 - 1, 0]);
  expect(get(cache, 1)).toEqual(Uint8Array.of(1));
  cache.replace(keyOf(1), { value: Uint8Array.of(9), expiresAt: 77 });
  expect(expiryOf(1)).toBe(77);
  // There is no room for a time in an entry without.
  cache.replace(keyOf(3), { value: Uint8Array.of(9), expiresAt: 77 });
  expect(get(cache, 3)).toBeUndefined();
  cache.replace(keyOf(1), { value: Uint8Array.of(9), expiresAt: 0 });
  expect(get(cache, 1)).toBeUndefined();
});

test("a scan fills free cache space but evicts nothing", () => {
  const cache = cacheOf(1000 * EACH);
  const version = { value: VALUE, expiresAt: 0 };
  for (let record = 1; record <= 100; record++) cache.addToFreeRoom(keyOf(record), version);
  expect(get(cache, 100)).toEqual(VALUE);
  for (let record = 101; record <= 5000; record++) cache.addToFreeRoom(keyOf(record), version);
  expect(get(cache, 100)).toEqual(VALUE);
  expect(get(cache, 5000)).toBeUndefined();
});

test("an insertion examines few entries, even when nearly all are in use", () => {
  const cache = cacheOf(128 * 1024);
  const looks = vi.spyOn(CacheEntries.prototype, "loadKey");
  const random = new SeededRandom(4);
  let most = 0;
  for (let step = 0; step < 40_000; step++) {
    looks.mockClear();
    read(cache, random.nextInt(50) === 0 ? 10_000 + step : random.nextInt(1000));
    most = Math.max(most, looks.mock.calls.length);
  }
  looks.mockRestore();
  const entriesPerSegment = Math.floor(8192 / EACH);
  expect(most).toBeGreaterThan(2 * entriesPerSegment);
  expect(most).toBeLessThanOrEqual(5 * entriesPerSegment);
});

test.each([320, 321, 2049, 16_384, 16_385])(
  "a cached value of %i bytes is returned as a copy",
  (size) => {
    const cache = cacheOf(4 * 1024 * 1024);
    const value = Uint8Array.from({ length: size }, (_, at) => 1 + (at % 251));
    add(cache, 1, VALUE);
    add(cache, 2, value);
    get(cache, 2)?.fill(0);
    expect(get(cache, 2)).toEqual(value);
  },
);

test("oversized keys and values are not cached, and a tiny cache holds nothing", () => {
  const cache = cacheOf(16 * 1024);
  expect(read(cache, 1, new Uint8Array(1017))).toBe(false);
  expect(read(cache, 1, new Uint8Array(1016))).toBe(false);
  expect(read(cache, 1)).toBe(true);
  const large = cacheOf(4 * 1024 * 1024);
  const longest = 4095 - 4;
  large.add(keyOf(1, longest), { value: new Uint8Array(64 * 1024), expiresAt: 0 });
  large.add(keyOf(1, longest + 1), { value: VALUE, expiresAt: 0 });
  large.add(keyOf(2), { value: new Uint8Array(64 * 1024 + 1), expiresAt: 0 });
  expect(get(large, 1, longest)?.length).toBe(64 * 1024);
  expect(get(large, 1, longest + 1)).toBeUndefined();
  expect(get(large, 2)).toBeUndefined();
  const none = cacheOf(100);
  add(none, 1, new Uint8Array(1));
  expect(get(none, 1)).toBeUndefined();
});

test.each([20_000, 200_000])("a cache of %i bytes never returns an outdated value", (bound) => {
  const random = new SeededRandom(bound);
  const cache = cacheOf(bound);
  const newest = new Map<number, { value: Uint8Array; expiresAt: number }>();
  for (let step = 1; step <= 60_000; step++) {
    const number = 1 + random.nextInt(random.nextInt(2) === 0 ? 50 : 5000);
    // Keys of up to 40 bytes; values of which some keep their size.
    const key = keyOf(number, number % 37);
    const known = newest.get(number);
    const chance = random.nextInt(20);
    if (known === undefined || chance === 0) {
      const size = (number * 37 + (number % 3) * step) % 900;
      const expiresAt = random.nextInt(4) === 0 ? step * 2 ** 20 : 0;
      const version = { value: new Uint8Array(size).fill(step), expiresAt };
      newest.set(number, version);
      cache.replace(key, version);
    } else if (chance === 1) {
      newest.delete(number);
      cache.drop(key);
    }
    const address = cache.find(key);
    const version = newest.get(number);
    if (address !== 0) {
      assert.equal(cache.expiresAt(address), version?.expiresAt);
      assert.equal(Buffer.compare(cache.read(address, slab), version?.value ?? VALUE), 0);
    } else if (version !== undefined) {
      if (chance < 10) cache.add(key, version);
      else cache.addToFreeRoom(key, version);
    }
    assert.ok(cache.bytes <= bound, "cache.bytes <= bound");
  }
  expect(cache.hits).toBeGreaterThan(10_000);
});

test("a lookup in an empty cache does not build its index", () => {
  const allocations = vi.spyOn(MemoryBudget.prototype, "take");
  const cache = cacheOf(1024 * 1024);
  expect(cache.isEmpty).toBe(true);
  expect(cache.find(keyOf(1))).toBe(0);
  expect(allocations).not.toHaveBeenCalled();
  allocations.mockRestore();
});
