/** The keyspaces of a restore refuse calls until it has finished or is abandoned. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Interceptor, TitanClient } from "@titan/client";
import { type BackupProgress, backup, restore } from "@titan/client/backup";
import { diagnose } from "@titan/client/doctor";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { importSdk, lastRelease } from "../releases/install-release.mjs";
import { testWith } from "../releases/release-test.js";
import { openRestorer } from "./open-restorer.js";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 180_000 });

const KEYSPACES = ["default", "shop", "carts"];
const KEYS = ["a", "b", "c"];
const REFUSAL = {
  code: "CLIENT_FAILED_PRECONDITION",
  outcome: "not-applied",
  message: expect.stringContaining("--resume"),
  metadata: { restore: "unfinished" },
};
const directory = mkdtempSync(join(tmpdir(), "titan-killed-restore-"));
const path = join(directory, "backup");
let cluster: TestCluster;
/** One for each node. */
let clients: TitanClient[];
let client: TitanClient;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 2, waitTimeoutMs: 120_000 });
  clients = cluster.nodes.map(
    (id) =>
      new TitanClient({ endpoints: [cluster.endpoint(id)], discovery: false, timeoutMs: 60_000 }),
  );
  client = clients[0]!;
  await client.admin.createKeyspace("shop");
  await client.admin.createKeyspace("carts", { quorum: {} });
  for (const name of KEYSPACES)
    await client.keyspace(name).putMany(KEYS.map((key) => ({ key, value: name })));
  await backup(client, path);
});
afterAll(async () => {
  await Promise.all(clients.map((one) => one.close()));
  await cluster.shutdown();
  rmSync(directory, { recursive: true });
});

async function empty(): Promise<void> {
  await client.deleteRange({ gte: "a" });
  for (const { name } of await client.admin.listKeyspaces())
    if (name !== "default") await client.admin.dropKeyspace(name);
}

/** Lets a restore make so many calls, and no more. @returns whether it has finished */
async function restoreFor(calls: number): Promise<boolean> {
  await using killed = new TitanClient({
    endpoints: [cluster.endpoint("n1")],
    timeoutMs: 60_000,
    interceptors: [(_, next) => (calls-- > 0 ? next() : Promise.reject(new Error("killed")))],
  });
  try {
    await restore(killed, path);
    return true;
  } catch (error) {
    if (calls >= 0) throw error;
    return false;
  }
}

async function expectRestored(): Promise<void> {
  for (const one of clients) {
    for (const name of KEYSPACES)
      expect(await one.keyspace(name).getMany(KEYS)).toEqual(KEYS.map(() => name));
  }
}

async function restoreProblems(): Promise<string[]> {
  const { findings } = diagnose([{ kind: "status", status: await client.status() }]);
  return findings
    .filter(({ severity, meaning }) => severity === "problem" && meaning.includes("restore"))
    .map(({ advice }) => advice ?? "");
}

function interrupt({ phase }: BackupProgress): void {
  if (phase === "restore") throw new Error("interrupted");
}

test("a restore that is killed at any call has either created nothing, or closed all its keyspaces", async () => {
  let refused = 0;
  await empty();
  for (let calls = 0; !(await restoreFor(calls)); calls += 1) {
    if ((await client.admin.listKeyspaces()).length === 1) {
      expect([refused, await client.count()]).toEqual([0, 0]);
      continue;
    }
    refused += 1;
    for (const one of clients) {
      for (const name of KEYSPACES) {
        await expect(one.keyspace(name).get("a")).rejects.toMatchObject(REFUSAL);
        await expect(one.keyspace(name).put("a", "new")).rejects.toMatchObject(REFUSAL);
      }
    }
    expect(await restoreProblems()).toEqual([expect.stringContaining("--resume")]);
    await restore(client, path, { resume: true });
    await expectRestored();
    expect(await restoreProblems()).toEqual([]);
    await empty();
  }
  expect(refused).toBeGreaterThan(10);
  await expectRestored();
});

