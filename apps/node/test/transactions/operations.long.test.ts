/** Cross-shard transactions together with the features that operators use. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { diagnose } from "@titan/client/doctor";
import { withTemporaryDirectory } from "@titan/testkit";
import { expect, test, vi } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { duringTransfers, openAccounts, TOTAL, totalOf } from "../support/accounts.js";
import { keyOn, preparedIn, preparePuts } from "../support/half-done.js";

vi.setConfig({ testTimeout: 120_000 });

const puts = (keys: readonly string[]) =>
  keys.map((key) => ({ type: "put", key, value: "v" }) as const);
const pair = (cluster: TestCluster, prefix?: string) =>
  [keyOn(cluster, 0, prefix), keyOn(cluster, 1, prefix)] as const;

test.concurrent("doctor and the metrics identify the shard that blocks a transaction without revealing any key", async () => {
  await using cluster = await TestCluster.start({
    shards: 3,
    replicationFactor: 1,
    httpAddr: "127.0.0.1:0",
  });
  const [survivor, home] = [await cluster.leaderOf(0), await cluster.leaderOf(2)];
  expect(home).not.toBe(survivor);
  const client = cluster.client(survivor);
  const keys = [keyOn(cluster, 0), keyOn(cluster, 2)] as const;
  await client.batch(puts(keys));
  await (await preparePuts(cluster, keys, { patienceMs: 4000 })).decide();
  await cluster.crash(home);
  const findings = async () =>
    diagnose([{ kind: "status", status: await client.status() }]).findings.filter(
      ({ check }) => check === "transactions",
    );
  const metrics = async () =>
    (await fetch(`http://${cluster.node(survivor).httpAddress}/metrics`)).text();

  await expect(client.put(keys[0], "late", { timeoutMs: 2000 })).rejects.toMatchObject({
    code: "CLIENT_TIMEOUT",
  });
  await vi.waitUntil(async () => (await findings()).length > 0, { timeout: 30_000, interval: 200 });
  expect(await findings()).toMatchObject([
    {
      severity: "problem",
      meaning: expect.stringMatching(/on shard 0 .* shard 2, which has no majority/),
      advice: expect.stringContaining(`Restart ${home}`),
    },
  ]);
  expect(await metrics()).toContain('titan_transactions_blocked{deciding_shard="2"} 1');
  expect(await metrics()).toMatch(/^titan_lock_timeouts_total [1-9]/m);
  expect(JSON.stringify([await client.status(), await metrics()])).not.toContain("secret");

  await cluster.start(home);
  expect(await client.getMany(keys, { timeoutMs: 30_000 })).toEqual(["new", "new"]);
  expect(await findings()).toMatchObject([{ severity: "ok" }]);
  await vi.waitFor(
    async () =>
      expect(await metrics()).toContain('titan_transaction_recoveries_total{result="committed"} 1'),
    5000,
  );
});

test.concurrent("transaction locks and commit decisions survive moving an encrypted replica with a disk index", () =>
  withTemporaryDirectory("titan-key", async (directory) => {
    const encryptionKeyFile = join(directory, "key");
    writeFileSync(encryptionKeyFile, "ab".repeat(32), { mode: 0o600 });
    const settings = { shards: 2, replicationFactor: 1, index: "disk", encryptionKeyFile } as const;
    await using cluster = await TestCluster.start({ nodes: 1, waitTimeoutMs: 90_000, ...settings });
    await openAccounts(cluster.client());
    // Recovery waits for older parts with the same home. The transfers use shard 1, so this uses 0.
    const keys = [keyOn(cluster, 1), keyOn(cluster, 0)] as const;
    const transaction = await preparePuts(cluster, keys, { patienceMs: 120_000 });
    await transaction.decide();
    const endpoints = [cluster.endpoint(await cluster.add())];
    await using client = new TitanClient({ endpoints, exactlyOnce: true, timeoutMs: 60_000 });
    await duringTransfers(client, async () => {
      await client.admin.leave("n1");
      await cluster.node("n1").left;
    });
    await cluster.stop("n1");
    await cluster.crash("n2");
    await cluster.start("n2");

    expect(await totalOf(client.entries({ prefix: "account/" }))).toBe(TOTAL);
    expect(preparedIn(cluster)).toBe(1);
    const read = client.getMany(keys);
    await transaction.finish();
    expect(await read).toEqual(["new", "new"]);
  }));

test.concurrent("a transaction that finishes after its keyspace was dropped leaves no keys behind", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 2, requestTimeout: 2000 });
  const client = cluster.client();
  await client.admin.createKeyspace("shop");
  await client.keyspace("shop").batch(puts(pair(cluster, "other")));
  await (
    await preparePuts(cluster, pair(cluster), { keyspace: "shop", patienceMs: 4000 })
  ).decide();
  await client.admin.dropKeyspace("shop");
  await client.admin.createKeyspace("shop");
  expect(await client.keyspace("shop").getMany(pair(cluster))).toEqual([undefined, undefined]);

  const { replicas } = partsOf(cluster.node("n1")).cluster;
  await cluster.until(
    "nothing is left",
    () => preparedIn(cluster) === 0 && replicas.replicas().every((one) => one.status().keys === 0),
  );
});

test.concurrent("in a keyspace at its quota, a cross-shard rename succeeds, but only one of several concurrent ones does", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 2 });
  const client = cluster.client();
  const [low, high] = pair(cluster);
  await client.put(low, "v");
  await client.quotas.set("default", { maxKeys: 1, maxBytes: low.length + 5 });
  await cluster.until("it is counted", async () => (await client.quotas.list())[0]?.usedKeys === 1);
  const move = (from: string, to: string) =>
    client.batch([{ type: "delete", key: from }, ...puts([to])]);
  await move(low, high);
  await client.transaction(async (tx) => {
    tx.put(low, (await tx.get(high))!);
    tx.delete(high);
  });
  const targets = ["a", "b", "c"].map((prefix) => keyOn(cluster, 1, prefix));
  const ends = await Promise.allSettled(targets.map((target) => move(low, target)));
  const reasons = ends.flatMap((end) => (end.status === "rejected" ? end.reason : []));
  expect(reasons).toMatchObject([{ reason: "QUOTA_EXCEEDED" }, { reason: "QUOTA_EXCEEDED" }]);
  expect((await client.getMany([low, high, ...targets])).filter(Boolean)).toEqual(["v"]);
});

test.concurrent("a transaction that violates a quota or an access rule is refused as a whole", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 2 });
  const client = cluster.client();
  const [mine, others] = [pair(cluster, "mine"), pair(cluster, "others")];
  const mixed = [
    [mine[0], others[1]],
    [others[0], mine[1]],
  ] as const;
  await client.batch(puts(mine));
  await client.quotas.set("default", { maxKeys: 2 });
  await cluster.until(
    "the keys are counted",
    async () => (await client.quotas.list())[0]?.usedKeys === 2,
  );
  for (const [first, second] of mixed) {
    const batch = client.batch([first, second].map((key) => ({ type: "put", key, value: "x" })));
    await expect(batch).rejects.toMatchObject({ reason: "QUOTA_EXCEEDED", outcome: "not-applied" });
  }
  await client.transaction(async (tx) => {
    for (const key of mine) tx.put(key, `${await tx.get(key)}2`);
  });

  await client.access.grantRole(
    "app",
    (["read", "write"] as const).map((permission) => ({ permission, prefix: "mine/" })),
  );
  const connect = async (role: string) => {
    await client.access.createUser(`${role}-user`, { roles: [role] });
    const { token } = await client.access.createToken(`${role}-user`);
    return new TitanClient({ endpoints: [cluster.endpoint("n1")], token });
  };
  await using app = await connect("app");
  await using admin = await connect("admin");
  await admin.access.setMode("on");
  const denied = { reason: "PERMISSION_DENIED", outcome: "not-applied" };
  for (const keys of mixed) {
    await expect(app.batch(puts(keys))).rejects.toMatchObject(denied);
    await expect(app.getMany(keys, { consistent: true })).rejects.toMatchObject(denied);
    await expect(
      app.transaction((tx) => {
        for (const key of keys) tx.delete(key);
      }),
    ).rejects.toMatchObject(denied);
    await expect(
      app.transaction((tx) => {
        for (const key of keys) tx.put(key, "x", { keepTtl: true });
      }),
    ).rejects.toMatchObject(denied);
  }
  expect(await admin.getMany([...mine, ...others])).toEqual(["v2", "v2", undefined, undefined]);
  await app.transaction(async (tx) => {
    for await (const { key } of tx.entries({ prefix: "mine/" })) tx.delete(key);
  });
  expect([await app.getMany(mine), preparedIn(cluster)]).toEqual([[undefined, undefined], 0]);
});

test.concurrent("a watch resumed after a crash sees commits and their expiry, but no aborted write", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 2 });
  const client = cluster.client().keyspace("cache");
  await client.admin.createKeyspace("cache", { defaultTtlMs: 500 });
  const first = client.watch();
  await first.next();
  const from = first.position;
  await first[Symbol.asyncDispose]();
  const keys = pair(cluster);
  await client.batch(puts(keys));
  await preparePuts(cluster, keys, { keyspace: "cache", patienceMs: 1000 });
  await cluster.crash("n1");
  await cluster.start("n1");

  const seen: string[] = [];
  for await (const event of client.watch({ from })) {
    if (event.type !== "progress" && seen.push(`${event.type} ${event.key}`) === 4) break;
  }
  expect(seen.sort()).toEqual(keys.flatMap((key) => [`put ${key}`, `expire ${key}`]).sort());
});
