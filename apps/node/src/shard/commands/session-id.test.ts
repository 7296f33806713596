import { expect, test } from "vitest";
import { STAMP_LIMIT, stampOf, withStamp } from "./session-id.js";

test("a timestamped session ID has the same length as in earlier releases, and other IDs have no timestamp", () => {
  const random = Buffer.alloc(16, 7);
  const id = withStamp(random, STAMP_LIMIT - 1);
  expect([id.length, stampOf(id)]).toEqual([16, STAMP_LIMIT - 1]);
  const others = [random, Buffer.alloc(16), id.subarray(1), withStamp(random, STAMP_LIMIT)];
  expect(others.map(stampOf)).toEqual([undefined, undefined, undefined, undefined]);
});