/** A client whose restore lets `write` run just before the first call of a method. */
function racing(before: string, write: () => Promise<unknown>): TitanClient {
  let written: Promise<unknown> | undefined;
  return new TitanClient({
    endpoints: [cluster.endpoint("n1")],
    timeoutMs: 60_000,
    interceptors: [
      async ({ method }, next) => {
        if (method === before) await (written ??= write());
        return next();
      },
    ],
  });
}

test.each([
  ["default", {}],
  ["carts", {}],
  ["default", { keyspaces: ["shop"], into: "default" }],
])("a put just before %s closes makes a restore with %j refuse", async (name, options) => {
  await empty();
  await client.admin.createKeyspace("carts", { quorum: {} });
  await using operator = racing("createKeyspace", () => client.keyspace(name).put("b", "new"));
  await expect(restore(operator, path, options)).rejects.toMatchObject({
    code: "BACKUP_NOT_EMPTY",
    outcome: "not-applied",
  });
  for (const one of clients)
    expect(await one.keyspace(name).getMany(KEYS)).toEqual([undefined, "new", undefined]);
  expect(await client.admin.listKeyspaces()).toHaveLength(2);
});

test("a resumed restore refuses a put that came just before the keyspaces closed", async () => {
  await empty();
  let isClosed = false;
  await using killed = new TitanClient({
    endpoints: [cluster.endpoint("n1")],
    timeoutMs: 60_000,
    interceptors: [
      async ({ method }, next) => {
        if (isClosed) throw new Error("killed");
        isClosed = method === "createKeyspace";
        if (isClosed) await client.put("b", "new");
        return next();
      },
    ],
  });
  await expect(restore(killed, path)).rejects.toThrow();
  await expect(client.get("b")).rejects.toMatchObject(REFUSAL);
  await expect(restore(client, path, { resume: true })).rejects.toThrow("was given keys");
  expect(await client.getMany(KEYS)).toEqual([undefined, "new", undefined]);
});

test("a restore that leaves its keyspaces open keeps what an application writes after the check", async () => {
  await empty();
  let hasWritten = false;
  const writeOnce: Interceptor = async ({ method }, next) => {
    if (method === "writeStep" && !hasWritten) {
      hasWritten = true;
      for (const name of KEYSPACES) await client.keyspace(name).put("b", "new");
    }
    return next();
  };
  await using operator = openRestorer(cluster, writeOnce);
  await restore(operator, path, { prefix: "b" });
  for (const name of KEYSPACES) expect(await client.keyspace(name).get("b")).toBe("new");
});

test("a restore into a keyspace closes only that, and runs beside others", async () => {
  await empty();
  const options = { keyspaces: ["shop"], into: "copy" };
  await expect(restore(client, path, { ...options, onProgress: interrupt })).rejects.toThrow(
    "interrupted",
  );
  await expect(client.keyspace("copy").get("a")).rejects.toMatchObject(REFUSAL);
  expect(await restoreProblems()).toEqual([expect.stringContaining("--resume")]);
  const [beside, during] = [join(directory, "beside"), join(directory, "during-copy")];
  const withoutCopy = await backup(client, beside, { keyspaces: ["default"] });
  expect(withoutCopy).not.toHaveProperty("duringRestore");
  await backup(client, during);
  await expect(restore(client, during, { keyspaces: ["copy"], into: "again" })).rejects.toThrow(
    "--accept-partial",
  );
  await expect(restore(client, path, options)).rejects.toThrow("continue it with --resume");
  for (const other of [{ keyspaces: ["default"] }, { ttl: "remaining" as const }]) {
    await expect(restore(client, path, { ...options, ...other, resume: true })).rejects.toThrow(
      "another backup, moment, keyspace, prefix or --ttl",
    );
  }

  expect(await restore(client, path, { ...options, into: "other" })).toMatchObject({
    keys: 3,
    warnings: [],
  });
  await restore(client, path, { keyspaces: ["default"] });
  await restore(client, path, { ...options, resume: true });
  for (const name of ["copy", "other"])
    expect(await client.keyspace(name).getMany(KEYS)).toEqual(["shop", "shop", "shop"]);
  expect(await restoreProblems()).toEqual([]);
});

