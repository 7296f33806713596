/** Seeded randomness for tests, so that a failure can be reproduced by setting `TITAN_SEED`. */

import type { Random } from "../../src/core/index.js";

/** Returns `TITAN_SEED` if it is set, and otherwise 1. */
export function testSeed(): number {
  return Number(process.env["TITAN_SEED"] || 1);
}

/** A small generator of good enough quality (mulberry32, public domain). */
export function seededRandom(seed: number): Random {
  let state = seed >>> 0;
  return {
    nextInt(bound: number): number {
      state = (state + 0x6d2b79f5) >>> 0;
      let mixed = Math.imul(state ^ (state >>> 15), state | 1);
      mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
      return Math.floor((((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32) * bound);
    },
  };
}
