import { createHash } from "node:crypto";
import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { ShardChecksums } from "./shard-checksums.js";
import type { StoreView } from "./store/shard-store.js";

const RECORD = { key: Uint8Array.of(7), value: Uint8Array.of(8, 9) };
const HASHED = Uint8Array.of(1, 0, 0, 0, 2, 0, 0, 0, 7, 8, 9);

/** Digests records that each block for `readMs`. */
async function digest(records: number, readMs: number) {
  const clock = new ManualClock();
  const slicesMs: number[] = [];
  let sliceMs = 0;
  function* entriesSync(): Generator<typeof RECORD> {
    for (let at = 0; at < records; at += 1) {
      clock.stall(readMs);
      sliceMs += readMs;
      yield RECORD;
    }
  }
  const checksums = new ShardChecksums({
    monotonicMs: () => clock.monotonicMs(),
    schedule(delayMs, callback) {
      slicesMs.push(sliceMs);
      sliceMs = 0;
      clock.stall(delayMs);
      queueMicrotask(callback);
      return () => undefined;
    },
  });
  const startMs = clock.monotonicMs();
  checksums.begin(1, { isOpen: true, entriesSync, release() {} } as unknown as StoreView);
  const { sha256, busyMs } = (await checksums.of(1))!;
  const longestMs = Math.max(sliceMs, ...slicesMs);
  return { sha256, busyMs, longestMs, totalMs: clock.monotonicMs() - startMs };
}

test("a digest of small records blocks the event loop only briefly", async () => {
  const { sha256, longestMs } = await digest(20_000, 1 / 64);
  const expected = createHash("sha256").update(Buffer.alloc(20_000 * HASHED.length, HASHED));
  expect(sha256).toBe(expected.digest("hex"));
  expect(longestMs).toBeLessThan(2);
});

test("a throttled checksum that needs five minutes of reading finishes within an audit's ten minutes", async () => {
  const { longestMs, totalMs } = await digest(300_000, 1);
  expect(totalMs).toBeLessThan(600_000);
  expect(longestMs).toBeLessThanOrEqual(25);
});

test("a digest reports the time of its reading, without its pauses or a standstill", async () => {
  expect((await digest(640, 1 / 64)).busyMs).toBe(10);
  expect((await digest(1, 60_000)).busyMs).toBe(100);
});
