/** Release 9c69d673 runs here itself, and writes the formats that 9eb556e5 did not have. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import * as backups from "@titan/client/backup";
import { withTemporaryDirectory } from "@titan/testkit";
import { expect, test } from "vitest";
import { FEATURE_LEVEL } from "../../src/model/map/feature-level.js";
import { withNodes } from "../cluster/support/nodes.js";
import { installRelease } from "./install-release.mjs";
import { withUpgradedCluster } from "./upgraded-cluster.js";

const from = "9c69d673";
const KEYS = ["a", "b", "c", "d", "e", "f"];

/** Raises every key to `count`, with each kind of write. */
async function countTo(sdk: TitanClient, count: number): Promise<void> {
  await sdk.transaction(async (tx) => {
    for (const key of KEYS) tx.put(key, String(Number((await tx.get(key)) ?? 0) + 1));
  });
  await using snapshot = await sdk.snapshot();
  expect(await snapshot.getMany(KEYS)).toEqual(KEYS.map(() => String(count)));
  await sdk.keyspace("q").put(String(count), "stored");
  expect(await sdk.keyspace("q").get("1")).toBe("stored");
}

test("split shards serve both SDKs at every step of a rolling upgrade and a rollback", () =>
  withUpgradedCluster(
    { from, exactlyOnce: true },
    async ({ directory, nodes, client, oldClient, start, replace }) => {
      const first = nodes[0]!;
      const map = join(directory, first.id, "cluster-map.json");
      const level = () => Number(/"featureLevel":(\d+)/.exec(readFileSync(map, "utf8"))?.[1]);
      await expect.poll(level).toBe(7);
      await oldClient.admin.createKeyspace("q", { quorum: true });
      let count = 0;
      const use = async () => {
        for (const sdk of [oldClient, client]) await countTo(sdk, ++count);
      };
      await use();
      await oldClient.alter.growShards(3);
      await expect.poll(async () => (await oldClient.status()).cluster?.shards.length).toBe(3);
      await client.admin.pauseBalancer();
      for (const node of nodes) {
        await replace(node, "today");
        await use();
      }
      await replace(first, from);
      await use();
      await replace(first, "today");
      await client.admin.resumeBalancer();
      await expect.poll(level).toBe(FEATURE_LEVEL);
      await use();
      await first.process.terminate();
      start(first, from);
      await expect(first.process.listening()).rejects.toThrow("nothing was changed");
      await replace(first, "today");
    },
  ));

test("its continuous backup is continued and restored", () =>
  withTemporaryDirectory("titan-release", (directory) =>
    withNodes(async (nodes) => {
      const { sdk } = installRelease(from, directory);
      const old = (await import(sdk)) as { TitanClient: typeof TitanClient };
      const oldBackups = (await import(join(sdk, "../backup/index.js"))) as typeof backups;
      const feed = join(directory, "feed");
      const source = await nodes.start({ nodeId: "source" });
      for (const [key, Client, { followBackup }] of [
        ["old", old.TitanClient, oldBackups],
        ["new", TitanClient, backups],
      ] as const) {
        await using client = new Client({ endpoints: [source.address], timeoutMs: 60_000 });
        const stop = new AbortController();
        await followBackup(client, feed, {
          intervalMs: 100,
          signal: stop.signal,
          async onProgress({ isRestorable }) {
            if (!isRestorable || stop.signal.aborted) return;
            await client.put(key, "after the base");
            stop.abort();
          },
        });
      }
      const target = await nodes.start({ nodeId: "target" });
      await using client = new TitanClient({ endpoints: [target.address], timeoutMs: 60_000 });
      await backups.restore(client, feed);
      expect(await client.getMany(["old", "new"])).toEqual(["after the base", "after the base"]);
    }),
  ));
