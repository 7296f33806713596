import { expect, test } from "vitest";
import { sim } from "./sim-command.js";

test("the simulated cluster heals while a minority stays down, and recovers from a required zone's outage", async () => {
  const { code, output } = await sim("--healing --seeds 5..7,9,11,146 --jobs 1 --coverage");
  expect(code, output).toBe(0);
  expect(output).toMatch(/[1-9]\d* {2}lasting outages: all groups healed$/m);
  expect(output).toMatch(/[1-9]\d* {2}outages of a needed zone$/m);
  expect(output).toMatch(/[1-9]\d* {2}quorum: writes acknowledged at quorum$/m);
});
