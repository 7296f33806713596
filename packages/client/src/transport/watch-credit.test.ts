import { expect, test } from "vitest";
import { CREDIT_BYTES, SHARED_CREDIT_BYTES, WatchCredit } from "./watch-credit.js";

const FRAME_BYTES = 64 * 1024;

function createStream() {
  const time = { nowMs: 0 };
  const shared = { clock: { monotonicMs: () => time.nowMs }, freeBytes: SHARED_CREDIT_BYTES };
  const watch = () => {
    const credit = new WatchCredit(shared);
    let window = CREDIT_BYTES;
    /** @returns what the server may send afterwards */
    const read = (frames: number, { msPerFrame = 1, waits = true } = {}) => {
      for (let frame = 0; frame < frames; frame += 1) {
        time.nowMs += msPerFrame;
        if (waits) credit.onWait();
        window += credit.onRead(FRAME_BYTES) - FRAME_BYTES;
      }
      return window;
    };
    return { credit, read };
  };
  return { shared, watch };
}

test("a watch's flow control window grows for a fast reader, and shrinks when the reader slows down", () => {
  const { read } = createStream().watch();
  expect(read(500)).toBe(CREDIT_BYTES + SHARED_CREDIT_BYTES / 2);
  const slow = read(1_000, { msPerFrame: 600 });
  expect(slow).toBeLessThanOrEqual(CREDIT_BYTES);
  expect(slow).toBeGreaterThan(CREDIT_BYTES / 2);
});

test("a watch reader that never waits for frames keeps its initial flow control window", () => {
  expect(createStream().watch().read(500, { waits: false })).toBe(CREDIT_BYTES);
});

test("the watches of a stream share a bounded flow control credit, and release it when they end", () => {
  const { shared, watch } = createStream();
  const watches = Array.from({ length: 50 }, watch);
  const extra = watches.reduce((sum, { read }) => sum + read(500) - CREDIT_BYTES, 0);
  expect(extra).toBeLessThanOrEqual(SHARED_CREDIT_BYTES);
  for (const { credit, read } of watches) {
    credit.release();
    read(10);
  }
  expect(shared.freeBytes).toBe(SHARED_CREDIT_BYTES);
});
