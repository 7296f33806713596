import { expect, test } from "vitest";
import { GhostTable } from "./cache-budget.js";

test("a key is remembered from when it is added until it is taken out", () => {
  const ghosts = new GhostTable(1000);
  expect(ghosts.takeOut(0x1234_5678)).toBe(false);
  ghosts.add(0x1234_5678);
  expect(ghosts.takeOut(0x1234_5679)).toBe(false);
  expect(ghosts.takeOut(0x1234_5678)).toBe(true);
  expect(ghosts.takeOut(0x1234_5678)).toBe(false);
});

test("no hash is taken for one of a table to which nothing was added", () => {
  const ghosts = new GhostTable(1000);
  expect(ghosts.takeOut(0)).toBe(false);
  ghosts.add(0x1234_5678);
  expect(ghosts.takeOut(0)).toBe(false);
});
