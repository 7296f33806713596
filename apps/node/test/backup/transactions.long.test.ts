import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { TitanClient } from "@titan/client";
import { backup, readBackup, restore } from "@titan/client/backup";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { ACCOUNTS, duringTransfers, openAccounts, TOTAL, totalOf } from "../support/accounts.js";
import { keyOn, preparedIn, preparePuts } from "../support/half-done.js";

vi.setConfig({ testTimeout: 120_000 });

const directory = await mkdtemp(join(tmpdir(), "titan-backup-"));
const at = (name: string) => join(directory, name);
afterAll(() => rm(directory, { recursive: true }));

function connect(cluster: TestCluster, ids = cluster.nodes): TitanClient {
  const endpoints = ids.map((id) => cluster.endpoint(id));
  const client = new TitanClient({
    endpoints,
    discovery: false,
    exactlyOnce: true,
    timeoutMs: 60_000,
  });
  onTestFinished(() => client.close());
  return client;
}

function afterFirstShard(action: () => Promise<unknown>) {
  let pages = 0;
  return { onProgress: () => ++pages === 1 && action() };
}

/** Changes every shard in one transaction, and so doubles the total. */
const double = (client: TitanClient) =>
  client.batch(ACCOUNTS.map((key) => ({ type: "put", key, value: "2000" })));

test("the total holds in concurrent and incremental backups under load, and after a restore", async () => {
  await using cluster = await TestCluster.start();
  const [client, other] = [connect(cluster), connect(cluster, ["n2"])];
  await openAccounts(client);
  const chain: string[] = [];
  await duringTransfers(client, async () => {
    for (let round = 0; round < 4; round += 1) {
      const [next, full] = [at(`chain-${round}`), at(`full-${round}`)];
      await Promise.all([backup(client, next, { base: chain.at(-1) }), backup(other, full)]);
      chain.push(next);
      expect(await totalOf(readBackup(chain))).toBe(TOTAL);
      expect(await totalOf(readBackup(full))).toBe(TOTAL);
    }
  });

  await using target = await TestCluster.start({ nodes: 1, shards: 3 });
  const restored = connect(target);
  expect(await restore(restored, chain)).toMatchObject({ keys: ACCOUNTS.length, warnings: [] });
  expect([await totalOf(restored.entries()), preparedIn(target)]).toEqual([TOTAL, 0]);
  await duringTransfers(restored, () => backup(restored, at("restored")));
  expect(await totalOf(readBackup(at("restored")))).toBe(TOTAL);
});

test("a backup continues from another replica's snapshot", async () => {
  await using cluster = await TestCluster.start();
  const client = connect(cluster);
  await openAccounts(client);
  const options = afterFirstShard(async () => {
    await double(client);
    await cluster.stop("n1");
    await cluster.start("n1");
  });
  await backup(connect(cluster, ["n1"]), at("spare"), options);
  expect(await totalOf(readBackup(at("spare")))).toBe(TOTAL);
});

test("lost snapshots are replaced only if no transaction has committed since", async () => {
  await using cluster = await TestCluster.start({ nodes: 1 });
  const client = connect(cluster);
  const onWarning = vi.fn<(message: string) => void>();
  const losing = async (write: (client: TitanClient) => Promise<unknown>) => {
    await openAccounts(client);
    return afterFirstShard(async () => {
      await write(client);
      await cluster.stop("n1");
      await cluster.start("n1");
    });
  };

  await backup(client, at("plain"), {
    ...(await losing(() => client.put(keyOn(cluster, 3), "0"))),
    onWarning,
  });
  expect([await totalOf(readBackup(at("plain"))), onWarning.mock.calls]).toEqual([TOTAL, []]);

  await backup(client, at("again"), { ...(await losing(double)), onWarning });
  expect(await totalOf(readBackup(at("again")))).toBe(2 * TOTAL);
  expect(onWarning.mock.calls).toEqual([[expect.stringContaining("starts over")]]);

  await expect(
    backup(client, new PassThrough().resume(), await losing(double)),
  ).rejects.toMatchObject({ code: "BACKUP_SHARD_UNAVAILABLE" });
});

test("a backup waits for the recovery of a half-applied transaction, and a stale one warns", async () => {
  await using cluster = await TestCluster.start({ nodes: 1 });
  const client = connect(cluster);
  await openAccounts(client);
  const keys = [keyOn(cluster, 0), keyOn(cluster, 1)] as const;
  await (await preparePuts(cluster, keys, { patienceMs: 1000 })).decide();
  const onWarning = vi.fn<(message: string) => void>();
  const [whole] = await Promise.all([
    backup(client, at("whole"), { prefix: "secret/", onWarning }),
    backup(client, at("stale"), { stale: true, onWarning }),
  ]);
  expect(whole.keys).toBe(2);

  await using target = await TestCluster.start({ nodes: 1 });
  await restore(connect(target), at("stale"), { acceptInDoubt: true, onWarning });
  const warning = [expect.stringContaining("part of a cross-shard transaction")];
  expect([onWarning.mock.calls, preparedIn(target)]).toEqual([[warning, warning], 0]);
});

test("a node that refuses writes for lack of disk space is still backed up at one instant", async () => {
  await using cluster = await TestCluster.start({
    nodes: 1,
    shards: 2,
    storage: "temporary",
    minFreeBytes: 1024 ** 4,
  });
  const client = cluster.client();
  await expect
    .poll(() => client.put("k", "v").catch((error: unknown) => error), { timeout: 30_000 })
    .toMatchObject({ reason: "DISK_FULL" });
  expect(await backup(client, at("full"))).toMatchObject({
    stale: false,
    ordered: true,
    shards: { length: 2 },
  });
});

test("a backup that contains a write also contains all earlier writes, even if it was resumed", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 2 });
  const client = connect(cluster);
  const putInOrder = async (value: string): Promise<void> => {
    for (const shard of [0, 1]) await client.put(keyOn(cluster, shard), value);
  };
  await putInOrder("old");
  let pages = 0;
  const onProgress = () => ++pages === 2 && Promise.reject(new Error("interrupted"));
  await expect(backup(client, at("order"), { onProgress })).rejects.toThrow("interrupted");
  await putInOrder("new");
  await cluster.stop("n1");
  await cluster.start("n1");

  const { ordered } = await backup(client, at("order"), { resume: true });
  const values: string[] = [];
  for await (const { value } of readBackup(at("order"))) values.push(Buffer.from(value).toString());
  expect([values, ordered]).toEqual([["new", "new"], true]);
});
