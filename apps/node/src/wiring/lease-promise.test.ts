import { MemoryFileSystem } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { waitOutEarlierPromises } from "./open-data.js";

test("a node that restarts with shorter leases, or none, waits until its earlier leases have expired", async () => {
  const waits: number[] = [];
  const schedule = (delayMs: number, callback: () => void) => {
    waits.push(delayMs);
    callback();
    return () => undefined;
  };
  const clock = { schedule, monotonicMs: () => 0, wallMs: () => 0 };
  const ports = { fileSystem: new MemoryFileSystem(), clock };
  for (const promiseMs of [0, 500, 5_000, 5_000, 1_000, 0, 0]) {
    await waitOutEarlierPromises(ports, "/", promiseMs);
  }
  expect(waits).toEqual([5_000, 1_000]);
});
