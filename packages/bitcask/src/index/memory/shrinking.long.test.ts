/** The memory of deleted short keys is released when long keys need it. */
import assert from "node:assert/strict";
import { SeededRandom } from "@titan/platform/testing";
import { expect, test } from "vitest";
import { createLocation } from "../location.js";
import { Keydir } from "./keydir.js";

const MAX_BYTES = 6 * 1024 * 1024;

function rig(ordered: boolean) {
  const keydir = new Keydir({ random: new SeededRandom(1) }, { maxBytes: MAX_BYTES, ordered });
  const model = new Map<string, number>();
  let sequence = 0;
  const fill = (keyOf: (number: number) => string): void => {
    for (
      let key = keyOf(0), at = 0;
      keydir.hasRoomFor(1, keydir.extraBytes(key));
      key = keyOf(++at)
    ) {
      sequence += 1;
      keydir.set(key, { ...createLocation(), sequence, expiresAt: sequence % 3 ? 0 : sequence });
      model.set(key, sequence);
    }
  };
  // Every tenth key stays, so that no chunk of records becomes empty by itself.
  fill((at) => `${at}`.padEnd(at % 50 === 0 ? 30 : 8, "-"));
  for (const [at, key] of [...model.keys()].entries()) {
    if (at % 10 === 0) continue;
    keydir.delete(key, ++sequence);
    model.delete(key);
  }
  return {
    keydir,
    model,
    fillWithLongKeys: (name: string) => fill((at) => `${name}${at}`.padEnd(2000)),
  };
}

test.each([true, false])(
  "long keys reuse the index memory of deleted short keys (ordered: %s)",
  (ordered) => {
    const { keydir, model, fillWithLongKeys } = rig(ordered);
    fillWithLongKeys("long");
    expect(keydir.usedBytes).toBeGreaterThan(0.6 * MAX_BYTES);
    expect(keydir.allocatedBytes).toBeLessThan(1.25 * MAX_BYTES);
    const found = createLocation();
    for (const [key, sequence] of model) {
      assert.ok(keydir.get(key, found), key);
      assert.deepEqual([found.sequence, found.expiresAt], [sequence, sequence % 3 ? 0 : sequence]);
    }
    if (!ordered) return;
    const keys: string[] = [];
    for (const cursor = keydir.cursor(); cursor.next();)
      keys.push(Buffer.from(cursor.key()).toString());
    assert.deepEqual(keys, [...model.keys()].sort());
  },
);

test("long keys are refused while a snapshot keeps a full index from shrinking", () => {
  const { keydir, fillWithLongKeys } = rig(true);
  const snapshot = keydir.snapshot();
  fillWithLongKeys("first");
  const { size } = keydir;
  expect(keydir.allocatedBytes).toBeLessThan(1.25 * MAX_BYTES + 2 ** 20);
  snapshot.release();
  fillWithLongKeys("second");
  expect(keydir.size).toBeGreaterThan(size);
});

test("expired keys are still removed after shrinking the index has moved their records", () => {
  const { keydir, model, fillWithLongKeys } = rig(true);
  fillWithLongKeys("long");
  let sequence = keydir.highestSequence;
  for (const key of model.keys()) if (key.length > 16) keydir.delete(key, ++sequence);
  const lasting = [...model].filter(([key, written]) => key.length <= 16 && written % 3 !== 0);
  Array.from(keydir.expiries.forget(sequence, () => {}));
  expect(keydir.size).toBe(lasting.length);
});

test.each([
  [8, 2000],
  [2000, 2000],
  [200, 200],
])(
  "replacing keys of %i bytes with keys of %i exceeds the memory limit by at most a quarter",
  (first, next) => {
    const maxBytes = 16 * 2 ** 20;
    const random = new SeededRandom(2);
    const keydir = new Keydir({ random }, { maxBytes });
    let keys: string[] = [];
    let sequence = 0;
    const fill = (length: number): number => {
      const before = keys.length;
      for (;;) {
        const key = `${++sequence}`.padEnd(length, "-");
        if (!keydir.hasRoomFor(1, keydir.extraBytes(key))) return keys.length - before;
        keydir.set(key, { ...createLocation(), sequence });
        keys.push(key);
        assert.ok(keydir.allocatedBytes <= 1.25 * maxBytes + 2 * 2 ** 20);
      }
    };
    const capacity = fill(first);
    for (let round = 0; round < 6; round++) {
      keys = keys.filter(
        (key) => random.nextInt(5) > 0 || keydir.delete(key, ++sequence) === "none",
      );
      expect(fill(next)).toBeGreaterThan(0);
      if (first === next) expect(keys.length).toBeGreaterThanOrEqual(capacity);
    }
  },
);
