import { cpSync, existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import type { TitanClient } from "@titan/client";
import {
  type BackupProgress,
  backup,
  followBackup,
  followRestore,
  promote,
  restore,
} from "@titan/client/backup";
import { TestAuthority } from "@titan/testkit";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { TlsRig } from "../tls/rig.js";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

let rig: TlsRig;
beforeEach(() => {
  rig = new TlsRig();
});
afterEach(() => rig.close());

const at = (name: string) => join(rig.directory, name);
const DENIED = { reason: "UNAUTHENTICATED" };
const interrupt = ({ phase }: BackupProgress) => {
  if (phase === "restore") throw new Error("interrupted");
};

async function start(options: Parameters<TlsRig["node"]>[0] = {}) {
  const endpoints = [(await rig.node(options)).address];
  const as = (token: string) => rig.client({ endpoints, token });
  return { endpoints, client: rig.client({ endpoints }), as };
}

async function enableAccess({ access }: TitanClient): Promise<string> {
  await access.createUser("admin", { roles: ["admin"] });
  const { token } = await access.createToken("admin");
  await access.setMode("on", { adminToken: token });
  return token;
}

async function protectedBackup(): Promise<string> {
  const { client, as } = await start();
  await client.put("secret", "s");
  const token = await enableAccess(client);
  await backup(as(token), at("b"));
  return token;
}

async function fencingToken(client: TitanClient): Promise<number> {
  await using lock = await client.lock("lock");
  return lock.token;
}

async function expectRefusal(work: Promise<unknown>, pattern: RegExp): Promise<void> {
  await expect(work).rejects.toThrow(pattern);
  await expect(work).rejects.toMatchObject({ outcome: "not-applied" });
}

test("every node enforces access control during a restore, and tokens survive a failover", async () => {
  const token = await protectedBackup();
  await using cluster = await TestCluster.start({ shards: 2, waitTimeoutMs: 120_000 });
  const endpoints = cluster.nodes.map((id) => cluster.endpoint(id));
  const [stranger, admin] = [rig.client({ endpoints }), rig.client({ endpoints, token })];
  await expectRefusal(restore(stranger, at("b")), /lock you out/);
  expect(await stranger.access.list()).toMatchObject({ mode: "off", users: [] });

  await expect(restore(admin, at("b"), { onProgress: interrupt })).rejects.toMatchObject({
    outcome: "unknown",
  });
  for (const endpoint of endpoints) {
    await expect(rig.client({ endpoints: [endpoint] }).get("secret")).rejects.toMatchObject(DENIED);
  }
  expect(await restore(admin, at("b"), { resume: true })).toMatchObject({
    keys: 1,
    accessMode: "on",
  });
  const before = await fencingToken(admin);
  await cluster.crash(await cluster.leaderOf("lock"));
  expect(await fencingToken(admin)).toBeGreaterThan(before);
  await admin.close();
});

test("a partial restore enables access control on an unused cluster, and exposes keys only on request", async () => {
  const token = await protectedBackup();
  const [unused, used] = [await start(), await start()];
  await restore(unused.as(token), at("b"), { prefix: "s" });
  await expect(unused.client.get("secret")).rejects.toMatchObject(DENIED);

  await used.client.admin.createKeyspace("mine");
  await used.client.keyspace("mine").put("mine", "");
  await expectRefusal(restore(used.as(token), at("b"), { prefix: "s" }), /--no-access/);
  const { warnings } = await restore(used.client, at("b"), { prefix: "s", access: false });
  expect(warnings?.join()).toMatch(/users and roles .* not restored.*anybody can read/);
});

test("an administrator of the new cluster keeps access", async () => {
  const oldToken = await protectedBackup();
  const { client, as } = await start();
  const admin = as(await enableAccess(client));
  await admin.access.setMode("off");
  await expectRefusal(restore(as(oldToken), at("b")), /lock you out/);
  expect(await restore(admin, at("b"))).toMatchObject({
    accessMode: "on",
    keptAccess: ["user admin"],
  });
  expect(await admin.get("secret")).toBe("s");
});

test("a restored user gains no broader role of the same name", async () => {
  const [source, target] = [(await start()).client, (await start()).client];
  const grant = { permission: "read", keyspace: "default" } as const;
  await source.access.grantRole("clerk", [{ ...grant, prefix: "o/" }]);
  await source.access.createUser("ann", { roles: ["clerk"] });
  await backup(source, at("b"));
  await target.access.grantRole("clerk", [grant]);
  await expectRefusal(restore(target, at("b")), /role clerk allows more.*user ann.*--no-access/);
  await target.access.deleteRole("clerk");
  await target.access.grantRole("clerk", [{ ...grant, prefix: "o/1" }]);
  expect(await restore(target, at("b"))).toMatchObject({ keptAccess: ["role clerk"] });
});

test("an incremental backup has the value of a revision that was lost and used again", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1, storage: "temporary" });
  const directory = cluster.dataDir("n1");
  const putAfter = async (value: string, whileStopped: () => void) => {
    await cluster.stop("n1");
    whileStopped();
    await cluster.start("n1");
    return (await cluster.client().put("k", value)).revision;
  };
  await cluster.client().put("k", "first");
  const revision = await putAfter("lost", () => cpSync(directory, at("old"), { recursive: true }));
  await backup(cluster.client(), at("0"));
  const reused = await putAfter("new", () => {
    rmSync(directory, { recursive: true });
    cpSync(at("old"), directory, { recursive: true });
  });
  expect(reused).toBe(revision);
  await backup(cluster.client(), at("1"), { base: at("0") });
  expect(await backup(cluster.client(), at("2"), { base: at("1") })).toMatchObject({ changed: 0 });
  const { client } = await start();
  await restore(client, [at("0"), at("1"), at("2")]);
  expect(await client.get("k")).toBe("new");
});

