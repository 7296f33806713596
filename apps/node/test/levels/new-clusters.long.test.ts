/** Clusters that are created by this release and the last one together, on real processes. */
import { expect } from "vitest";
import { LOWEST_LEVEL } from "../../src/model/map/feature-level.js";
import { withNodes } from "../cluster/support/nodes.js";
import { lastRelease } from "../releases/install-release.mjs";
import { testWith } from "../releases/release-test.js";
import { expectValues, NodeProcesses, putKeys } from "./node-processes.js";

const test = testWith(lastRelease());
const TIMEOUT_MS = 600_000;

function withFounders(ids: readonly string[], body: (cluster: NodeProcesses) => Promise<void>) {
  return withNodes(async (nodes) => {
    await using cluster = new NodeProcesses(nodes, await nodes.peers(ids));
    await body(cluster);
  });
}

test.each([
  ["this", "last"],
  ["last", "this"],
] as const)(
  "%s release creates a cluster with the other one, and admits a node of it",
  (first, second) =>
    withFounders(["n1", "n2"], async (cluster) => {
      await Promise.all([cluster.start(first, "n1"), cluster.start(second, "n2")]);
      const values = await putKeys(cluster.client("n1"), "key", 10);
      await expectValues(cluster.client("n2"), values);
      expect([cluster.levelOf("n1"), cluster.levelOf("n2")]).toEqual([LOWEST_LEVEL, LOWEST_LEVEL]);
      await cluster.join(second, "n3", "n1");
      expect((await cluster.client("n1").status()).cluster?.nodes).toHaveLength(3);
    }),
  TIMEOUT_MS,
);
