import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { KeyProbe } from "../../index/keys/key-probe.js";
import { createDefaultBudget, GhostTable } from "./cache-budget.js";
import { ReadSlab } from "./read-slab.js";
import { ValueCache } from "./value-cache.js";

const MIB = 1024 * 1024;
const MACHINE = { memoryBytes: 64 * MIB, isMainThread: true, residentBytes: () => 0 };
const probe = new KeyProbe({ k0: 1, k1: 2 });
const slab = new ReadSlab();

/** Reads keys as a store does whose values have 8,000 bytes of `mark`. @returns the hits */
function read(cache: ValueCache, mark: number, count: number, from = 0): number {
  const value = Buffer.alloc(8000, mark);
  const { hits } = cache;
  for (let key = from; key < from + count; key++) {
    probe.load(String(key));
    const address = cache.find(probe);
    if (address === 0) cache.add(probe, { value, expiresAt: 0 });
    else assert.ok(value.equals(cache.read(address, slab)));
  }
  return cache.hits - hits;
}

function cachesOf(count: number, machine = MACHINE) {
  const budget = createDefaultBudget(machine);
  const caches = Array.from({ length: count }, () => new ValueCache(budget, probe));
  return caches as [ValueCache, ValueCache, ...ValueCache[]];
}

test("any number of caches stay within a sixteenth of the memory, each with its own values", () => {
  const caches = cachesOf(50);
  for (let turn = 0; turn < 200; turn++) {
    const index = (turn * turn) % caches.length;
    for (const count of [40, 20]) read(caches[index] as ValueCache, index, count, turn % 7);
    assert.ok(caches.reduce((sum, { bytes }) => sum + bytes, 0) <= 4 * MIB);
  }
});

test("memory moves from an idle cache to a busy one, but values in use stay", () => {
  const [first, second] = cachesOf(2);
  read(first, 1, 400);
  for (let round = 0; round < 20; round++) {
    expect(read(first, 1, 20)).toBe(20);
    read(second, 2, 100, round * 100);
  }
  expect(second.bytes).toBeGreaterThan(3 * MIB);
  second.clear();
  read(first, 1, 450);
  expect(read(first, 1, 450)).toBe(450);
});

test.each([
  ["in a worker thread", { isMainThread: false }, MIB],
  ["when the process takes half of the memory", { residentBytes: () => 32 * MIB }, 2 * MIB],
])("the cache is smaller %s", (_, change, bytes) => {
  const [cache] = cachesOf(1, { ...MACHINE, ...change });
  read(cache, 1, 600);
  expect(cache.bytes).toBeLessThanOrEqual(bytes);
  expect(read(cache, 1, 50, 550)).toBe(50);
});

test("the cache's ghost table remembers a key's hash until it is taken out", () => {
  const ghosts = new GhostTable(1000);
  expect(ghosts.takeOut(0x1234_5678)).toBe(false);
  ghosts.add(0x1234_5678);
  expect(ghosts.takeOut(0x1234_5679)).toBe(false);
  expect(ghosts.takeOut(0x1234_5678)).toBe(true);
  expect(ghosts.takeOut(0x1234_5678)).toBe(false);
});

test("an empty ghost table contains no hash", () => {
  const ghosts = new GhostTable(1000);
  expect(ghosts.takeOut(0)).toBe(false);
  ghosts.add(0x1234_5678);
  expect(ghosts.takeOut(0)).toBe(false);
});
