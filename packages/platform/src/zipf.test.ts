import { expect, test } from "vitest";
import { SeededRandom, seedFrom } from "./testing/seeded-random.js";
import { zipf } from "./zipf.js";

const DRAWS = 200_000;

test.each([1, 2, 3, 10, 1_000])(
  "each of %d ranks is drawn with a frequency proportional to 1/rank^0.99",
  (count) => {
    const random = new SeededRandom(seedFrom(process.env, 1));
    const draw = zipf(count, random);
    const seen = new Float64Array(count);
    for (let at = 0; at < DRAWS; at += 1) {
      const item = draw();
      seen[item] = (seen[item] ?? 0) + 1;
    }
    // The slow and obvious twin: the law itself.
    const weights = Array.from({ length: count }, (_, at) => (at + 1) ** -0.99);
    const sum = weights.reduce((a, b) => a + b);
    const counted = seen.reduce((a, b) => a + b);
    expect(counted, "every draw is an item").toBe(DRAWS);
    for (const [item, weight] of weights.entries()) {
      const expected = (DRAWS * weight) / sum;
      // Six standard deviations: by chance less than once in a hundred million.
      const off = Math.abs((seen[item] ?? 0) - expected);
      expect(off, `item ${item}, seed ${random.seed}`).toBeLessThanOrEqual(6 * Math.sqrt(expected));
    }
  },
);
