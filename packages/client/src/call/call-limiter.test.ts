import { ChurnSet } from "@titan/platform";
import { expect, test } from "vitest";
import { CallScope, nothing } from "../model/call-scope.js";
import { CallLimiter } from "./call-limiter.js";

const never = new AbortController().signal;

test("free concurrency slots are granted at once, and waiting calls get theirs in queue order", async () => {
  const limiter = new CallLimiter(2, 10);
  expect([limiter.tryAcquire(), limiter.tryAcquire(), limiter.tryAcquire()]).toEqual([
    true,
    true,
    false,
  ]);
  const order: string[] = [];
  const waits = ["a", "b", "c"].map((name) => limiter.wait(never).then(() => order.push(name)));
  expect(limiter.load()).toEqual({ running: 2, waiting: 3 });
  limiter.release();
  limiter.release();
  limiter.release();
  await Promise.all(waits);
  expect(order).toEqual(["a", "b", "c"]);
  expect(limiter.load()).toEqual({ running: 2, waiting: 0 });
});

test("a later caller cannot steal a slot that is being handed over", () => {
  const limiter = new CallLimiter(1, 1);
  limiter.tryAcquire();
  void limiter.wait(never);
  limiter.release();
  expect(limiter.tryAcquire()).toBe(false);
  limiter.release();
  expect(limiter.tryAcquire()).toBe(true);
});

test("a caller that leaves the queue frees its place and gets no slot", async () => {
  const limiter = new CallLimiter(1, 1);
  limiter.tryAcquire();
  const stop = new AbortController();
  const left = limiter.wait(stop.signal);
  expect(limiter.hasRoom()).toBe(false);
  stop.abort(new Error("enough"));
  await expect(left).rejects.toThrow("enough");
  expect(limiter.hasRoom()).toBe(true);
  limiter.release();
  expect(limiter.load()).toEqual({ running: 0, waiting: 0 });
  await expect(limiter.wait(stop.signal)).rejects.toThrow("enough");
  expect(limiter.load().waiting).toBe(0);
});

test("a cancelled call leaves the queue from any position, unless it already has a slot", async () => {
  const limiter = new CallLimiter(1, 10);
  limiter.tryAcquire();
  const clock = { monotonicMs: () => 0, schedule: () => nothing };
  const scopes = [0, 1, 2, 3].map(() => new CallScope(clock, 1_000, undefined, new ChurnSet()));
  const waits = Promise.allSettled(scopes.map((scope) => limiter.wait(scope)));
  limiter.release();
  for (const at of [0, 2]) scopes[at]?.close();
  expect(limiter.load()).toEqual({ running: 1, waiting: 2 });
  limiter.release();
  limiter.release();
  const outcomes = (await waits).map(({ status }) => status);
  expect(outcomes).toEqual(["fulfilled", "fulfilled", "rejected", "fulfilled"]);
  expect(limiter.load()).toEqual({ running: 1, waiting: 0 });
});
