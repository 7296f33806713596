import { expect, test } from "vitest";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

// The test server has no log levels.
const client = testClient();
client.logs.levels = async () => [{ nodeId: "n1", levels: { raft: "info" }, failure: undefined }];
client.logs.setLevel = async (level, { component = "raft", nodeId = "n1" } = {}) => [
  { nodeId, levels: { [component]: level }, failure: undefined },
  { nodeId: "n3", levels: {}, failure: "it cannot be reached" },
];

test("log-level shows a column for each node", async () => {
  const { code, stdout } = await titan(["log-level"], { client });
  expect(code).toBe(0);
  expect(stdout).toMatch(/COMPONENT +n1\nraft +info\n/);
});

test("log-level fails when a node did not take the change, and names it", async () => {
  const { code, stdout } = await titan(
    ["log-level", "debug", "--component", "peer", "--node", "n2"],
    { client },
  );
  expect(code).toBe(4);
  expect(stdout).toMatch(/n2\npeer +debug\nn3 did not answer/);
});

test.each(["loud", "--component=raft"])("log-level %s is a usage error", async (word) => {
  expect((await titan(["log-level", word])).code).toBe(2);
});
