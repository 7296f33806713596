import { expect, test } from "vitest";
import { PageGrowth } from "./page-growth.js";

/** @returns the sizes of ten steps that take `msOf` each */
async function stepsOf(msOf: (pages: number, step: number) => number, pageBytes = 65_536) {
  const time = { nowMs: 0 };
  const growth = new PageGrowth({ monotonicMs: () => time.nowMs }, 65_536, 16);
  const sizes: number[] = [];
  const run = async (pages: number) => {
    time.nowMs += msOf(pages, sizes.push(pages));
    return pages * pageBytes;
  };
  while (sizes.length < 10) await growth.step(run, (bytes) => bytes);
  return sizes;
}

test("the pages per request of a high-latency transfer double up to their limit", async () => {
  expect(await stepsOf((pages) => 30 + pages)).toEqual([1, 1, 1, 2, 4, 8, 16, 16, 16, 16]);
});

test("requests stop growing once the round trip is a small part of their duration", async () => {
  expect((await stepsOf((pages) => 30 + 15 * pages)).at(-1)).toBe(8);
});

test("requests stay at one page with a low-latency peer, a slow link or small pages", async () => {
  expect(Math.max(...(await stepsOf(() => 2)))).toBe(1);
  expect(Math.max(...(await stepsOf(() => 500)))).toBe(1);
  expect(Math.max(...(await stepsOf(() => 30, 1_000)))).toBe(1);
});

test("partly filled requests grow only as far as their measured rate allows, and a failure resets the size", async () => {
  const time = { nowMs: 0 };
  const growth = new PageGrowth({ monotonicMs: () => time.nowMs }, 65_536, 64);
  for (let step = 0; step < 10; step += 1)
    await growth.step(
      async () => (time.nowMs += 110),
      () => 40_000,
    );
  expect(growth.pages).toBe(4);
  await expect(growth.step(() => Promise.reject(new Error("late")), Number)).rejects.toThrow(
    "late",
  );
  expect(growth.pages).toBe(1);
});

test("the pages per request decrease when the link slows down", async () => {
  expect((await stepsOf((_, step) => (step < 7 ? 30 : 900))).slice(6)).toEqual([16, 8, 4, 2]);
});

test("requests are sized to fit a short timeout, and concurrent requests share a long one", async () => {
  const time = { nowMs: 0 };
  const growth = new PageGrowth({ monotonicMs: () => time.nowMs }, 65_536, 64);
  const run = async (pages: number) => {
    time.nowMs += 30 + 12 * pages;
    return pages;
  };
  const step = (timeoutMs: number) => growth.step(run, (pages) => pages * 65_536, timeoutMs);
  for (let count = 0; count < 10; count += 1) expect(await step(100)).toBe(1);
  for (let count = 0; count < 10; count += 1) await step(2_000);
  expect(growth.pages).toBe(8);
  const sizes = await Promise.all(Array.from({ length: 32 }, () => step(2_000)));
  expect(12 * sizes.reduce((sum, pages) => sum + pages)).toBeLessThan(1_000);
});
