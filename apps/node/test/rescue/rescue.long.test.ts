import { hash } from "node:crypto";
import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { backup, inspectBackup, readBackup, restore } from "@titan/client/backup";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { duringTransfers, openAccounts, TOTAL, totalOf } from "../support/accounts.js";
import { keyOn } from "../support/half-done.js";
import { bytes } from "../support/routed-shard.js";
import { TransactionRig } from "../support/transaction-rig.js";

vi.setConfig({ testTimeout: 120_000 });

const directory = await mkdtemp(join(tmpdir(), "titan-rescue-"));
const at = (name: string) => join(directory, name);
afterAll(() => rm(directory, { recursive: true }));

function connect(cluster: TestCluster, ids = cluster.nodes): TitanClient {
  const endpoints = ids.map((id) => cluster.endpoint(id));
  const client = new TitanClient({ endpoints, discovery: false, timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  return client;
}

async function keysIn(entries: AsyncIterable<{ key: Uint8Array | string }>): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of entries) keys.push(Buffer.from(key).toString());
  return keys.sort();
}

test("stale backups taken during transactions are proven consistent, including incremental ones", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 4 });
  const client = connect(cluster);
  await openAccounts(client);
  const chain: string[] = [];
  const onWarning = vi.fn<(message: string) => void>();
  await duringTransfers(client, async () => {
    for (let round = 0; round < 2; round += 1) {
      const options = { stale: true, base: chain.at(-1), onWarning };
      chain.push(at(`live-${round}`));
      const { rescue } = await backup(client, chain.at(-1)!, options);
      expect([rescue?.verdict, await totalOf(readBackup(chain))]).toEqual(["proved", TOTAL]);
    }
  });
  expect(onWarning).not.toHaveBeenCalled();
});

test("a stale backup completes a committed transaction after a lost majority and a restart, even if resumed", async () => {
  await using cluster = await TestCluster.start({ shards: 4 });
  await openAccounts(connect(cluster));
  const rig = new TransactionRig(cluster);
  rig.setRecovery(false);
  const [decided, undecided] = [rig.keys("decided"), rig.keys("undecided")];
  await rig.dieAfter(4, (router) => rig.write(decided, "v", router));
  await rig.dieAfter(3, (router) => rig.write(undecided, "v", router));
  await cluster.caughtUp();
  await Promise.all(["n1", "n2"].map((id) => cluster.crash(id)));
  await cluster.stop("n3");
  await cluster.start("n3");
  const client = connect(cluster, ["n3"]);
  const options = { stale: true, prefix: "decided" };
  const onProgress = () => Promise.reject(new Error("interrupted"));
  await expect(backup(client, at("parts"), { ...options, onProgress })).rejects.toThrow(
    "interrupted",
  );
  const { rescue, keys } = await backup(client, at("parts"), { ...options, resume: true });
  expect([rescue, keys]).toMatchObject([{ verdict: "proved", completedParts: 3 }, 4]);
  const other = await backup(client, at("none"), { stale: true, prefix: "undecided" });
  expect(other).toMatchObject({ keys: 0, rescue: { verdict: "proved" } });
});

test("a stale backup is reported as unproved if a shard's snapshot is replaced after the consistency check", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 4 });
  const client = connect(cluster);
  await openAccounts(client);
  let pages = 0;
  const onProgress = async () => {
    if (++pages > 1) return;
    await cluster.stop("n1");
    await cluster.start("n1");
  };
  const { rescue } = await backup(client, at("replaced"), { stale: true, onProgress });
  expect(rescue).toMatchObject({ verdict: "unproved", reason: expect.stringMatching(/replaced/) });
  const options = { keyspaces: ["default"], into: "copy" };
  await expect(restore(client, at("replaced"), options)).rejects.toThrow(/unproved.*-in-doubt/);
  const { warnings } = await restore(client, at("replaced"), { ...options, acceptInDoubt: true });
  expect(warnings).toEqual([expect.stringContaining("only part of a cross-shard transaction")]);
});

