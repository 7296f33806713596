import { isWithin, type KeySpan } from "@titan/platform";
import { SeededRandom } from "@titan/raft/testing";
import { expect, test } from "vitest";
import { toKeySpan } from "../../src/routing/scan-range.js";
import { SpanIndex } from "../../src/routing/watch/span-index.js";

const NOTHING = new Uint8Array(0);

/** Of few letters, so that many spans meet. */
function someKey(random: SeededRandom, most: number): Buffer {
  return Buffer.from(
    Array.from({ length: random.nextInt(most + 1) }, () => random.nextInt(3) * 127),
  );
}

function someSpan(random: SeededRandom): KeySpan | undefined {
  const key = someKey(random, 3);
  switch (random.nextInt(3)) {
    case 0:
      return { from: key, to: Buffer.concat([key, Buffer.of(0)]) };
    case 1:
      return toKeySpan({ prefix: key, start: NOTHING, end: NOTHING });
    default:
      return toKeySpan({ prefix: NOTHING, start: key, end: someKey(random, 3) });
  }
}

test("finds exactly those whose keys, prefixes and ranges hold a key, while they come and go", () => {
  const random = new SeededRandom(Number(process.env["TITAN_SEED"] ?? 7));
  const index = new SpanIndex<number>();
  const all = new Map<number, KeySpan>();
  for (let step = 0; step < 1_500; step += 1) {
    const [first] = all;
    const span = someSpan(random);
    if (first !== undefined && random.nextInt(100) < all.size) {
      index.delete(first[1], first[0]);
      all.delete(first[0]);
    } else if (span !== undefined) {
      index.add(span, step);
      all.set(step, span);
    }
    const key = someKey(random, 4);
    const within = [...all].filter(([, one]) => isWithin(one, key)).map(([item]) => item);
    expect(index.find(key).toSorted((a, b) => a - b)).toEqual(within);
  }
  for (const [item, span] of all) index.delete(span, item);
  expect(index.isEmpty).toBe(true);
});
