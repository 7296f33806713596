import { expect, test } from "vitest";
import { RecentCalls } from "./recent-calls.js";

test("call rates and percentiles cover the last minute, while the total covers all calls", () => {
  let nowMs = 7_000;
  const calls = new RecentCalls({ monotonicMs: () => nowMs });
  for (let call = 0; call < 100; call += 1) {
    const startMs = calls.nowMs();
    nowMs += call < 98 ? 1 : 500;
    calls.record(startMs, call === 99);
  }
  const latency = { meanMicros: 10_980, medianMicros: 1024, p99Micros: 524_288 };
  const busy = { total: 100, calls: 100, failed: 1, ...latency };
  expect(calls.summary()).toEqual({ ...busy, windowMs: 1098 });
  nowMs = 66_999;
  expect(calls.summary()).toEqual({ ...busy, windowMs: 59_999 });
  nowMs += 1;
  const idle = { calls: 0, failed: 0, meanMicros: 0, medianMicros: 0, p99Micros: 0 };
  expect(calls.summary()).toEqual({ ...idle, total: 100, windowMs: 55_000 });
});