test("a transaction with a lost shard is listed, and restored only on request", async () => {
  await using cluster = await TestCluster.start({ nodes: 3, shards: 6, replicationFactor: 1 });
  await connect(cluster).admin.createKeyspace("other");
  await connect(cluster).admin.pauseBalancer();
  await cluster.led();
  const holders = await Promise.all([0, 1, 2, 3, 4, 5].map((shard) => cluster.leaderOf(shard)));
  const home = holders.findIndex((id) => id !== holders[0]);
  const keys = [keyOn(cluster, 0, "ünï"), keyOn(cluster, home, "ünï")] as const;
  const rig = new TransactionRig(cluster);
  await rig.write(keys.map(bytes), "v");
  await cluster.crash(holders[home]!);
  const client = connect(cluster, [holders[0]!]);
  const onWarning = vi.fn<(message: string) => void>();
  const options = { stale: true, allowMissingShards: true };
  const { rescue } = await backup(client, at("lost"), { ...options, onWarning });
  expect(rescue).toMatchObject({ verdict: "in-doubt", transactions: 1, keys: 2, exact: true });
  const named = `1 transaction is in doubt ("${keys[0]}" applied, "${keys[1]}" missing)`;
  expect(onWarning.mock.calls).toEqual([[expect.stringContaining(named)]]);
  const states = [
    { key: keys[0], state: "applied" },
    { key: keys[1], state: "missing" },
  ];
  const line = JSON.parse(await readFile(join(at("lost"), "in-doubt.jsonl"), "utf8")) as unknown;
  expect(line).toMatchObject({ type: "transaction", keyspace: "default", keys: states });

  const encryptionKey = "0123456789abcdef";
  await backup(client, at("secret"), { ...options, encryptionKey });
  expect(await readdir(at("secret"))).toEqual(["data.titan", "manifest.json"]);
  const { inDoubt } = await inspectBackup(at("secret"), { encryptionKey });
  const asBytes = states.map((one) => ({ ...one, key: Buffer.from(one.key) }));
  expect(inDoubt).toMatchObject([{ keys: asBytes }]);

  expect(await keysIn(readBackup(at("lost")))).toEqual([keys[0]]);

  await using target = await TestCluster.start({ nodes: 1, shards: 1 });
  const restored = connect(target);
  await expect(restore(restored, at("lost"))).rejects.toMatchObject({
    code: "BACKUP_MISMATCH",
    outcome: "not-applied",
    message: expect.stringContaining("--accept-in-doubt"),
  });
  await restore(restored, at("lost"), { keyspaces: ["other"] });
  await restore(restored, at("lost"), { prefix: "elsewhere/" });
  const { warnings } = await restore(restored, at("lost"), { acceptInDoubt: true });
  expect(warnings).toEqual([expect.stringContaining(named)]);
  expect(await keysIn(restored.entries())).toEqual([keys[0]]);
});

test("a stale incremental backup never relies on a value that a transaction has replaced in its base backup", async () => {
  await using cluster = await TestCluster.start({ nodes: 2, shards: 4, replicationFactor: 1 });
  await connect(cluster).admin.pauseBalancer();
  await cluster.led();
  const holders = await Promise.all([0, 1, 2, 3].map((shard) => cluster.leaderOf(shard)));
  const home = holders.findIndex((id) => id !== holders[0]);
  const keys = [keyOn(cluster, 0, "k"), keyOn(cluster, home, "k")];
  const client = connect(cluster, [holders[0]!]);
  const rig = new TransactionRig(cluster);
  await rig.write(keys.map(bytes), "old");
  await rig.unlocked();
  rig.setRecovery(false);
  await rig.dieAfter(2, (router) => rig.write(keys.map(bytes), "new", router));
  const manifest = await backup(client, at("cut"));
  await client.put(keyOn(cluster, 0, "later"), "v");
  await cluster.crash(holders[home]!);

  const options = { stale: true, allowMissingShards: true };
  // Without `ordered`, the client cannot tell that the base is from a cut.
  const { ordered: _ordered, checksum: _checksum, ...fields } = manifest;
  const base = { ...fields, checksum: hash("sha256", JSON.stringify(fields)) };
  const older = backup(client, at("older"), { ...options, base });
  await expect(older).rejects.toThrow("take a full backup");
  const chain = [at("cut")];
  for (const name of ["on-cut", "on-stale"]) {
    await backup(client, at(name), { ...options, base: chain.at(-1) });
    chain.push(at(name));
    expect(await keysIn(readBackup(chain))).toContain(keys[0]);
  }
});
