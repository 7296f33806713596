import { TitanClient } from "@titan/client";
import { expect, test } from "vitest";
import { TestCluster } from "../../src/testing/index.js";
import { keysOf } from "./support/keys.js";

test("a client discovers the other nodes from one seed, and survives the loss of that seed", async () => {
  await using cluster = await TestCluster.start();
  const [first = ""] = cluster.nodes;
  // Not `cluster.client(first)`: that one looks for no others.
  await using client = new TitanClient({ endpoints: [cluster.endpoint(first)], timeoutMs: 60_000 });
  const keys = keysOf(24);
  await Promise.all(keys.map((key) => client.put(key, key)));
  await Promise.all(keys.map((key) => client.get(key)));
  await cluster.stop(first);
  await Promise.all(keys.map((key) => client.put(key, `${key}!`)));
  const found = await Promise.all(keys.map((key) => client.get(key)));
  expect(found).toEqual(keys.map((key) => `${key}!`));
});
