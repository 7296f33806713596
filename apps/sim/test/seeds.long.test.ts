import { expect, test } from "vitest";
import { sim } from "./sim-command.js";

/** Seeds that once found a bug. */
const FOUND = {
  1: "a write just after a machine woke expired early",
  203: "a replica that a failed read had stopped stayed down",
  249: "a replica whose store had lost its end never opened again",
  522: "a damaged lock kept a replica closed for good",
  594: "a node left while the map needed its vote, and could not stop",
  795: "a peer never learnt a node's new address",
  952: "the map was written after the directory was unlocked",
  1689: "a lease took its own late renewal for somebody else's write",
  4193: "a node never learnt that it had left, as it asked its peers at their old addresses",
  4932: "a failed sync while a store opened was taken for lost data, and tried again",
  8297: "an audit waited ten minutes for an answer that was lost",
  10064: "a simulated socket that was reset while it connected reported no error",
  11922: "an address of an earlier start was committed last, and stayed in the map",
  17483: "a founder restarted with --join waited for a leader that needed its vote",
};

test("the simulation passes for two seeds, whose nodes share connections", async () => {
  const { output } = await sim("--seeds 1,2 --jobs 1 --coverage");
  expect(output).toContain("seeds: 2, failed: 0");
  expect(output).toMatch(/ [1-9]\d* {2}shared connections at the end/);
});

test.each([
  [
    "seeds that found bugs pass, twice with the same trace",
    `--twice --seeds ${Object.keys(FOUND).join()}`,
  ],
  ["the fixed seeds pass", "--seeds 1..15,77 --jobs 1"],
  ["quorum seeds pass, twice with the same trace", "--quorum --twice --seeds 1..3,84,912 --jobs 1"],
  ["a node that missed a split hands over the new shard", "--splits --seeds 1777 --jobs 1"],
  ["a snapshot whose cut uses up its time is no internal error", "--recovery --seeds 590 --jobs 1"],
  ["a base that a second follower finishes is not resumed", "--recovery --seeds 809 --jobs 1"],
  ["a node that has just left is not mistaken for a copy", "--recovery --seeds 847 --jobs 1"],
])("%s", async (_title, words) => {
  const { code, output } = await sim(words);
  expect(code, output).toBe(0);
});

test("transaction simulations pass deterministically, including their checks of backups and watches", async () => {
  const { code, output } = await sim("--transactions --twice --seeds 1..8 --jobs 1 --coverage");
  expect(code, output).toBe(0);
  const countOf = (name: string) => Number(new RegExp(`(\\d+)  ${name}$`, "m").exec(output)?.[1]);
  expect(countOf("bank: backups checked"), output).toBeGreaterThanOrEqual(8);
  expect(countOf("batches: shard orders checked"), output).toBeGreaterThan(0);
});
