import { expect, test } from "vitest";
import { titan } from "./rig.js";

test("log-level shows a column for each node", async () => {
  const { code, stdout } = await titan(["log-level"]);
  expect(code).toBe(0);
  expect(stdout).toMatch(/COMPONENT +n1\nraft +info\n/);
});

test("log-level fails when a node did not take the change, and names it", async () => {
  const { code, stdout } = await titan([
    "log-level",
    "debug",
    "--component",
    "peer",
    "--node",
    "n2",
  ]);
  expect(code).toBe(4);
  expect(stdout).toMatch(/n2\npeer +debug\nn3 did not answer/);
});

test.each(["loud", "--component=raft"])("log-level %s is a usage error", async (word) => {
  expect((await titan(["log-level", word])).code).toBe(2);
});
