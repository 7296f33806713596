import { expect, test } from "vitest";
import { SeededRandom } from "../../testing/index.js";
import { createLocation } from "../location.js";
import { TableReader, TableWriter } from "../tables/table-image.js";
import { Keydir } from "./keydir.js";

function savedNumbers(): number[] {
  const keydir = new Keydir({ random: new SeededRandom(1) });
  for (let sequence = 1; sequence <= 12_000; sequence++) {
    const key = `${(sequence * 7919) % 12_000}`.repeat(sequence % 9 === 0 ? 6 : 1);
    const expiresAt = sequence % 5 === 0 ? 1e12 : 0;
    keydir.set(key, { ...createLocation(), fileId: 1, sequence, size: 30, expiresAt });
  }
  for (const _step of keydir.tables.prepare());
  const image = new TableWriter();
  keydir.save(image);
  return image.numbers;
}

test("invalid numbers in an index image are refused, without a hang or a crash", () => {
  const numbers = savedNumbers();
  const source = { read: () => undefined };
  let refused = 0;
  for (const at of numbers.keys()) {
    for (const wrong of [Number.POSITIVE_INFINITY, Number.NaN, 2 ** 53, -1, 0, 0.5]) {
      const changed = Float64Array.from(numbers);
      changed[at] = wrong;
      const keydir = new Keydir({ random: new SeededRandom(1) });
      try {
        keydir.restore(new TableReader(changed, 0, source));
        // What was taken for sound must at least take a key.
        keydir.set("fresh", { ...createLocation(), fileId: 1, sequence: 2 ** 50, size: 30 });
      } catch (error) {
        expect(error).toBeInstanceOf(RangeError);
        refused++;
      }
    }
  }
  expect(refused).toBeGreaterThan(numbers.length);
});
