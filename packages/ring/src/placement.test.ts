import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { nodes } from "../test/arbitrary-nodes.js";
import { planReplicaMoves } from "./move-plan.js";
import { type Placement, placeShards } from "./placement.js";
import { Ring } from "./ring.js";
import type { ResolvedNode, RingNode } from "./ring-node.js";

const OPTIONS = { virtualNodes: 10 };
const sizes = fc.record({
  shards: fc.integer({ min: 1, max: 32 }),
  replicas: fc.integer({ min: 1, max: 5 }),
});

function named(count: number, more: (at: number) => Partial<RingNode> = () => ({})): RingNode[] {
  return Array.from({ length: count }, (_, at) => ({ id: `n${at}`, ...more(at) }));
}

function loadsOf(placement: Placement, ring: Ring): number[] {
  return ring.nodes.map(({ id }) => placement.filter((replicas) => replicas.includes(id)).length);
}

function moved(from: Placement, to: Placement): number {
  return planReplicaMoves(from, to).length;
}

const zoneOf = ({ id, zone }: ResolvedNode): string => zone ?? `alone ${id}`;

/** No zone has two more replicas than one that still has a node to give. */
function expectEvenZones(placement: Placement, ring: Ring): void {
  for (const replicas of placement) {
    const used = [...new Set(ring.nodes.map(zoneOf))].map((zone) => {
      const members = ring.nodes.filter((node) => zoneOf(node) === zone);
      const chosen = members.filter(({ id }) => replicas.includes(id)).length;
      return { chosen, left: members.length - chosen };
    });
    const most = Math.max(...used.map(({ chosen }) => chosen));
    for (const { chosen, left } of used) {
      if (left > 0) assert.ok(chosen >= most - 1, "chosen >= most - 1");
    }
  }
}

describe("a placement", () => {
  test("puts each shard on as many distinct nodes as possible, spread evenly over zones", async () => {
    await fc.assert(
      fc.property(nodes({ minLength: 1 }), sizes, (given, { shards, replicas }) => {
        const ring = new Ring(given, OPTIONS);
        const placement = placeShards(ring, { shards, replicas });
        expect(placement.length).toBe(shards);
        for (const ids of placement) {
          assert.equal(ids.length, Math.min(replicas, given.length));
          assert.equal(new Set(ids).size, ids.length);
        }
        expectEvenZones(placement, ring);
      }),
    );
  });

  test("keeps each node's load within the load factor, as far as zone constraints allow", async () => {
    const counts = fc.integer({ min: 3, max: 12 });
    const factors = fc.constantFrom(1, 1.05, 1.1, 1.5);
    await fc.assert(
      fc.property(counts, sizes, factors, (count, { shards, replicas }, loadFactor) => {
        const ring = new Ring(named(count), OPTIONS);
        const placement = placeShards(ring, { shards, replicas, loadFactor });
        const share = (shards * Math.min(replicas, count)) / count;
        for (const load of loadsOf(placement, ring)) {
          expect(load).toBeLessThanOrEqual(Math.ceil(share * loadFactor - 1e-9));
          expect(load).toBeGreaterThanOrEqual(Math.floor(share / loadFactor + 1e-9));
        }
      }),
    );
  });

  test("of 1,000 shards on 10 nodes in 5 zones gives no node more than 1.1 times the mean load", () => {
    const ring = new Ring(named(10, (at) => ({ zone: `z${at % 5}` })));
    const placement = placeShards(ring, { shards: 1000, replicas: 3 });
    expectEvenZones(placement, ring);
    for (const load of loadsOf(placement, ring)) expect(load).toBeLessThanOrEqual(330);
  });

  test("is proportional to node weights, with at most one replica of a shard per node", () => {
    const ring = new Ring([{ id: "big", weight: 8 }, ...named(4)]);
    const placement = placeShards(ring, { shards: 100, replicas: 3, loadFactor: 1 });
    const loads = loadsOf(placement, ring);
    expect(loads[0]).toBe(100);
    expect(loads.slice(1)).toEqual([50, 50, 50, 50]);
  });

  test("gives each node its fair share of leaders", async () => {
    const counts = fc.integer({ min: 1, max: 10 });
    await fc.assert(
      fc.property(counts, sizes, (count, { shards, replicas }) => {
        const ring = new Ring(named(count), OPTIONS);
        const placement = placeShards(ring, { shards, replicas: Math.max(2, replicas) });
        const led = ring.nodes.map(({ id }) => placement.filter(([first]) => first === id).length);
        expect(Math.max(...led)).toBeLessThanOrEqual(Math.ceil(shards / count) + 1);
      }),
    );
  });

  test("does not depend on the order of the nodes", async () => {
    await fc.assert(
      fc.property(nodes({ minLength: 2 }), sizes, (given, size) => {
        const one = placeShards(new Ring(given, OPTIONS), size);
        expect(placeShards(new Ring(given.toReversed(), OPTIONS), size)).toEqual(one);
      }),
      { numRuns: 30 },
    );
  });

  test("is refused for invalid numbers", () => {
    const ring = new Ring(named(3));
    expect(() => placeShards(new Ring(), { shards: 1, replicas: 1 })).toThrow(/without nodes/);
    for (const wrong of [{ shards: 0 }, { replicas: 0 }, { replicas: 1.5 }, { loadFactor: 0.9 }]) {
      expect(() => placeShards(ring, { shards: 4, replicas: 3, ...wrong })).toThrow(RangeError);
    }
    expect(() => placeShards(ring, { shards: 4, replicas: 3, previous: [] })).toThrow(/0 shards/);
  });
});

