import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { TitanClient } from "@titan/client";
import { type BackupProgress, backup, readBackup, restore } from "@titan/client/backup";
import { expect, onTestFinished, test, vi } from "vitest";
import { startNode } from "../../src/index.js";
import { TestCluster } from "../../src/testing/index.js";
import { partsOf, type RunningNode } from "../../src/wiring/running-node.js";
import { withNodes } from "../cluster/support/nodes.js";
import { ACCOUNTS, openAccounts, TOTAL, totalOf } from "../support/accounts.js";

const WAIT = { timeout: 30_000 };
const MIN_FREE_BYTES = 1024 ** 3;

function isShort(node: RunningNode): boolean {
  return partsOf(node).cluster.host.status().isShortOfSpace;
}

function hasPrepared(node: RunningNode): boolean {
  const replicas = partsOf(node).cluster.replicas.replicas();
  return replicas.some((replica) => replica.lockStats().prepared > 0);
}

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
  await expect.poll(() => isShort(node), WAIT).toBe(true);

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

test.each([
  ["all disks are low gives an ordered backup", 3, MIN_FREE_BYTES, { ordered: true }],
  ["all disks are full gives an unordered backup", 3, 0, { ordered: false }],
  // Whether there is a cut depends on whether the third node leads all shards by then.
  ["two disks are full is backed up", 2, 0, {}],
])(
  "a cluster of three nodes in which %s",
  (_what, count, capacityBytes, expected) =>
    withNodes(async (nodes) => {
      const peers = [...(await nodes.peers(["n1", "n2", "n3"]))];
      const disks = peers.map(() => new MemoryFileSystem());
      const options = {
        peers,
        dataDir: "/d",
        shards: 3,
        minFreeBytes: MIN_FREE_BYTES,
        shutdownTimeout: 0,
      };
      const running = await Promise.all(
        peers.map(({ id }, at) =>
          nodes.start({ ...options, nodeId: id, ports: { fileSystem: disks[at]! } }),
        ),
      );
      const endpoints = running.map(({ address }) => address);
      await using client = new TitanClient({ endpoints, timeoutMs: 60_000 });
      await openAccounts(client);
      await expect.poll(() => running.some(hasPrepared), WAIT).toBe(false);

      for (const disk of disks.slice(0, count)) disk.capacityBytes = capacityBytes;
      await expect.poll(() => running.filter(isShort).length, WAIT).toBe(count);
      const path = nodes.dataDir("backup");
      const manifest = await backup(client, path).finally(() => {
        for (const disk of disks) disk.capacityBytes = Infinity;
      });
      expect(manifest).toMatchObject({ stale: false, ...expected });
      expect(await totalOf(readBackup(path))).toBe(TOTAL);

      await using target = await TestCluster.start({ nodes: 1 });
      const restorer = target.client();
      const isUnordered = manifest.ordered === false;
      const reason = expect.stringContaining("miss an earlier one");
      if (isUnordered) {
        const refusal = { code: "BACKUP_MISMATCH", message: reason };
        await expect(restore(restorer, path)).rejects.toMatchObject(refusal);
        expect(await restorer.count()).toBe(0);
      }
      const onWarning = vi.fn();
      await restore(restorer, path, { acceptPartial: isUnordered, onWarning });
      expect(onWarning.mock.calls).toEqual(isUnordered ? [[reason]] : []);
      expect(await restorer.count()).toBe(ACCOUNTS.length);
    }),
  180_000,
);
