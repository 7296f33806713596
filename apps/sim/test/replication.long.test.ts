import { expect, test } from "vitest";
import { sim } from "./sim-command.js";

test.each([
  ["Raft keyspaces", "--seeds 28,78"],
  ["quorum keyspaces", "--quorum --seeds 28,278"],
])("the replication factor goes from 3 to 5 and back under writes to %s", async (_kind, words) => {
  const { code, output } = await sim(`${words} --jobs 1 --coverage`);
  expect(code, output).toBe(0);
  expect(output).toMatch(/[1-9]\d*  replication factor: 3 to 5 to 3$/m);
});