test("an unencrypted standby takes the data of an encrypted primary only on request", async () => {
  writeFileSync(at("key"), "ab".repeat(32), { mode: 0o600 });
  const { client } = await start({ encryptionKeyFile: at("key") });
  await client.put("a", "1");
  const stop = new AbortController();
  await followBackup(client, at("feed"), {
    ...{ encryption: false, signal: stop.signal, intervalMs: 100, spoolBytes: 0 },
    onProgress: ({ isRestorable }) => isRestorable && stop.abort(),
  });
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1, standby: true });
  const standby = cluster.client();
  await expectRefusal(followRestore(standby, at("feed")), /--no-encryption/);
  await expectRefusal(promote(standby, at("feed"), { force: true }), /--no-encryption/);

  const options = { force: true, encryption: false } as const;
  const clock = vi.spyOn(Date, "now").mockReturnValue(Date.now() - 3_600_000);
  try {
    await expectRefusal(promote(standby, at("feed"), options), /clock is behind.*--min-token/);
    await promote(standby, at("feed"), { ...options, minToken: 0 });
  } finally {
    clock.mockRestore();
  }
  expect(await standby.get("a")).toBe("1");
});

test("an administrator with a short-lived token enables access control and restores", async () => {
  const [source, target] = [await start(), await start()];
  const { access } = source.client;
  await access.createUser("admin", { roles: ["admin"] });
  const { token } = await access.createToken("admin", { ttlMs: 3_600_000 });
  await access.setMode("on", { adminToken: token });
  await backup(source.as(token), at("b"));
  expect(await restore(target.as(token), at("b"))).toMatchObject({ accessMode: "on" });
});

test("fencing tokens exceed all earlier ones, whichever backup is restored", async () => {
  let { client } = await start();
  await client.put("k", "v");
  await client.access.setMode("permissive");
  await backup(client, at("0"));
  for (const [round, name] of ["0", "0", "1"].entries()) {
    let highest = 0;
    for (let count = 0; count < 10; count += 1) highest = await fencingToken(client);
    ({ client } = await start({ shards: 3 - round }));
    expect(await restore(client, at(name))).toMatchObject({ accessMode: "permissive" });
    expect(await fencingToken(client)).toBeGreaterThan(highest);
    await backup(client, at(`${round + 1}`));
  }
  await client.update("n", () => "1");
  await client.update("n", (value) => `${value}2`);
  expect(await backup(client, at("next"), { base: at("3") })).toMatchObject({
    keys: 2,
    changed: 1,
  });

  const behind = (await start()).client;
  const clock = vi.spyOn(Date, "now").mockReturnValue(Date.now() - 3_600_000);
  try {
    for (const dryRun of [true, false])
      await expectRefusal(restore(behind, at("3"), { dryRun }), /clock is behind.*--min-token/);
    await restore(behind, at("3"), { minToken: 0 });
  } finally {
    clock.mockRestore();
  }
  expect(await fencingToken(behind)).toBeGreaterThan(await fencingToken(client));
});

test("after a restore, fencing tokens continue from the latest clock or from an explicitly given token", async () => {
  const source = (await start()).client;
  await backup(source, at("b"));
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const aheadMs = 3_600_000;
  cluster.setWallClock(aheadMs);
  const least = (Date.now() + aheadMs) * 1000;
  await restore(cluster.client(), at("b"));
  expect(await fencingToken(cluster.client())).toBeGreaterThan(least);
  await restore(source, at("b"), { minToken: 7e15 });
  expect(await fencingToken(source)).toBeGreaterThan(7e15);
});

test("a restore write that reaches its node late does not extend the key's expiry time", async () => {
  const source = (await start()).client;
  await source.put("short", "v", { ttlMs: 3_600_000 });
  await source.put("long", "v", { ttlMs: 3 * 3_600_000 });
  await backup(source, at("b"));
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  cluster.setWallClock(2 * 3_600_000);
  const client = cluster.client();
  expect(await restore(client, at("b"))).toMatchObject({ keys: 1, expired: 1 });
  expect(await client.get("short")).toBeUndefined();
  expect((await client.getEntry("long"))?.ttlMs).toBeLessThanOrEqual(3_600_000);
});

