import { expect, test } from "vitest";
import { TestCluster } from "../../src/testing/index.js";
import { partsOf } from "../../src/wiring/running-node.js";

const UNKNOWN = Buffer.from("0163000000000000000000", "hex");
const SCOPE = { timeoutMs: 30_000 };

test("a leader refuses an unknown command, and one in the log stops the replica with its cause", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const client = cluster.client();
  await client.put("key", "value");
  const replica = partsOf(cluster.node("n1")).cluster.replicas.replica(0)!;
  await expect(replica.propose(UNKNOWN, SCOPE)).rejects.toMatchObject({
    code: "FIELD_INVALID",
    outcome: "not-applied",
  });
  expect(await client.get("key")).toBe("value");

  // The leader of a later release would have let it in.
  await expect(replica.group.propose(UNKNOWN, SCOPE)).rejects.toThrow();
  expect(replica.group.state).toBe("failed");
  const [node] = (await client.status()).cluster?.nodes ?? [];
  expect(JSON.stringify(node?.troubles)).toContain("does not know (a command of kind 99)");
});
