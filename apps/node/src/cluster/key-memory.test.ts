import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { KeyMemory, usualKeyMemory } from "./key-memory.js";

const MIB = 1024 * 1024;

function storeOf(keydirBytes: number, keys: number) {
  const status = () => ({ keys: store.keys, liveBytes: store.keys * 1_000 });
  const store: { keydirBytes: number; keys: number } = { keydirBytes, keys };
  return Object.assign(store, { status });
}

test("keys may take half of the container's memory, or of the machine's where nothing bounds it", () => {
  expect(usualKeyMemory(64 * MIB, 16 * MIB)).toBe(8 * MIB);
  expect(usualKeyMemory(64 * MIB, 0)).toBe(32 * MIB);
  expect(usualKeyMemory(64 * MIB, 2 ** 53)).toBe(32 * MIB);
});

test("it is full when the stores of all replicas together are, and not for what an empty one takes", () => {
  const clock = new ManualClock();
  const stores = [storeOf(4 * MIB, 50_000), storeOf(4 * MIB, 50_000)];
  const memory = new KeyMemory(clock, () => stores, 2 * MIB);
  expect(memory).toMatchObject({ usedBytes: 0, isFull: false });
  for (const store of stores) store.keydirBytes = 5 * MIB;
  clock.advance(1_000);
  expect(memory).toMatchObject({ usedBytes: 2 * MIB, isFull: true });
});

test("deleted keys make room, though a store keeps their places for the next ones", () => {
  const clock = new ManualClock();
  const store = storeOf(64 * MIB, 1_000_000);
  const memory = new KeyMemory(clock, () => [store], 60 * MIB);
  const isFullWith = (keys: number): boolean => {
    store.keys = keys;
    clock.advance(1_000);
    return memory.isFull;
  };
  expect([1_000_000, 900_000, 1_000_000].map(isFullWith)).toEqual([true, false, true]);
});

test("a store without keys has room, whatever it held before anybody looked", () => {
  expect(new KeyMemory(new ManualClock(), () => [storeOf(64 * MIB, 0)], MIB).usedBytes).toBe(0);
});
