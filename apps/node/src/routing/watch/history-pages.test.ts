import { setImmediate } from "node:timers/promises";
import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { MemoryBudget, Reservation } from "../../model/memory-budget.js";
import type { ChangesCall } from "../peer-bodies.js";
import { HistoryFeeds } from "./history-feed.js";
import { HistoryReader } from "./history-reader.js";

const MIB = 1024 * 1024;
const CHANGE = { keyspace: 1, key: Uint8Array.of(1), value: Buffer.alloc(MIB), revision: 1 };
const READS = 7;

function createReader({ roundTripMs = 30, budgetBytes = 64 * MIB } = {}) {
  const clock = new ManualClock();
  const asked: number[] = [];
  const changes = async (_node: number, sent: ChangesCall) => {
    if (asked.length === READS) return new Promise(() => {});
    const { from, pages = 1 } = sent;
    asked.push(pages);
    clock.advance(roundTripMs);
    const all = Array.from({ length: pages }, () => CHANGE);
    return { type: "changes", changes: all, progress: Number(from) + pages };
  };
  const view = {
    nodeNumber: 1,
    map: { shards: [{ shard: 0, start: "0".repeat(16) }] },
  };
  const deps = { view, clock, routes: { any: () => 2 }, access: { changes } };
  const memory = new Reservation(new MemoryBudget(budgetBytes, clock), "client");
  return { reader: new HistoryReader(deps as never), memory, asked };
}

async function catchUp(options: Parameters<typeof createReader>[0]): Promise<number[]> {
  const { reader, memory, asked } = createReader(options);
  for (let from = 0; from < READS; from += 1)
    await reader.read(0, from, 0, new AbortController().signal, { memory });
  memory.resize(0);
  expect(memory.budget.heldBytes).toBe(0);
  return asked;
}

test("a watch that is behind reads more pages from a distant replica, as memory allows", async () => {
  expect(await catchUp({})).toEqual([1, 1, 1, 2, 4, 4, 4]);
  expect(await catchUp({ budgetBytes: 16 * MIB })).toEqual([1, 1, 1, 2, 2, 2, 2]);
});

test("a watch reads single pages from a nearby replica", async () => {
  expect(await catchUp({ roundTripMs: 1 })).toEqual([1, 1, 1, 1, 1, 1, 1]);
});

test("a feed that falls behind reads more pages with the memory of a member", async () => {
  const { reader, memory, asked } = createReader();
  new HistoryFeeds(reader).join({ shard: 0, at: 0, memory, take: () => true, leave: () => {} });
  await setImmediate();
  expect(asked).toEqual([1, 1, 1, 1, 2, 4, 4]);
});
