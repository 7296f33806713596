import { expect, test } from "vitest";
import { retentionOf } from "./log-retention.js";

const MIB = 1024 ** 2;

test("a node's replicas share its allowance for logs", () => {
  const large = { keys: 1e8, liveBytes: 8_192 * MIB };
  expect([0, 1, 16].map((replicas) => retentionOf(large, replicas))).toEqual([
    { everyBytes: 1_024 * MIB, everyEntries: 1_600_000 },
    { everyBytes: 1_024 * MIB, everyEntries: 1_600_000 },
    { everyBytes: 64 * MIB, everyEntries: 100_000 },
  ]);
});

test("a log grows no larger than its shard", () => {
  expect(retentionOf({ keys: 300_000, liveBytes: 384 * MIB }, 1)).toEqual({
    everyBytes: 384 * MIB,
    everyEntries: 300_000,
  });
});
