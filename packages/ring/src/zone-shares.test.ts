import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { planReplicaMoves } from "./move-plan.js";
import { type Placement, type PlacementOptions, placeShards } from "./placement.js";
import { Ring } from "./ring.js";
import { zoneSharesOf } from "./shares.js";

/** @param zones the number of nodes in each zone */
function ringOf(zones: readonly number[], weights: readonly number[] = [1]): Ring {
  const nodes = zones.flatMap((count, zone) =>
    Array.from({ length: count }, (_, at) => ({ id: `${zone}-${at}`, zone: `z${zone}` })),
  );
  const weighted = nodes.map((node, at) => ({ ...node, weight: weights[at % weights.length]! }));
  return new Ring(weighted, { virtualNodes: 2 });
}

/** Every way to divide up to `nodes` nodes among zones, the largest zone first. */
function* layouts(nodes: number, largest = nodes): Generator<number[]> {
  for (let first = 1; first <= Math.min(nodes, largest); first += 1) {
    yield [first];
    for (const rest of layouts(nodes - first, first)) yield [first, ...rest];
  }
}

function loadOf(placement: Placement, id: string, sizes?: readonly number[]): number {
  return placement.reduce((sum, ids, at) => sum + (ids.includes(id) ? (sizes?.[at] ?? 1) : 0), 0);
}

function check(ring: Ring, options: PlacementOptions): Placement {
  const { sizes, shards, replicas } = options;
  const what = JSON.stringify({ nodes: ring.nodes, ...options });
  const plain = placeShards(ring, options);
  const shared = placeShards(ring, { ...options, zoneShares: true });
  const fullest = (placement: Placement) =>
    Math.max(...ring.nodes.map(({ id, weight }) => loadOf(placement, id, sizes) / weight));
  assert.ok(fullest(shared) <= fullest(plain), `a node is fuller: ${what}`);

  const spreadOf = (ids: readonly string[]) => {
    const zones = ids.map((id) => ring.node(id)!.zone);
    return zones
      .map((zone) => zones.filter((other) => other === zone).length)
      .toSorted((a, b) => a - b);
  };
  assert.deepEqual(shared.map(spreadOf), plain.map(spreadOf), what);
  for (const ids of shared) assert.equal(new Set(ids).size, ids.length, what);

  const total = sizes?.reduce((sum, size) => sum + size) ?? shards;
  if (zoneSharesOf(ring.nodes, Math.min(replicas, ring.nodes.length), total) === undefined) {
    assert.deepEqual(shared, plain, `the zones allowed the shares by weight: ${what}`);
    return shared;
  }
  // A program without the option, such as an older release, moves nothing back.
  for (const zoneShares of [true, false]) {
    const again = placeShards(ring, { ...options, previous: shared, zoneShares });
    assert.deepEqual(again, shared, `not final: ${what}`);
  }
  if (sizes !== undefined || ring.nodes.some(({ weight }) => weight !== 1)) return shared;

  for (const { id, zone } of ring.nodes) {
    const loads = ring.nodes
      .filter((one) => one.zone === zone)
      .map((one) => loadOf(shared, one.id));
    const mean = loads.reduce((sum, load) => sum + load) / loads.length;
    assert.ok(Math.abs(loadOf(shared, id) - mean) < 2 + 0.2 * mean, `${id} is uneven: ${what}`);
  }
  const switched = placeShards(ring, { ...options, previous: plain, zoneShares: true });
  const gains = ring.nodes.map(({ id }) => Math.max(0, loadOf(switched, id) - loadOf(plain, id)));
  const needed = gains.reduce((sum, gain) => sum + gain);
  assert.ok(planReplicaMoves(plain, switched).length <= needed, `needless moves: ${what}`);
  return shared;
}

const SPLITTING = [1, 2, 1, 2, 2, 1, 1];

test.each([1, 2, 3, 4, 5])(
  "zone shares fill no node further, and are final, in all layouts of up to 7 nodes with %i replicas",
  (replicas) => {
    const shapes = [{ shards: 3 }, { shards: 16 }, { shards: 7, sizes: SPLITTING }];
    for (const zones of layouts(7)) {
      for (const weights of [[1], [1, 2, 0.5]]) {
        const ring = ringOf(zones, weights);
        for (const shape of shapes) {
          const options = { ...shape, replicas };
          const full = check(ring, options);
          if (ring.nodes.length === 1) continue;
          for (const { id } of [ring.nodes[0]!, ring.nodes.at(-1)!]) {
            const smaller = ring.withoutNode(id);
            check(ring, { ...options, previous: placeShards(smaller, options) });
            check(smaller, { ...options, previous: full });
          }
        }
      }
    }
  },
);

test("nodes that join one zone share its replicas only with zoneShares", () => {
  const loadsWith = (zoneShares?: boolean) => {
    let previous: Placement | undefined;
    for (const count of [1, 2, 3]) {
      previous = placeShards(ringOf([1, 1, count]), {
        shards: 16,
        replicas: 3,
        previous,
        zoneShares,
      });
    }
    return ["2-0", "2-1", "2-2"].map((id) => loadOf(previous!, id));
  };
  expect(loadsWith()).toEqual([8, 8, 0]);
  expect(loadsWith(true)).toEqual([6, 6, 4]);
});

test("small zones share what a large zone cannot take", () => {
  const previous = Array.from({ length: 120 }, (_, at) => [`0-${at % 6}`, "1-0", "2-0"]);
  const options = { shards: 120, replicas: 3, previous, zoneShares: true, loadFactor: 1 };
  const placement = placeShards(ringOf([6, 1, 1, 1]), options);
  expect(["1-0", "2-0", "3-0"].map((id) => loadOf(placement, id))).toEqual([80, 80, 80]);
});

test("a zone's replicas are divided by weight", () => {
  const ring = ringOf([2, 1, 1], [3, 9, 1, 1]);
  const placement = placeShards(ring, {
    shards: 120,
    replicas: 3,
    zoneShares: true,
    loadFactor: 1,
  });
  expect(["0-0", "0-1"].map((id) => loadOf(placement, id))).toEqual([30, 90]);
});

test("zoneShares must be a boolean", () => {
  const options = { shards: 1, replicas: 1, zoneShares: "yes" as never };
  expect(() => placeShards(ringOf([1]), options)).toThrow(/^zoneShares must be true or false/);
});
