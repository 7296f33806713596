/** Clusters that are created with this release, alone or beside the last one, on real processes. */
import { expect } from "vitest";
import { FEATURE_LEVEL, LOWEST_LEVEL } from "../../src/model/map/feature-level.js";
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

test(
  "a new cluster starts at the highest level, and the last release cannot join it",
  () =>
    withFounders(["n1"], async (cluster) => {
      await cluster.start("this", "n1");
      expect(cluster.levelOf("n1")).toBe(FEATURE_LEVEL);
      await expect(cluster.join("last", "n2", "n1")).rejects.toThrow(
        "node n2 runs an earlier release than the cluster",
      );
      expect((await cluster.client("n1").status()).cluster?.nodes).toHaveLength(1);
    }),
  TIMEOUT_MS,
);

test(
  "a cluster that this release creates with the last one has their common level until all are upgraded",
  () =>
    withFounders(["n1", "n2"], async (cluster) => {
      await Promise.all([cluster.start("this", "n1"), cluster.start("last", "n2")]);
      const values = await putKeys(cluster.client("n1"), "key", 10);
      await expectValues(cluster.client("n2"), values);
      expect([cluster.levelOf("n1"), cluster.levelOf("n2")]).toEqual([LOWEST_LEVEL, LOWEST_LEVEL]);
      await cluster.stop("n2");
      await cluster.start("this", "n2");
      await cluster.untilLevel(FEATURE_LEVEL, "n1", "n2");
    }),
  TIMEOUT_MS,
);

test(
  "the first map of the last release, which has no level, is refused until that node is upgraded",
  () =>
    withFounders(["n1", "n2"], async (cluster) => {
      const [first, second] = [cluster.start("last", "n1"), cluster.start("this", "n2")];
      await Promise.all([first, expect(second).rejects.toThrow("node n1 runs an earlier release")]);
      await cluster.stop("n1");
      await cluster.start("this", "n1", "n2");
      await cluster.untilLevel(FEATURE_LEVEL, "n1", "n2");
      await expectValues(cluster.client("n2"), await putKeys(cluster.client("n1"), "key", 10));
    }),
  TIMEOUT_MS,
);
