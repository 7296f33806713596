import { expect, test } from "vitest";
import { sim } from "./sim-command.js";

test("collection seeds pass, twice with the same trace, with cursors, builds and splits", async () => {
  const { code, output } = await sim("--collections --twice --seeds 1..4 --jobs 1 --coverage");
  expect(code, output).toBe(0);
  for (const what of ["pages with a cursor", "build the index rank", "verified"]) {
    expect(output).toContain(`  collections: ${what}`);
  }
  expect(output).toMatch(/\d+ {2}splits finished/);
});
