import { expect, test } from "vitest";
import { type Placement, placeShards } from "./placement.js";
import { Ring } from "./ring.js";

const ringOf = (count: number): Ring =>
  new Ring(
    Array.from({ length: count }, (_, at) => ({ id: `n${at}` })),
    { virtualNodes: 8 },
  );

function totals(placement: Placement, sizes: readonly number[], ring: Ring): number[] {
  return ring.nodes.map(({ id }) =>
    sizes.reduce((sum, size, shard) => sum + (placement[shard]?.includes(id) ? size : 0), 0),
  );
}

test("placement counts one large shard as the same load as two small ones", () => {
  const [ring, sizes] = [ringOf(2), [1, 2, 1]];
  const previous = [["n0"], ["n0"], ["n1"]];
  const placement = placeShards(ring, { shards: 3, replicas: 1, sizes, previous, loadFactor: 1 });
  expect(totals(placement, sizes, ring)).toEqual([2, 2]);
});

test.each([4, 5, 6, 9, 12])(
  "%i nodes stay near their fair shares, and placement converges, while 16 shards split into 32",
  (nodes) => {
    const ring = ringOf(nodes);
    let placement = placeShards(ring, { shards: 16, replicas: 3 });
    for (let split = 1; split < 16; split += 1) {
      placement = [...placement, placement[split - 1] ?? []];
      const sizes = placement.map((_, shard) => (shard >= split && shard < 16 ? 2 : 1));
      const place = (previous: Placement) =>
        placeShards(ring, { shards: sizes.length, replicas: 3, sizes, previous });
      placement = place(placement);
      expect(place(placement)).toEqual(placement);
      const share = (32 * 3) / nodes;
      expect(Math.max(...totals(placement, sizes, ring))).toBeLessThanOrEqual(
        Math.ceil(1.1 * share) + 1,
      );
      const led = totals(
        placement.map((ids) => ids.slice(0, 1)),
        sizes,
        ring,
      );
      expect(Math.max(...led)).toBeLessThanOrEqual(Math.ceil(32 / nodes) + 2);
    }
  },
);

test("shard sizes must be given as one integer per shard", () => {
  const place = (sizes: number[]) => () =>
    placeShards(ringOf(2), { shards: 2, replicas: 1, sizes });
  expect(place([1])).toThrow(/1 entries, but there are 2 shards/);
  expect(place([1, 0.5])).toThrow(/sizes\[1\] must be an integer/);
});
