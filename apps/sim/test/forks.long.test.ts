import { expect, test } from "vitest";
import { sim } from "./sim-command.js";

test("a rollback is reported whichever nodes formed the minority, and the rolled-back writes can be read", async () => {
  const { code, output } = await sim("--forks --seeds 1..5 --jobs 1");
  expect(code, output).toBe(0);
  expect(output).toMatch(/^ +[1-9]\d* {2}checked: writes that only a fork has$/m);
});
