import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { memoryPlanOf } from "../../model/settings/memory-settings.js";
import { KeyMemory } from "./key-memory.js";

test("the memory limit for keys is half of the available memory", () => {
  expect(memoryPlanOf({}, 64).keyBytes).toBe(32);
});

test("key memory is full while the keys of all replicas together reach the limit", () => {
  const clock = new ManualClock();
  const replica = { indexBytes: 0 };
  const memory = new KeyMemory(clock, () => [replica, replica], 100);
  for (const bytes of [0, 50, 49, 50]) {
    replica.indexBytes = bytes;
    clock.advance(1_000);
    expect(memory).toMatchObject({ usedBytes: 2 * bytes, isFull: bytes === 50 });
  }
});

test.each([
  { indexBytes: 700, retainedBytes: 200, ages: [60_000, 0], ended: [] },
  { indexBytes: 700, retainedBytes: 201, ages: [20_000, 60_000], ended: [10_000] },
  {
    indexBytes: 700,
    retainedBytes: 201,
    ages: [1_000, 60_000],
    ended: [30_000, 30_000],
    isExhausted: true,
  },
  { indexBytes: 700, retainedBytes: 200, ages: [60_000, 60_000], ended: [], isExhausted: true },
  { indexBytes: 900, retainedBytes: 100, ages: [60_000], ended: [] },
  { indexBytes: 900, retainedBytes: 101, ages: [6_000], ended: [5_000] },
])(
  "old key versions do not count as full key memory, but cause the oldest snapshots to close: %j",
  ({ ages, ended, isExhausted = false, ...store }) => {
    const memory = new KeyMemory(new ManualClock(), () => [store, undefined], 800);
    const asked: number[] = [];
    const freeMemory = (ageMs: number): void => void asked.push(ageMs);
    const holder = (oldestAgeMs = 0) => ({ oldestAgeMs, freeMemory });
    memory.govern(holder(ages[0]), holder(ages[1]), { isExhausted });
    expect([memory.isFull, asked]).toEqual([store.indexBytes >= 800, ended]);
  },
);
