import { cpSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import {
  type BackupProgress,
  type FollowProgress,
  followBackup,
  inspectFeed,
  restore,
} from "@titan/client/backup";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

const directory = mkdtempSync(join(tmpdir(), "titan-restore-moment-"));
const feed = join(directory, "feed");
const clusters: TestCluster[] = [];
const clients: TitanClient[] = [];
let source: TitanClient;
/** Before and after the prefix `o/` was deleted. */
let [before, after] = [new Date(), new Date()];

async function start(shards: number): Promise<TitanClient> {
  const cluster = await TestCluster.start({ nodes: 1, shards, waitTimeoutMs: 120_000 });
  const client = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 60_000 });
  clusters.push(cluster);
  clients.push(client);
  return client;
}

async function contents(client: TitanClient, keyspace = "default") {
  const found: Record<string, string> = {};
  for await (const { key, value } of client.view({ keyspace }).entries()) found[key] = value;
  return found;
}

const namesIn = async ({ admin }: TitanClient) =>
  (await admin.listKeyspaces()).map(({ name }) => name).sort();
const interrupt = ({ phase }: BackupProgress) => {
  if (phase === "restore") throw new Error("interrupted");
};

beforeAll(async () => {
  source = await start(2);
  await source.admin.createKeyspace("carts", { quorum: {} });
  await source.view({ keyspace: "carts" }).put("cart", "copied");
  for (const key of ["o/1", "o/2", "o/3", "u/1"]) await source.put(key, "base");
  const stop = new AbortController();
  let progress: FollowProgress | undefined;
  const onProgress = (latest: FollowProgress) => (progress = latest);
  const following = followBackup(source, feed, {
    signal: stop.signal,
    intervalMs: 100,
    onProgress,
  });
  const saved = async (): Promise<Date> => {
    const nowMs = Date.now();
    await clusters[0]?.until(
      "the follower has caught up",
      () => progress?.isRestorable === true && progress.throughMs > nowMs,
    );
    return new Date((await inspectFeed(feed)).intervals.at(-1)?.to ?? "");
  };
  await saved();
  await source.put("o/2", "delta");
  await source.delete("o/3");
  await source.admin.createKeyspace("shop");
  await source.view({ keyspace: "shop" }).put("k", "v");
  await source.quotas.set("shop", { maxKeys: 5 });
  before = await saved();
  for (const key of ["o/1", "o/2"]) await source.delete(key);
  await source.put("u/1", "later");
  await source.admin.dropKeyspace("shop");
  after = await saved();
  stop.abort();
  await following;
});

afterAll(async () => {
  await Promise.all(clients.map((client) => client.close()));
  await Promise.all(clusters.map((cluster) => cluster.shutdown()));
  rmSync(directory, { recursive: true });
});

const BEFORE = { "o/1": "base", "o/2": "delta", "u/1": "base" };

test("a point in time is restored with its keyspaces, and a resumed restore keeps that point", async () => {
  const target = await start(3);
  const planned = await restore(target, feed, { at: before, dryRun: true });
  expect(planned).toMatchObject({ keys: 5, dryRun: true });
  expect(await namesIn(target)).toEqual(["default"]);
  await expect(restore(target, feed, { at: before, onProgress: interrupt })).rejects.toMatchObject({
    outcome: "unknown",
  });
  await expect(restore(target, feed, { at: after, resume: true })).rejects.toThrow(
    `the interrupted restore is of the moment ${planned.restoredAt}`,
  );
  const result = await restore(target, feed, { agoMs: 1, resume: true });
  expect(result).toMatchObject({ keys: 5, restoredAt: planned.restoredAt });
  expect(result.warnings).toContainEqual(
    expect.stringMatching(/"carts" comes from the copy of .* s before/),
  );
  expect(await contents(target)).toEqual(BEFORE);
  expect(await namesIn(target)).toEqual(["carts", "default", "shop"]);
  expect([await contents(target, "shop"), await contents(target, "carts")]).toEqual([
    { k: "v" },
    { cart: "copied" },
  ]);
  expect(await target.quotas.list()).toContainEqual(
    expect.objectContaining({ keyspace: "shop", maxKeys: 5 }),
  );
});

test("a restore detects a missing delta before writing, and defaults to the latest point in time", async () => {
  const target = await start(1);
  const damaged = join(directory, "damaged");
  cpSync(feed, damaged, { recursive: true });
  const { restoredAt = "" } = await restore(target, feed, { at: before, dryRun: true });
  const deltas = readdirSync(join(damaged, "deltas"), { recursive: true, withFileTypes: true })
    .filter((one) => one.isFile())
    .map((one) => join(one.parentPath, one.name))
    .sort();
  rmSync(deltas.at(-2) ?? "");
  await expect(restore(target, damaged)).rejects.toMatchObject({
    code: expect.stringMatching(/^BACKUP_(CORRUPT|INCOMPLETE)$/),
    outcome: "not-applied",
  });
  await expect(restore(target, feed, { at: Date.parse(restoredAt) - 3_600_000 })).rejects.toThrow(
    "the earliest time that works",
  );
  expect([await namesIn(target), await contents(target)]).toEqual([["default"], {}]);
  await restore(target, feed);
  expect([await namesIn(target), await contents(target)]).toEqual([
    ["carts", "default"],
    { "u/1": "later" },
  ]);
});

test("a deleted prefix can be restored into its running cluster", async () => {
  const options = { keyspaces: ["default"], prefix: "o/", existing: "replace" } as const;
  await expect(restore(source, feed, { ...options, agoMs: 1, resume: true })).rejects.toThrow(
    "pass --at with the moment that it printed",
  );
  await restore(source, feed, { ...options, at: before });
  expect(await contents(source)).toEqual({ ...BEFORE, "u/1": "later" });
});