test("a mirror follows a live cluster through a partial restore", async () => {
  const { client } = await start({ shards: 2 });
  await client.put("a/1", "v");
  await backup(client, at("b"));
  await client.delete("a/1");
  await using mirror = await client.mirror({ prefix: "a/" });
  await restore(client, at("b"), { prefix: "a/", existing: "keep" });
  await using later = await client.mirror({ prefix: "a/" });
  await client.put("a/2", "w");
  const seen = () => [mirror, later].flatMap((one) => [one.get("a/1"), one.get("a/2")]);
  await expect.poll(seen, { timeout: 60_000 }).toEqual(["v", "w", "v", "w"]);
});

test("all limits that are too low are named before anything is written", async () => {
  const source = (await start()).client;
  await source.putMany(
    Array.from({ length: 30 }, (_, n) => ({ key: `${n}`.padEnd(50_000), value: "v".repeat(2000) })),
  );
  await source.putMany(["s1", "s2"].map((key) => ({ key, value: "" })));
  await backup(source, at("b"));
  const { client } = await start({
    maxKeyBytes: 100,
    maxValueBytes: 1000,
    maxBatchBytes: 2000,
    maxKeyMemory: 1024 ** 2,
  });
  await client.quotas.set("default", { maxKeys: 5, maxBytes: 1000 });
  await expectRefusal(
    restore(client, at("b")),
    /max-key-bytes.*max-value-bytes.*max-batch-bytes.*32 keys.*quota from 1000.*max-key-memory/,
  );
  expect(await client.admin.listKeyspaces()).toHaveLength(1);

  const part = { prefix: "s", resume: true };
  await expect(restore(client, at("b"), { ...part, onProgress: interrupt })).rejects.toThrow(
    "interrupted",
  );
  await client.quotas.set("default", { maxKeys: 1 });
  await expectRefusal(restore(client, at("b"), part), /quota from 1 /);
  await client.quotas.set("default", { maxKeys: 2 });
  expect(await restore(client, at("b"), part)).toMatchObject({ keys: 2 });
});

test("a restore refuses to lose encryption, warns of lost TLS, and its lockout check ignores unpresented certificates", async () => {
  const authority = await TestAuthority.create(rig.directory);
  writeFileSync(at("key"), "ab".repeat(32), { mode: 0o600 });
  const { endpoints } = await start({ ...(await authority.node()), encryptionKeyFile: at("key") });
  const ops = rig.client({ endpoints, tls: await authority.client("ops") });
  const token = await enableAccess(ops);
  const admin = rig.client({ endpoints, token, tls: { caFile: authority.caFile } });
  await admin.access.grantUser("admin", { certificateNames: ["ops"] });
  const { id } = (await admin.access.list()).users[0]!.tokens[0]!;
  await expectRefusal(admin.access.revokeToken(id), /no administrator/);
  await ops.access.revokeToken(id);

  const warnings: string[] = [];
  const onWarning = (message: string) => warnings.push(message);
  await backup(ops, at("b"), { encryption: false, onWarning });
  const { client, as } = await start();
  await expectRefusal(restore(as(token), at("b"), { encryption: false }), /lock you out/);
  for (const live of [{}, { existing: "keep" }] as const)
    await expectRefusal(restore(client, at("b"), { ...live, access: false }), /--no-encryption/);
  await restore(client, at("b"), { access: false, encryption: false, onWarning });
  expect(warnings.join()).toMatch(/had encryption at rest.*had mandatory TLS/);
});

test("every kind of backup of an encrypted cluster needs a key or consent, before it writes", async () => {
  writeFileSync(at("key"), "ab".repeat(32), { mode: 0o600 });
  const { client } = await start({ encryptionKeyFile: at("key") });
  await client.put("a", "1");
  const base = await backup(client, at("plain"), { encryption: false });
  const follow = (name: string, options: { encryption?: false } = {}) => {
    const stop = new AbortController();
    return followBackup(client, at(name), {
      ...{ ...options, signal: stop.signal, intervalMs: 100, spoolBytes: 0 },
      onProgress: ({ isRestorable }) => isRestorable && stop.abort(),
    });
  };
  expect(await follow("feed", { encryption: false })).toMatchObject({ isRestorable: true });

  const stream = new PassThrough();
  for (const take of [
    () => backup(client, at("new")),
    () => backup(client, at("new"), { base }),
    () => backup(client, at("new"), { stale: true }),
    () => backup(client, at("new"), { resume: true }),
    () => backup(client, stream, { prefix: "a" }),
    () => follow("new"),
    () => follow("feed"),
  ]) {
    await expect(take()).rejects.toMatchObject({
      code: "BACKUP_KEY",
      message: expect.stringContaining("--no-encryption"),
    });
  }
  expect([existsSync(at("new")), stream.readableLength]).toEqual([false, 0]);
  const both = { encryption: false, encryptionKey: "a secret of enough length" } as const;
  await expect(backup(client, at("new"), both)).rejects.toThrow("not both");
});
