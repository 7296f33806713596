import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { SeededRandom, seedFrom } from "../../testing/index.js";
import { createLocation } from "../location.js";
import { TableWriter } from "../tables/table-image.js";
import { Keydir } from "./keydir.js";

const SEED = seedFrom(process.env, 1);

function subject() {
  const random = new SeededRandom(SEED);
  const keydir = new Keydir({ random });
  const location = { ...createLocation(), fileId: 1, position: 64, size: 30 };
  const keyOf = (number: number): string => String(number).padEnd(number % 3 ? 8 : 400, "-");
  const put = (number: number): void => {
    location.sequence += 1;
    location.expiresAt = number % 5 === 0 ? location.sequence : 0;
    keydir.set(keyOf(number), location);
  };
  const remove = (number: number) => keydir.delete(keyOf(number), ++location.sequence);
  const move = (number: number) =>
    keydir.relocate(keyOf(number), location, { ...location, fileId: 2 });
  const times = (count: number, change: (number: number) => unknown) => (): void => {
    for (let done = 0; done < count; done++) change(random.nextInt(30_000));
  };
  return { keydir, put, remove, move, times };
}

test(`no change of the index shows in a frozen view, TITAN_SEED=${SEED}`, () => {
  const { keydir, put, remove, move, times } = subject();
  let snapshot = keydir.snapshot();
  const scan = (): void => {
    for (const cursor = keydir.cursor(); cursor.next(););
  };
  const renew = (): void => {
    snapshot.release();
    assert.ok(keydir.usedBytes > 0);
    snapshot = keydir.snapshot();
  };
  // Small changes matter most: in large ones, another write may preserve the same page.
  const small = [renew, times(20, put), times(20, remove), times(20, move), scan, renew];
  const large = [3_000, 9_000, 25_000].map((count) => times(count, put));
  large.push(times(30_000, remove), times(40_000, remove), times(9_000, put));
  for (const [step, change] of large.flatMap((one) => [one, ...small]).entries()) {
    const tables = new TableWriter();
    const frozen = keydir.image.freeze(tables, Number.POSITIVE_INFINITY);
    const originals = tables.blocks.map((block) => [block, Buffer.from(block.bytes)] as const);
    change();
    for (const [block, original] of originals) {
      const seen = Buffer.alloc(original.length);
      frozen.take(block, seen);
      assert.ok(seen.equals(original), `step ${step}`);
    }
    expect(frozen.copiedBytes).toBe(0);
  }
});

test("a frozen index view is released when its copied blocks exceed the memory limit", () => {
  const { keydir, put, times } = subject();
  times(5_000, put)();
  const tables = new TableWriter();
  const frozen = keydir.image.freeze(tables, 65_536);
  times(1_000, (number) => {
    put(number);
    assert.ok(frozen.copiedBytes <= 65_536);
  })();
  for (const block of tables.blocks) {
    expect(() => frozen.take(block, Buffer.alloc(block.bytes.length))).toThrow(/released/);
  }
});
