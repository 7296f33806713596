import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../testing/index.js";
import { createLocation } from "../location.js";
import { TableReader, TableWriter } from "../tables/table-image.js";
import { Keydir } from "./keydir.js";
import { LEAF_RECORDS } from "./leaf.js";

const keyOf = (number: number): string => String(number).padStart(600, "-");

function restoredCopyOf(keydir: Keydir): Keydir {
  const tables = new TableWriter();
  keydir.image.freeze(tables, Number.POSITIVE_INFINITY);
  const bytes = Buffer.concat(tables.blocks.map((block) => block.bytes));
  const reader = new TableReader(Float64Array.from(tables.numbers), 0, {
    read: (into, position) => into.set(bytes.subarray(position, position + into.length)),
  });
  const copy = new Keydir({ random: new SeededRandom(2) });
  copy.restore(reader);
  for (const _step of copy.image.restoreFrozen(reader));
  for (const _step of copy.image.readRest());
  return copy;
}

/** The newest keys overflow a leaf, so placing them frees its deleted keys and moves long ones. */
function withUnplacedKeys() {
  const keydir = new Keydir({ random: new SeededRandom(1) });
  const keys = new Set<string>();
  let sequence = 0;
  const put = (number: number): void => {
    keydir.set(keyOf(number), { ...createLocation(), fileId: 1, size: 30, sequence: ++sequence });
    keys.add(keyOf(number));
  };
  const remove = (number: number): void => {
    keydir.delete(keyOf(number), ++sequence);
    keys.delete(keyOf(number));
  };
  for (let number = 0; number < LEAF_RECORDS; number++) put(number);
  for (let round = 0; round < 3; round++) {
    const first = (round + 1) * LEAF_RECORDS;
    for (const key of [...keys].filter((_, index) => index % 10 < 3)) {
      remove(Number(key.replaceAll("-", "")));
    }
    const room = round === 2 ? 10 : LEAF_RECORDS - keys.size;
    for (let number = first; number < first + room; number++) put(number);
  }
  return { keydir, keys };
}

describe("an index that is saved before its newest keys are placed in the key order", () => {
  test("restores with every key", () => {
    const { keydir, keys } = withUnplacedKeys();
    const copy = restoredCopyOf(keydir);
    expect([...keys].filter((key) => !copy.has(key)).length).toBe(0);
    expect(copy.usedBytes).toBe(keydir.usedBytes);
  });

  test("gives all memory back once its keys are deleted", () => {
    const { keydir, keys } = withUnplacedKeys();
    const copy = restoredCopyOf(keydir);
    for (const key of keys) copy.delete(key, copy.highestSequence + 1);
    expect(copy.image.shrink()).toBe(true);
    expect(copy.usedBytes).toBe(0);
  });
});
