import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { memoryPlanOf } from "../../model/settings/memory-settings.js";
import { KeyMemory } from "./key-memory.js";

test("keys may take half of the memory", () => {
  expect(memoryPlanOf({}, 64).keyBytes).toBe(32);
});

test("it is full while the keys of all replicas together reach the limit", () => {
  const clock = new ManualClock();
  const replica = { keyMemoryBytes: 0 };
  const memory = new KeyMemory(clock, () => [replica, replica], 100);
  for (const bytes of [0, 50, 49, 50]) {
    replica.keyMemoryBytes = bytes;
    clock.advance(1_000);
    expect(memory).toMatchObject({ usedBytes: 2 * bytes, isFull: bytes === 50 });
  }
});
