/** What operators see of backups. */
import { TitanClient } from "@titan/client";
import { backup, followBackup, memoryStorage } from "@titan/client/backup";
import { diagnose } from "@titan/client/doctor";
import { expect, test } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";

const WAIT = { timeout: 60_000 };

test("status, metrics and the doctor show backups of all keys and followers, through a restart", async () => {
  await using cluster = await TestCluster.start({
    nodes: 1,
    shards: 2,
    httpAddr: "127.0.0.1:0",
  });
  await using client = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 30_000 });
  const backups = async () => (await client.status()).cluster?.backups;
  const metrics = async () =>
    (await fetch(`http://${cluster.node("n1").httpAddress}/metrics`)).text();
  await client.put("key", "value");
  await backup(client, memoryStorage(), { prefix: "k" });
  await backup(client, memoryStorage(), { stale: true });
  expect(await backups()).toBeUndefined();
  expect(await metrics()).not.toMatch(/^titan_backup_/m);

  await backup(client, memoryStorage());
  expect(await backups()).toEqual({ ageMs: expect.any(Number), continuous: [] });

  const [storage, stop] = [memoryStorage(), new AbortController()];
  const following = followBackup(client, storage, { signal: stop.signal });
  await expect.poll(async () => (await backups())?.continuous, WAIT).toHaveLength(1);
  stop.abort();
  await following;
  await cluster.crash("n1");
  await cluster.start("n1");
  await cluster.settled();
  const text = await metrics();
  expect(text).toMatch(/^titan_backup_age_seconds \d/m);
  expect(text).toContain(`titan_backup_lag_seconds{target="${storage.location}"}`);
  expect(text).toContain(`titan_backup_gaps{target="${storage.location}"} 0`);

  await using again = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 30_000 });
  const status = await again.status();
  const feed = {
    target: "s3://b/feed",
    lagMs: 120_000,
    gaps: 1,
    lastGapAgeMs: 60_000,
    silent: true,
  };
  const late = { ...status.cluster!, backups: { ageMs: 27 * 3_600_000, continuous: [feed] } };
  const { findings } = diagnose([{ kind: "status", status: { ...status, cluster: late } }]);
  expect(findings.filter(({ meaning }) => meaning.includes("backup"))).toMatchObject([
    { severity: "warning", meaning: "The last backup of all keys is 1d 3h old." },
    {
      severity: "warning",
      meaning: expect.stringContaining("2m behind, and its follower is silent"),
    },
    { severity: "warning", meaning: expect.stringContaining("had a gap 1m ago") },
  ]);

  // A report that comes between two nodes' answers is no lag.
  const running = { ...late, backups: { continuous: [{ ...feed, silent: false }], ageMs: 0 } };
  const mapFindings = (epochs: number[]) =>
    diagnose(
      epochs.map((epoch) => ({
        kind: "status",
        status: { ...status, cluster: { ...running, epoch } },
      })),
    ).findings.filter(({ check }) => check === "map");
  expect([mapFindings([7, 8]).length, mapFindings([7, 9]).length]).toEqual([0, 1]);

  await again.alter.forgetBackups(storage.location);
  // A node reuses its page of metrics for a moment.
  await expect.poll(metrics, WAIT).not.toMatch(/^titan_backup_lag_seconds/m);
  await again.alter.forgetBackups();
  expect((await again.status()).cluster?.backups).toBeUndefined();
}, 120_000);

test("doctor warns of a continuous backup that has no full backup yet, however small its lag is", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  await using client = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 30_000 });
  const storage = memoryStorage({
    intercept: async (_, name, run) =>
      name.endsWith(".pending") ? Promise.reject(new Error("no space")) : run(),
  });
  const stop = new AbortController();
  const following = followBackup(client, storage, { signal: stop.signal });
  const findings = async () =>
    diagnose([{ kind: "status", status: await client.status() }]).findings;
  const meaning = expect.stringContaining("until a base backup finishes");
  await expect
    .poll(findings, WAIT)
    .toContainEqual(expect.objectContaining({ severity: "warning", meaning }));
  stop.abort();
  expect(await following).toMatchObject({ isRestorable: false });
});
