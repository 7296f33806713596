import assert from "node:assert/strict";
import { SeededRandom } from "@titan/platform/testing";
import { expect, test } from "vitest";
import { HoldIndex } from "./hold-index.js";
import { AFTER_ALL_KEYS, SortedMap, type TextSpan } from "./sorted-map.js";

const { TITAN_SEED = "1" } = process.env;
const ALL = { from: "", to: AFTER_ALL_KEYS };

class Queue {
  readonly keys = new SortedMap<string, string>();
  readonly holds = new HoldIndex();
  listed = 0;

  put(key: string): void {
    this.keys.set(key, key);
    this.holds.release(key);
  }

  free(span: TextSpan, reverse: boolean): Generator<string, void> {
    return this.holds.freeKeys(span, reverse, { keysIn: (part) => this.#list(part, reverse) });
  }

  *#list({ from, to }: TextSpan, reverse: boolean): Generator<string> {
    for (const key of this.keys.within(from, to, reverse)) {
      this.listed += 1;
      yield key;
    }
  }
}

test(`the hold index lists the same unheld keys as a reference Map (seed ${TITAN_SEED})`, () => {
  const random = new SeededRandom(Number(TITAN_SEED));
  const anyKey = () => `${random.nextInt(800)}${"\0".repeat(random.nextInt(2))}`;
  const queue = new Queue();
  const heldUntil = new Map<string, number>();
  for (let nowMs = 0; nowMs < 600; nowMs++) {
    for (const key of [anyKey(), anyKey(), anyKey()]) {
      queue.put(key);
      heldUntil.set(key, 0);
    }
    const deleted = anyKey();
    queue.keys.delete(deleted);
    heldUntil.delete(deleted);
    queue.holds.expire(nowMs);
    const { from, to } = random.nextInt(3) === 0 ? ALL : { from: anyKey(), to: anyKey() };
    const reverse = random.nextInt(2) === 0;
    const free = [...heldUntil].filter(([key, ms]) => ms <= nowMs && from <= key && key < to);
    const keys = free.map(([key]) => key).sort();
    assert.deepEqual([...queue.free({ from, to }, reverse)], reverse ? keys.reverse() : keys);
    for (const key of keys.slice(0, 20)) {
      const untilMs = nowMs + random.nextInt(200);
      heldUntil.set(key, untilMs);
      queue.holds.hold(key, untilMs);
    }
  }
});

test.each([false, true])(
  "a put among held keys does not cause the held keys to be scanned again (reverse: %s)",
  (reverse) => {
    const queue = new Queue();
    for (let at = 0; at < 2000; at++) {
      const key = `${(at * 7919) % 2000}`;
      queue.put(key);
      const [first] = queue.free(ALL, reverse);
      assert.equal(first, key);
      queue.holds.hold(key, 1);
    }
    expect(queue.listed).toBeLessThan(2000 * 6);
  },
);

test("a key that is added during an iteration of unheld keys appears in the next iteration", () => {
  const queue = new Queue();
  for (const key of "abd") queue.put(key);
  for (const key of "bd") queue.holds.hold(key, 1);
  for (const _ of queue.holds.freeKeys(ALL, false, { keysIn: () => "abd" })) queue.put("c");
  expect([...queue.free(ALL, false)]).toEqual(["a", "c"]);
});
