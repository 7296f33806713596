import { GCProfiler, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { ChurnMap, ChurnSet } from "./churn-map.js";
import { SeededRandom } from "./testing/seeded-random.js";

test("a ChurnMap has the same entries and order as a Map after many random operations", () => {
  const random = new SeededRandom(1);
  const [churned, model] = [new ChurnMap<number, number>(), new Map<number, number>()];
  for (let step = 1; step <= 20_000; step += 1) {
    const key = random.nextInt(1_000);
    expect([churned.has(key), churned.get(key)]).toEqual([model.has(key), model.get(key)]);
    if (random.nextInt(2) === 0) expect(churned.delete(key)).toBe(model.delete(key));
    else for (const map of [churned, model]) map.set(key, step);
    if (step % 7_000 === 0) for (const map of [churned, model]) map.clear();
  }
  expect(churned.size).toBe(model.size);
  expect(churned.entries()).toEqual([...model]);
  expect([churned.keys(), churned.values()]).toEqual([[...model.keys()], [...model.values()]]);
});

test("a loop that deletes items while iterating visits each item once", () => {
  const items = Array.from({ length: 2_000 }, (_, at) => at);
  const set = new ChurnSet<number>();
  for (const item of items) set.add(item);
  expect(set.values().filter((item) => set.delete(item))).toEqual(items);
  expect(set.size).toBe(0);
});

test("short-lived items in a long-lived ChurnSet are not promoted to V8's old generation", () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const set = new ChurnSet<number[]>();
  const pattern = Array.from({ length: 100 }, (_, at) => at);
  const underWay = Array.from({ length: 64 }, () => pattern);
  collect();
  collect();
  const profiler = new GCProfiler();
  profiler.start();
  const [items, leastItemBytes] = [200_000, pattern.length * 4];
  for (let at = 0; at < items; at += 1) {
    const item = [...pattern];
    set.delete(underWay[at % 64] ?? []);
    set.add(item);
    underWay[at % 64] = item;
  }
  let promotedBytes = 0;
  for (const { beforeGC, afterGC } of profiler.stop().statistics) {
    const [before = 0, after = 0] = [beforeGC, afterGC].map(
      ({ heapSpaceStatistics: spaces }) =>
        spaces.find(({ spaceName }) => spaceName === "old_space")?.spaceUsedSize,
    );
    promotedBytes += Math.max(0, after - before);
  }
  expect(promotedBytes).toBeLessThan((items * leastItemBytes) / 10);
});
