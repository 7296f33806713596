/** A live restore raises the revisions, also in the cluster that its backup came from. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import {
  backup,
  type FollowProgress,
  followBackup,
  inspectFeed,
  restore,
} from "@titan/client/backup";
import { expect, onTestFinished, test, vi } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";

vi.setConfig({ testTimeout: 180_000 });

test("a watch and a continuous backup miss nothing when a live restore raises the revisions", async () => {
  const directory = mkdtempSync(join(tmpdir(), "titan-raised-revisions-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [path, feed] = [join(directory, "backup"), join(directory, "feed")];
  await using cluster = await TestCluster.start({ nodes: 1, shards: 2, waitTimeoutMs: 120_000 });
  await using client = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 60_000 });
  await client.put("lost", "saved");
  await backup(client, path);

  const stop = new AbortController();
  let progress: FollowProgress | undefined;
  const onProgress = (latest: FollowProgress) => (progress = latest);
  const following = followBackup(client, feed, {
    signal: stop.signal,
    intervalMs: 100,
    onProgress,
  });
  const caughtUp = (nowMs = Date.now()) =>
    cluster.until("a cut", () => progress?.isRestorable === true && progress.throughMs > nowMs);
  await caughtUp();
  const events: string[] = [];
  const watching = (async () => {
    for await (const { type } of client.watch({ prefix: "lost" })) {
      if (type !== "progress" || events.length === 0) events.push(type);
      if (events.length === 6) return;
    }
  })();
  await cluster.until("the watch has begun", () => events.length > 0);

  await client.delete("lost");
  for (const existing of ["keep", "replace"] as const) {
    const floor = 1_000 * Date.now();
    await restore(client, path, { keyspaces: ["default"], existing });
    expect((await client.getEntry("lost"))?.revision).toBeGreaterThan(floor);
    await client.put("lost", existing);
  }
  await watching;
  expect(events).toEqual(["progress", "delete", "put", "put", "put", "put"]);

  await backup(client, `${path}-2`, { base: path });
  await restore(client, [path, `${path}-2`], { keyspaces: ["default"], into: "increment" });
  expect(await client.keyspace("increment").get("lost")).toBe("replace");

  await caughtUp();
  stop.abort();
  await following;
  expect((await inspectFeed(feed)).intervals).toHaveLength(1);
  await restore(client, feed, { keyspaces: ["default"], into: "copy" });
  expect(await client.keyspace("copy").get("lost")).toBe("replace");
});
