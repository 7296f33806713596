/**
 * Clusters below feature level 11, on real processes. The last release keeps such a cluster at its
 * level while the balancer is paused, so it plays the nodes of earlier releases.
 */
import { join } from "node:path";
import { backup, readBackup } from "@titan/client/backup";
import { diagnose } from "@titan/client/doctor";
import { withTemporaryDirectory } from "@titan/testkit";
import { expect } from "vitest";
import { FEATURE_LEVEL } from "../../src/model/map/feature-level.js";
import { lastRelease } from "../releases/install-release.mjs";
import { testWith } from "../releases/release-test.js";
import { expectValues, putKeys, withProcessesOf } from "./node-processes.js";

const test = testWith(lastRelease());
const TIMEOUT_MS = 900_000;
const [NO_LEVEL, LEVEL_3, LEVEL_6] = ["e77ed7d", "2b353c36", "9eb556e5"];
const OLD_CLUSTER = /runs an earlier release, and the cluster is below feature level 11.*0\.8\.0/;
const NEWER_LAYOUT = /has layout 4.*run a newer titan-node; nothing was changed/;

test(
  "an old node that returns is sent nothing, and has all writes once it is upgraded",
  () =>
    withProcessesOf(LEVEL_6, async (cluster, recorded) => {
      // Neither the paused balancer nor the dead member holds the level back.
      await cluster.start("this", "n1", "n2");
      await cluster.untilLevel(FEATURE_LEVEL, "n1", "n2");
      expect(cluster.fileOf("n1", "cluster-map.json")).toContain('"isBalancerPaused":true');
      const client = cluster.client("n1", "n2");
      const before = await putKeys(client, "before", 100);

      // The old node would not start if it could ask the others for their map.
      await cluster.stop("n1", "n2");
      await cluster.start("last", "n3");
      await cluster.start("this", "n1", "n2");
      const during = await putKeys(client, "during", 100);
      await cluster.until("doctor names the old node", async () => {
        const diagnosis = diagnose([{ kind: "status", status: await client.status() }]);
        return JSON.stringify(diagnosis).includes("refuses node n3, which runs an earlier release");
      });
      expect(cluster.outputOf("n1")).toContain("a member that runs an earlier release was refused");
      const stale = { consistency: "stale" } as const;
      const missed = ["late-0", ...Object.keys(before), ...Object.keys(during)];
      expect(new Set(await cluster.client("n3").getMany(missed, stale))).toEqual(
        new Set([undefined]),
      );
      await cluster.stop("n3");
      expect(cluster.levelOf("n3")).toBe(recorded.level);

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
  "beside running old nodes, a member does not start and no node joins, and nothing changes",
  () =>
    withProcessesOf(LEVEL_3, async (cluster, recorded) => {
      await cluster.start("last", "n1", "n2");
      const identity = cluster.fileOf("n3", "node.json");
      await expect(cluster.start("this", "n3")).rejects.toThrow(OLD_CLUSTER);
      expect(cluster.fileOf("n3", "node.json")).toBe(identity);
      await cluster.start("last", "n3");
      const client = cluster.client("n1");
      await expectValues(client, recorded.values["default"]);

      await expect(cluster.join("this", "n4", "n1")).rejects.toThrow(OLD_CLUSTER);
      const { nodes } = (await client.status()).cluster ?? {};
      expect(nodes?.map(({ nodeId }) => nodeId)).toEqual(["n1", "n2", "n3"]);

      // This is the way that the refusal names.
      await client.admin.resumeBalancer();
      await cluster.untilLevel(11, "n1", "n2", "n3");
      await cluster.join("this", "n4", "n1");
      await cluster.stop("n3");
      await cluster.start("this", "n3");
      await expectValues(cluster.client("n3"), recorded.values["default"]);
      expect(JSON.parse(cluster.fileOf("n3", "node.json"))).toMatchObject({ format: 3 });
    }),
  TIMEOUT_MS,
);

test.each([NO_LEVEL, LEVEL_6])(
  "a lone survivor of %s serves stale reads and a backup, and cannot go back",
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
      await expect(cluster.start("last", "n2")).rejects.toThrow(NEWER_LAYOUT);
    }),
  TIMEOUT_MS,
);

test(
  "an upgraded node in a minority of old nodes starts, and waits for them to be upgraded",
  () =>
    withProcessesOf(LEVEL_3, async (cluster, recorded) => {
      await cluster.start("this", "n3");
      await cluster.stop("n3");
      await cluster.start("last", "n1", "n2");
      await cluster.start("this", "n3");
      const added = await putKeys(cluster.client("n1"), "added", 20);
      await expect(cluster.join("last", "n4", "n3")).rejects.toThrow("runs an earlier release");

      await cluster.stop("n1", "n2");
      await cluster.start("this", "n1", "n2");
      await cluster.untilLevel(FEATURE_LEVEL, "n1", "n2", "n3");
      await expectValues(cluster.client("n3"), { ...recorded.values["default"], ...added });
    }),
  TIMEOUT_MS,
);

function text(bytes: Uint8Array | string): string {
  return Buffer.from(bytes).toString();
}