test.each([false, true])(
  "a resumed restore into a keyspace skips what it has written, unless that was dropped: %s",
  async (isDropped) => {
    await empty();
    // Each of these values makes a page of the backup.
    const value = "x".repeat(600_000);
    const large = join(directory, `large-${isDropped}`);
    for (let at = 0; at < 60; at += 1) await client.put(`k${at}`, value);
    await backup(client, large);
    let pages = 0;
    const onProgress = ({ phase }: BackupProgress): void => {
      if (phase === "restore" && ++pages === 25) throw new Error("interrupted");
    };
    await expect(restore(client, large, { into: "copy", onProgress })).rejects.toThrow(
      "interrupted",
    );
    if (isDropped) await client.admin.dropKeyspace("copy");
    const planned = await restore(client, large, { into: "copy", resume: true, dryRun: true });
    expect(planned.keys === 60).toBe(isDropped);
    await restore(client, large, { into: "copy", resume: true });
    expect(await client.keyspace("copy").count()).toBe(60);
  },
);

test("every kind of call is refused until the restore is abandoned, but only in its keyspaces", async () => {
  await empty();
  const options = { keyspaces: ["shop"] };
  await expect(restore(client, path, { ...options, onProgress: interrupt })).rejects.toThrow(
    "interrupted",
  );
  const shop = client.keyspace("shop");
  for (const call of [
    () => shop.count(),
    () => shop.keys().next(),
    () => shop.get("a", { consistency: "stale" }),
    () => shop.getMany(KEYS, { consistent: true }),
    () => shop.delete("a"),
    () => shop.deleteRange({ prefix: "a" }),
    () => shop.take({ prefix: "a" }),
    () => shop.increment("n"),
    () => shop.transaction((tx) => tx.put("a", "new")),
    () => shop.snapshot(),
    () => shop.lock("lock"),
    () => shop.watch()[Symbol.asyncIterator]().next(),
    () => restore(client, path, { ...options, existing: "keep" }),
  ])
    await expect(call(), String(call)).rejects.toMatchObject(REFUSAL);
  await client.put("a", "served");

  const [advice = ""] = await restoreProblems();
  await client.admin.dropKeyspace(/titan-restore-\w+/.exec(advice)![0]);
  for (const one of clients) await one.keyspace("shop").put("a", "new");
  expect(await restoreProblems()).toEqual([]);
});

testWith(lastRelease())(
  "the last release restores, and finishes a restore of this one",
  async () => {
    const sdk: { TitanClient: typeof TitanClient; restore: typeof restore } = await importSdk(
      lastRelease(),
    );
    await using old = new sdk.TitanClient({
      endpoints: [cluster.endpoint("n2")],
      timeoutMs: 60_000,
    });
    await empty();
    await sdk.restore(old, path);
    await expectRestored();

    await empty();
    await expect(restore(client, path, { onProgress: interrupt })).rejects.toThrow("interrupted");
    await expect(old.get("a")).rejects.toMatchObject(REFUSAL);
    await sdk.restore(old, path, { resume: true });
    await expectRestored();
  },
);

test.each([{}, { keyspaces: ["shop"], into: "default" }])(
  "a restore of a prefix closes its keyspaces, and refuses one that has other keys: %j",
  async (more) => {
    await empty();
    const options = { prefix: "b", ...more };
    await client.put("a", "in use");
    await expect(restore(client, path, options)).rejects.toMatchObject({
      code: "BACKUP_NOT_EMPTY",
      message: expect.stringContaining("--only-missing"),
    });
    await client.delete("a");
    await expect(restore(client, path, { ...options, onProgress: interrupt })).rejects.toThrow(
      "interrupted",
    );
    await expect(client.get("b")).rejects.toMatchObject(REFUSAL);
    await expect(client.delete("b")).rejects.toMatchObject(REFUSAL);
    expect(await restoreProblems()).toEqual([expect.stringContaining("--resume")]);
    await expect(restore(client, path, { ...options, prefix: "c", resume: true })).rejects.toThrow(
      "is unfinished",
    );
    await restore(client, path, { ...options, resume: true });
    const restored = more.keyspaces?.[0] ?? "default";
    expect(await client.getMany(KEYS)).toEqual([undefined, restored, undefined]);
  },
);
