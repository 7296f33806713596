import { ChurnSet } from "@titan/platform";
import type { GetClusterMapResponse } from "@titan/proto";
import { expect, test } from "vitest";
import { CallScope, nothing } from "../model/call-scope.js";
import { shardRangesOf } from "../routing/leader-routes.js";
import { CallSlots, type Slot } from "./call-slots.js";

const [LIMIT, SHARDS, SHARE] = [1_024, 16, 15];
const COMMON = LIMIT - (SHARDS + 1) * SHARE;
const shards = Array.from({ length: SHARDS }, (_, at) => ({
  start: at.toString(16).padEnd(16, "0"),
}));
const ranges = shardRangesOf({ shards });
const keys = Array.from({ length: 3 * LIMIT }, (_, at) => Buffer.from(`key-${at}`));
const keyOf = (shard: number) => keys.find((key) => ranges.rangeOf(key) === shard);
const clock = { monotonicMs: () => 0, schedule: () => nothing };
const scope = () => new CallScope(clock, 1_000, undefined, new ChurnSet());

function open(): CallSlots {
  const slots = new CallSlots(LIMIT, 100);
  slots.learn({ shards } as GetClusterMapResponse);
  return slots;
}

function takeAll(slots: CallSlots, shard: number): Slot[] {
  const key = keyOf(shard);
  return Array.from({ length: LIMIT }, () => slots.tryAcquire(key)).filter((slot) => !!slot);
}

test("responsive shards may use all concurrency slots except one kept for calls without a shard", () => {
  const slots = open();
  const round = (first: number) =>
    keys.slice(first, first + LIMIT).flatMap((key) => slots.tryAcquire(key) ?? []);
  for (const slot of round(0)) slot.release(true);
  expect(round(LIMIT)).toHaveLength(LIMIT - 1);
  expect(slots.tryAcquire(undefined)).toBeDefined();
  expect([keyOf(0), undefined].map((key) => slots.tryAcquire(key))).toEqual([undefined, undefined]);
});

test("unresponsive shards cannot take the concurrency slots reserved for a healthy shard", () => {
  const slots = open();
  for (let shard = 1; shard < SHARDS; shard += 1) takeAll(slots, shard);
  expect(takeAll(slots, 0)).toHaveLength(SHARE);
});

test("a responsive shard may use twice its reserved slots, until one of its calls fails", () => {
  const slots = open();
  for (const slot of takeAll(slots, 0)) slot.release(true);
  const held = takeAll(slots, 0);
  expect(held).toHaveLength(COMMON + 2 * SHARE);
  for (const slot of held) slot.release(false);
  expect(takeAll(slots, 0)).toHaveLength(COMMON + SHARE);
});

test("a freed reserved slot goes to the waiting shard that holds the fewest slots", async () => {
  const slots = open();
  for (let shard = 1; shard < SHARDS; shard += 1) {
    for (const slot of takeAll(slots, shard)) slot.release(true);
  }
  const held = shards.slice(1).map((_, at) => takeAll(slots, at + 1));
  expect(takeAll(slots, 0)).toHaveLength(1);
  const granted: number[] = [];
  const waits = [1, 0].map(async (shard) => {
    const slot = await slots.wait(keyOf(shard), scope());
    granted.push(shard);
    slot.release(true);
  });
  held[0]?.at(-1)?.release(true);
  await Promise.all(waits);
  expect(granted).toEqual([0, 1]);
});

test("when several shards stop responding, each other shard can still get a concurrency slot", async () => {
  const slots = open();
  const failing = shards.slice(1).map((_, at) => at + 1);
  for (const shard of failing) for (const slot of takeAll(slots, shard)) slot.release(true);
  const held = failing.flatMap((shard) => takeAll(slots, shard));
  expect(held).toHaveLength(LIMIT - 2);
  for (const shard of failing) void slots.wait(keyOf(shard), scope());
  for (const key of [keyOf(0), undefined, keyOf(0)]) {
    const slot = slots.tryAcquire(key);
    expect(slot).toBeDefined();
    const next = slots.wait(key, scope());
    slot?.release(true);
    (await next).release(true);
  }
});

test("shards created by a split get equal reserved slots within the same total limit", () => {
  const slots = new CallSlots(LIMIT, 100);
  const numbered = shards.map(({ start }, at) => ({
    start,
    shard: at % 2 ? 8 + (at >> 1) : at / 2,
  }));
  slots.learn({ shards: numbered.filter(({ shard }) => shard < 8) } as GetClusterMapResponse);
  slots.learn({ shards: numbered } as GetClusterMapResponse);
  const taken = shards.map((_, position) => takeAll(slots, position).length);
  expect(new Set(taken.slice(1)).size).toBe(1);
  expect(taken[1]).toBeGreaterThan(0);
  expect(taken.reduce((sum, count) => sum + count)).toBeLessThan(LIMIT);
});
