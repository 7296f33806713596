/** The calls with which clients up to 0.2.0 restore into empty keyspaces. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { backup, restore } from "@titan/client/backup";
import { BackupServiceDefinition } from "@titan/proto";
import { createChannel, createClient } from "nice-grpc";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";

const PROGRESS = `titan-restore-${"0".repeat(16)}`;

test("an older client's restore is superseded by a later restore, and that client can then restore again", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 2, waitTimeoutMs: 120_000 });
  const client = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 60_000 });
  const channel = createChannel(cluster.endpoint("n1"));
  const directory = mkdtempSync(join(tmpdir(), "titan-older-restore-"));
  onTestFinished(async () => {
    channel.close();
    await client.close();
    await cluster.shutdown();
    rmSync(directory, { recursive: true });
  });
  const write = (keyspace: string) => {
    const saved = { value: Buffer.from("earlier"), ttlMs: 3_600_000, writtenAtMs: 1 };
    const versions = keyspace === "quorum" ? { count: 1, siblings: [saved] } : undefined;
    const entries = [{ key: Buffer.from("k"), ...saved, versions }];
    return createClient(BackupServiceDefinition, channel).restoreEntries({ keyspace, entries });
  };
  await client.admin.createKeyspace("quorum", { quorum: {} });
  await client.admin.createKeyspace("other");
  await client.admin.createKeyspace(PROGRESS);
  for (const keyspace of ["default", "quorum"]) {
    const [view, path, keyspaces] = [
      client.view({ keyspace }),
      join(directory, keyspace),
      [keyspace],
    ];
    await view.put("k", "later");
    await backup(client, path, { keyspaces });
    await write(keyspace);
    await restore(client, path, { keyspaces, existing: "replace" });
    await expect(write(keyspace)).rejects.toThrow("has taken over");
    expect(await view.get("k")).toBe("later");
    await write("other");
    await client.admin.dropKeyspace(PROGRESS);
    await client.admin.createKeyspace(PROGRESS);
    await write(keyspace);
    expect(await view.get("k")).toBe("earlier");
  }
  expect((await client.getEntry("k"))?.ttlMs).toBeCloseTo(3_600_000, -6);
}, 180_000);