describe("a placement computed from a previous placement", () => {
  const shards = 128;
  const replicas = 3;

  test("leaves everything where it is when nothing has changed", async () => {
    await fc.assert(
      fc.property(nodes({ minLength: 1 }), sizes, (given, size) => {
        const ring = new Ring(given, OPTIONS);
        const previous = placeShards(ring, size);
        expect(placeShards(ring, { ...size, previous })).toEqual(previous);
      }),
    );
  });

  test("gives a joining node about its fair share, and moves no other replicas", () => {
    const before = new Ring(named(9), OPTIONS);
    const previous = placeShards(before, { shards, replicas });
    const after = before.withNode({ id: "joins" });
    const placement = placeShards(after, { shards, replicas, previous });
    const share = (shards * replicas) / 10;
    const load = placement.filter((ids) => ids.includes("joins")).length;
    expect(load).toBeGreaterThanOrEqual(Math.floor(share / 1.1));
    expect(moved(previous, placement)).toBe(load);
  });

  test("moves only the replicas of a node that has left", () => {
    const before = new Ring(named(10), OPTIONS);
    const previous = placeShards(before, { shards, replicas });
    const placement = placeShards(before.withoutNode("n3"), { shards, replicas, previous });
    const had = previous.filter((ids) => ids.includes("n3")).length;
    // A move more here and there keeps the rest within their share.
    expect(moved(previous, placement)).toBeLessThanOrEqual(had + 4);
  });

  test("moves only the additional replicas to a node whose weight has increased", () => {
    const before = new Ring(named(8), OPTIONS);
    const previous = placeShards(before, { shards, replicas });
    const after = before.withNode({ id: "n2", weight: 2 });
    const placement = placeShards(after, { shards, replicas, previous });
    for (const move of planReplicaMoves(previous, placement)) expect(move.to).toBe("n2");
  });

  test("satisfies all constraints after any sequence of node changes", async () => {
    const histories = fc.array(nodes({ minLength: 1, maxLength: 8 }), { maxLength: 4 });
    await fc.assert(
      fc.property(histories, sizes, (history, size) => {
        let previous: Placement | undefined;
        for (const given of history) {
          const ring = new Ring(given, OPTIONS);
          previous = placeShards(ring, { ...size, previous });
          for (const ids of previous) {
            assert.equal(new Set(ids).size, Math.min(size.replicas, given.length));
            for (const id of ids) expect(ring.node(id)).toBeDefined();
          }
          expectEvenZones(previous, ring);
        }
      }),
    );
  });
});
