import { expect, test } from "vitest";
import { SeededRandom } from "../../testing/index.js";
import { createLocation } from "../location.js";
import { Keydir } from "./keydir.js";

test("retainedBytes counts only the memory that a snapshot holds beyond the current keys", () => {
  const keydir = new Keydir({ random: new SeededRandom(1) });
  let sequence = 0;
  const keyOf = (name: string): string => name.repeat(100);
  const put = (name: string) =>
    keydir.set(keyOf(name), { ...createLocation(), fileId: 1, size: 200, sequence: ++sequence });
  const remove = (name: string) => keydir.delete(keyOf(name), ++sequence);
  put("a");
  const keyBytes = keydir.usedBytes;
  const keys = (): number => (keydir.usedBytes - keydir.retainedBytes) / keyBytes;
  put("b");
  put("c");
  const snapshot = keydir.snapshot();
  put("a");
  remove("b");
  remove("c");
  expect([keys(), keydir.retainedBytes]).toEqual([1, 3 * 64 + 2 * keyBytes]);
  put("c");
  expect(keys()).toBe(2);
  snapshot.release();
  expect([keys(), keydir.retainedBytes]).toEqual([2, 0]);
});
