import { expect, test } from "vitest";
import { changedParts } from "./released/comparable-code.mjs";

const A = 'test("a", () => a());';
const B = 'test("b", () => b());';
const HOOK = "beforeEach(reset);";
const block = (code: string) => `describe("block", () => { ${code} });`;

test.each([
  ["a title or comment", A, '/* Why. */ test("other", () => a());'],
  ["a listed rename", "new Dice();", "new TestRandom();"],
  ["an added test or declaration", block(A), block(`const c = 1; ${B}${A}`)],
  ["an added block", block(A + B), block(A) + block(A + B)],
])("%s does not count as a change to a released test", (_, released, later) => {
  expect(changedParts(released, later)).toEqual([]);
});

test.each([
  ["a test in another block", block(HOOK + A) + block(B), block(HOOK) + block(A + B)],
  ["a hook in another block", block(HOOK + A) + block(B), block(A) + block(HOOK + B)],
  ["a test in another branch", `if (c) { ${A} } else {}`, `if (c) {} else { ${A} }`],
  ["a deleted duplicate", A + A, A],
  ["another order of tests", A + B, B + A],
  ["another order of statements", "open(); close();", "close(); open();"],
  ["an added hook", block(A), block(HOOK + A)],
  ["a deleted file", "", undefined],
])("%s counts as a change to a released test", (_, released, later) => {
  expect(changedParts(released, later)).not.toEqual([]);
});

test("changing one test does not mark the adjacent tests as changed", () => {
  const released = block(HOOK + A + B);
  const changes = changedParts(released, released.replace("a()", "c()"));
  expect(changes.map(({ start, end }) => released.slice(start, end))).toEqual([A]);
});
