import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { TitanClient } from "@titan/client";
import { type BackupProgress, backup, readBackup } from "@titan/client/backup";
import { expect, onTestFinished, test, vi } from "vitest";
import { startNode } from "../../src/index.js";
import { ACCOUNTS, openAccounts, TOTAL, totalOf } from "../support/accounts.js";

test("a node with a full disk can be backed up, including the writes that are only in its log", async () => {
  const directory = await mkdtemp(join(tmpdir(), "titan-full-disk-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const disk = new MemoryFileSystem();
  const addresses = { grpcAddr: "127.0.0.1:0", raftAddr: "127.0.0.1:0" };
  const ports = { fileSystem: disk };
  const node = await startNode({
    ...addresses,
    dataDir: "/d",
    shards: 2,
    shutdownTimeout: 0,
    ports,
  });
  onTestFinished(() => node.close().catch(() => undefined));
  await using client = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
  await client.put("gone", "1");
  await openAccounts(client);
  await backup(client, join(directory, "before"));

  const fault = { type: "error", code: "ENOSPC" } as const;
  disk.faults.add({ kind: "write", path: /shards/, fault });
  await client.batch([
    { type: "delete", key: "gone" },
    { type: "put", key: "added", value: "5" },
  ]);
  disk.capacityBytes = 0;

  const path = join(directory, "full");
  const onProgress = ({ keys }: BackupProgress): void => {
    if (keys > 0) throw new Error("interrupted");
  };
  await expect(backup(client, path, { onProgress })).rejects.toThrow("interrupted");
  const onWarning = vi.fn();
  const manifest = await backup(client, path, { resume: true, onWarning });
  expect(onWarning.mock.calls).toEqual([[expect.stringContaining("starts over")]]);
  expect(manifest).toMatchObject({ stale: false, keys: ACCOUNTS.length + 1 });
  expect(await totalOf(readBackup(path))).toBe(TOTAL + 5);
}, 120_000);
