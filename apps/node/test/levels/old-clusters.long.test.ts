/** Clusters below feature level 12, on real processes. Their balancer is paused. */
import { join } from "node:path";
import { backup, readBackup } from "@titan/client/backup";
import { diagnose } from "@titan/client/doctor";
import { withTemporaryDirectory } from "@titan/testkit";
import { expect } from "vitest";
import { LOWEST_LEVEL } from "../../src/model/map/feature-level.js";
import { lastRelease } from "../releases/install-release.mjs";
import { testWith } from "../releases/release-test.js";
import { expectValues, putKeys, withProcessesOf } from "./node-processes.js";
import { answerAsOldNode, joinAsOldNode, listenAsOldNode } from "./old-node.js";

const test = testWith(lastRelease());
const TIMEOUT_MS = 900_000;
const [NO_LEVEL, LEVEL_6, LEVEL_11] = ["e77ed7d", "9eb556e5", "9f12b701c"];
const OLD_CLUSTER =
  /runs an earlier release, and the cluster is below feature level 12\. First run 0\.9\.0.*or stop all nodes/;
const IDENTITY_FILES = ["node.json", "cluster-map.json"];

test(
  "a stopped cluster takes writes at once, and stays paused",
  () =>
    withProcessesOf(LEVEL_11, async (cluster, recorded) => {
      await cluster.start("this", "n1", "n2", "n3");
      const client = cluster.client("n1", "n2", "n3");
      const added = await putKeys(client, "added", 20);
      await expectValues(client, { ...recorded.values["default"], ...added });
      await cluster.untilLevel(LOWEST_LEVEL, "n1", "n2", "n3");
      expect(cluster.fileOf("n1", "cluster-map.json")).toContain('"isBalancerPaused":true');
    }),
  TIMEOUT_MS,
);

test.each([LEVEL_6, LEVEL_11])(
  "a dead member of %s is sent nothing if it returns as it was, and has all writes once it is upgraded",
  (commit) =>
    withProcessesOf(commit, async (cluster, recorded) => {
      await cluster.start("this", "n1", "n2");
      const client = cluster.client("n1", "n2");
      const before = await putKeys(client, "before", 100);
      await cluster.untilLevel(LOWEST_LEVEL, "n1", "n2");

      const old = await listenAsOldNode(cluster, "n3");
      const during = await putKeys(client, "during", 100);
      await cluster
        .until("doctor names the old node", async () => {
          const diagnosis = diagnose([{ kind: "status", status: await client.status() }]);
          return JSON.stringify(diagnosis).includes("node n3, which runs an earlier release");
        })
        .finally(() => old.close());
      expect(cluster.outputOf("n1") + cluster.outputOf("n2")).toContain(
        "an earlier release was refused: start it with the release of this node",
      );
      expect(old.received).toEqual([]);
      await expect(joinAsOldNode(cluster, "n3", "n1")).rejects.toThrow(
        "an earlier release than the cluster: start it with the release that the other nodes run",
      );

      await cluster.start("this", "n3");
      await cluster.until("n3 leads all shards", async () => {
        const { shards = [] } = (await client.status()).cluster ?? {};
        const others = shards.filter(({ leader }) => leader !== "n3");
        for (const { shard } of others) await client.admin.transferLeader(shard, "n3");
        return shards.length > 0 && others.length === 0;
      });
      const all = { ...recorded.values["default"], ...before, ...during };
      await expectValues(cluster.client("n3"), all);
      expect(JSON.parse(cluster.fileOf("n3", "node.json"))).toMatchObject({ format: 4 });
    }),
  TIMEOUT_MS,
);

test(
  "beside a running node of 0.8.0, a member does not start and no node joins, and nothing changes",
  () =>
    withProcessesOf(LEVEL_11, async (cluster) => {
      await using _old = await answerAsOldNode(cluster, "n1");
      const files = () => IDENTITY_FILES.map((name) => cluster.fileOf("n3", name));
      const before = files();
      await expect(cluster.start("this", "n3")).rejects.toThrow(OLD_CLUSTER);
      expect(files()).toEqual(before);
      await expect(cluster.join("this", "n4", "n1")).rejects.toThrow(OLD_CLUSTER);
    }),
  TIMEOUT_MS,
);

test(
  "the same holds beside nodes of the last release, until they have raised the level",
  () =>
    withProcessesOf(LEVEL_11, async (cluster, recorded) => {
      await cluster.start("last", "n1", "n2");
      const files = () => IDENTITY_FILES.map((name) => cluster.fileOf("n3", name));
      const before = files();
      await expect(cluster.start("this", "n3")).rejects.toThrow(OLD_CLUSTER);
      expect(files()).toEqual(before);
      await cluster.start("last", "n3");
      const client = cluster.client("n1");
      await expectValues(client, recorded.values["default"]);

      await expect(cluster.join("this", "n4", "n1")).rejects.toThrow(OLD_CLUSTER);
      const { nodes } = (await client.status()).cluster ?? {};
      expect(nodes?.map(({ nodeId }) => nodeId)).toEqual(["n1", "n2", "n3"]);
      expect(cluster.levelOf("n1")).toBe(11);

      // This is the way that the refusal names.
      await client.admin.resumeBalancer();
      await cluster.untilLevel(LOWEST_LEVEL, "n1", "n2", "n3");
      await cluster.join("this", "n4", "n1");
      await cluster.stop("n3");
      await cluster.start("this", "n3");
      await expectValues(cluster.client("n3"), recorded.values["default"]);
      expect(JSON.parse(cluster.fileOf("n3", "node.json"))).toMatchObject({ format: 3 });
    }),
  TIMEOUT_MS,
);

test.each([NO_LEVEL, LEVEL_6, LEVEL_11])(
  "a lone survivor of %s serves stale reads and a backup, and locks out releases before 0.9.0",
  (commit) =>
    withProcessesOf(commit, async (cluster, recorded) => {
      await cluster.start("this", "n2");
      const client = cluster.client("n2");
      // The survivor may not know the outcome of the last transactions.
      const values = Object.fromEntries(
        Object.entries(recorded.values["default"] ?? {}).filter(
          ([key]) => !key.startsWith("pair/"),
        ),
      );
      await expectValues(client, values, { consistency: "stale" });
      await withTemporaryDirectory("titan-survivor", async (directory) => {
        const target = join(directory, "backup");
        await backup(client, target, { stale: true });
        const saved: Record<string, string> = {};
        for await (const { keyspace, key, value } of readBackup(target)) {
          if (keyspace === "default") saved[text(key)] = text(value);
        }
        expect(saved).toMatchObject(values);
      });

      await cluster.stop("n2");
      expect(cluster.levelOf("n2")).toBe(recorded.level);
      expect(JSON.parse(cluster.fileOf("n2", "node.json"))).toMatchObject({ format: 4 });
    }),
  TIMEOUT_MS,
);

function text(bytes: Uint8Array | string): string {
  return Buffer.from(bytes).toString();
}
