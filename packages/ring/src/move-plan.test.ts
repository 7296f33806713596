import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { nodes } from "../test/arbitrary-nodes.js";
import { planRangeMoves, planReplicaMoves } from "./move-plan.js";
import { Ring } from "./ring.js";
import { TOKEN_SPACE, toToken } from "./token.js";

const rings = nodes({ minLength: 0, maxLength: 5 }).map(
  (given) => new Ring(given, { virtualNodes: 3 }),
);

describe("a plan of token range moves", () => {
  test("reports for any token whether it moves, and where to", async () => {
    await fc.assert(
      fc.property(rings, rings, fc.bigInt(0n, TOKEN_SPACE - 1n), (from, to, value) => {
        const plan = planRangeMoves(from, to);
        const points = [...from.points(), ...to.points()].flatMap(({ token }) => [
          token,
          token + 1n,
        ]);
        for (const one of [value, 0n, TOKEN_SPACE - 1n, ...points]) {
          if (one >= TOKEN_SPACE) continue;
          const token = toToken(one);
          const owners = { from: from.ownerOfToken(token), to: to.ownerOfToken(token) };
          const move = plan.find(({ start, end }) => start <= token && token < end);
          if (owners.from === owners.to) expect(move).toBeUndefined();
          else expect(move).toMatchObject(owners);
        }
      }),
    );
  });

  test("lists non-empty ranges in order, and merges adjacent ones with the same move", async () => {
    await fc.assert(
      fc.property(rings, rings, (from, to) => {
        const plan = planRangeMoves(from, to);
        for (const [at, move] of plan.entries()) {
          assert.ok(move.start < move.end, "move.start < move.end");
          const next = plan[at + 1];
          if (next === undefined) continue;
          assert.ok(move.end <= next.start, "move.end <= next.start");
          const isOne = move.end === next.start && move.from === next.from && move.to === next.to;
          assert.equal(isOne, false);
        }
      }),
    );
  });
});

describe("a plan of replica moves", () => {
  test("pairs each new replica with the one that it replaces", () => {
    const from = [["a", "b", "c"], ["a", "b"], ["a"], ["a", "b"]];
    const to = [["c", "d", "a"], ["a", "b"], ["b", "c"], ["b"]];
    expect(planReplicaMoves(from, to)).toEqual([
      { shard: 0, to: "d", from: "b" },
      { shard: 2, to: "b", from: "a" },
      { shard: 2, to: "c", from: undefined },
      { shard: 3, to: undefined, from: "a" },
    ]);
  });

  test("is refused between different numbers of shards", () => {
    expect(() => planReplicaMoves([["a"]], [])).toThrow(/shard count from 1 to 0/);
  });
});
