import { expect, test } from "vitest";
import { sim } from "./sim-command.js";

test("simulations of collections with index builds, jobs, live queries and splits pass deterministically", async () => {
  const { code, output } = await sim("--collections --twice --seeds 1..4 --jobs 1 --coverage");
  expect(code, output).toBe(0);
  for (const what of [
    "pages with a cursor",
    "build the index rank",
    "verified",
    "jobs that succeeded",
    "jobs that were not applied",
    "jobs that were cancelled",
    "jobs that were cancelled after their start",
    "occurrences",
    "dead letters",
    "jumps of a client's clock",
    "live pages",
    "runs of live functions checked",
    "last pages checked",
  ]) {
    expect(output).toContain(`  collections: ${what}`);
  }
  expect(output).toMatch(/\d+ {2}splits finished/);
});
