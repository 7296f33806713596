/** Release 9c69d673 runs here itself, and writes the formats that 9eb556e5 did not have. */
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import * as backups from "@titan/client/backup";
import { withTemporaryDirectory } from "@titan/testkit";
import { expect } from "vitest";
import { withNodes } from "../cluster/support/nodes.js";
import { importSdk } from "./install-release.mjs";
import { testWith } from "./release-test.js";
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

testWith(from)(
  "split shards serve both SDKs at every step of a rolling upgrade and a rollback",
  () =>
    withUpgradedCluster(
      { from, exactlyOnce: true },
      async ({ client, oldClient, level, upgrade, expectNoReturn }) => {
        await expect.poll(level).toBe(7);
        await oldClient.admin.createKeyspace("q", { quorum: true });
        let count = 0;
        const use = async () => {
          for (const sdk of [oldClient, client]) await countTo(sdk, ++count);
        };
        await use();
        await oldClient.alter.growShards(3);
        await expect.poll(async () => (await oldClient.status()).cluster?.shards.length).toBe(3);
        await upgrade(use);
        await expectNoReturn();
      },
    ),
);

testWith(from)("its continuous backup is continued and restored", () =>
  withTemporaryDirectory("titan-release", (directory) =>
    withNodes(async (nodes) => {
      const old = await importSdk(from);
      const feed = join(directory, "feed");
      const source = await nodes.start({ nodeId: "source" });
      for (const [key, Client, { followBackup }] of [
        ["old", old.TitanClient, old],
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
  ),
);
