/** A continuous backup of nodes in this process, restored beside the original keys. */
import { cp, rm } from "node:fs/promises";
import { TitanClient } from "@titan/client";
import {
  type FollowProgress,
  followBackup,
  inspectFeed,
  memoryStorage,
  restore,
  verifyFeed,
} from "@titan/client/backup";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { partsOf } from "../../src/wiring/running-node.js";

const ACCOUNTS = Array.from({ length: 8 }, (_, at) => `account/${at}`);

function connect(cluster: TestCluster) {
  const endpoints = cluster.nodes.map((id) => cluster.endpoint(id));
  return new TitanClient({ endpoints, timeoutMs: 30_000 });
}

function fill(client: TitanClient, prefix: string, count: number, value: string): Promise<unknown> {
  const keys = Array.from({ length: count }, (_, at) => `${prefix}${at}`);
  return client.batch(keys.map((key) => ({ type: "put", key, value })));
}

async function contents(client: TitanClient): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  for await (const { key, value } of client.entries()) found.set(key, value);
  return found;
}

class Backup {
  readonly storage = memoryStorage();
  progress: FollowProgress | undefined;
  readonly #cluster: TestCluster;
  readonly #client: TitanClient;
  #stop = new AbortController();
  #running: Promise<unknown> | undefined;
  #copies = 0;

  constructor(cluster: TestCluster, client: TitanClient) {
    this.#cluster = cluster;
    this.#client = client;
  }

  start(): void {
    this.#stop = new AbortController();
    this.#running = followBackup(this.#client, this.storage, {
      keyspaces: ["default"],
      intervalMs: 100,
      signal: this.#stop.signal,
      onProgress: (progress) => {
        this.progress = progress;
      },
    });
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  /** A restorable time at which the backup has every write so far. */
  async caughtUp(): Promise<number> {
    // The first report may be of a cut that was in progress.
    for (let reports = 0; reports < 2; reports += 1) {
      const before = this.progress;
      const isSaved = () => this.progress?.isRestorable && this.progress.error === undefined;
      await this.#cluster.until("a cut is saved", () => this.progress !== before && isSaved());
    }
    return this.progress?.throughMs ?? 0;
  }

  async restored(at: number): Promise<TitanClient> {
    this.#copies += 1;
    const into = `copy${this.#copies}`;
    await restore(this.#client, this.storage, { at, keyspaces: ["default"], into });
    return this.#client.keyspace(into);
  }
}

test("every kind of write is restored, across a split, a crash and a pause of the follower", async () => {
  await using cluster = await TestCluster.start({ shards: 2, waitTimeoutMs: 120_000 });
  await using client = connect(cluster);
  const backup = new Backup(cluster, client);
  const moments: [number, Map<string, string>][] = [];
  const note = async () => moments.push([await backup.caughtUp(), await contents(client)]);
  await fill(client, "a/", 200, "first");
  await fill(client, "queue/", 10, "job");
  backup.start();
  await note();

  await client.deleteRange({ prefix: "a/1" });
  await client.take({ prefix: "queue/", limit: 4 });
  await client.increment("counter", 3);
  await client.expire("a/2", 3_600_000);
  await client.put("brief", "gone soon", { ttlMs: 20 });
  await cluster.until("the key has expired", async () => !(await client.has("brief")));
  await note();

  // One delta then has both halves of a split, rewritten large values, and several pages.
  await backup.stop();
  await fill(client, "b/", 200, "before the split");
  for (const letter of "xy") {
    for (let at = 0; at < 6; at += 1) await client.put(`large/${at}`, letter.repeat(400_000));
  }
  await client.alter.growShards(3);
  const counts = () =>
    cluster.nodes.map((id) => partsOf(cluster.node(id)).cluster.map.current.shards.length);
  await cluster.until("the shard has split", () => counts().every((count) => count === 3));
  await fill(client, "b/", 100, "after the split");
  await client.deleteRange({ prefix: "b/15" });
  backup.start();
  await note();

  await cluster.crash(await cluster.leaderOf(0));
  // The client may not have noticed the crash yet.
  const put = (at: number) => client.put(`c/${at}`, "after the crash", { retryUnknown: true });
  await Promise.all(Array.from({ length: 50 }, (_, at) => put(at)));
  await note();
  await backup.stop();

  // On a slow machine, the time without cuts is long enough to be listed. No other gap may occur.
  const { bases, intervals, pauses = [] } = await verifyFeed(backup.storage);
  expect(backup.progress?.gaps).toBe(pauses.length);
  expect([bases.length, intervals.length - pauses.length]).toEqual([1, 1]);
  for (const [at, [time, expected]] of moments.entries()) {
    const copy = await backup.restored(time);
    expect(await contents(copy)).toEqual(expected);
    const ttlMs = (await copy.getEntry("a/2"))?.ttlMs;
    expect(ttlMs !== undefined && ttlMs > 3_000_000).toBe(at > 0);
  }
});

test("a rollback causes a gap in the backup even if terms and revisions repeat, but a restart does not", async () => {
  const options = { nodes: 1, shards: 1, storage: "temporary", waitTimeoutMs: 120_000 } as const;
  await using cluster = await TestCluster.start(options);
  await using client = connect(cluster);
  const backup = new Backup(cluster, client);
  const [directory, saved] = [cluster.dataDir("n1"), `${cluster.dataDir("n1")}.saved`];
  onTestFinished(() => rm(saved, { recursive: true, force: true }));
  const follow = async () => {
    backup.start();
    await backup.caughtUp();
    await backup.stop();
  };
  await client.put("kept", "1");
  await follow();
  await cluster.stop("n1");
  await cp(directory, saved, { recursive: true });
  await cluster.start("n1");
  await client.put("lost", "1");
  await follow();
  expect(backup.progress?.gaps).toBe((await inspectFeed(backup.storage)).pauses?.length ?? 0);

  const reached = (await client.put("after", "1")).revision;
  await cluster.stop("n1");
  await rm(directory, { recursive: true });
  await cp(saved, directory, { recursive: true });
  await cluster.start("n1");
  await using later = connect(cluster);
  await later.put("early", "1");
  while ((await later.put("late", "1")).revision <= reached);
  await follow();
  const { bases, intervals, pauses = [] } = await verifyFeed(backup.storage);
  expect(bases.map(({ kind }) => kind)).toEqual(["full", "full"]);
  await restore(later, backup.storage, { keyspaces: ["default"], into: "copy" });
  expect([...(await contents(later.keyspace("copy"))).keys()]).toEqual(["early", "kept", "late"]);
  expect(intervals).toHaveLength(2 + pauses.length);
});

test("a restore needs acceptSkew after a backup process's slow clock, and a fast clock expires no key", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1, waitTimeoutMs: 120_000 });
  await using client = connect(cluster);
  const restored = async (aheadMs: number, into: string) => {
    cluster.setWallClock(aheadMs);
    const backup = new Backup(cluster, client);
    await client.put("k", "1", { ttlMs: 1_800_000 });
    backup.start();
    const at = await backup.caughtUp();
    await backup.stop();
    const warnings: string[] = [];
    const onWarning = (message: string) => warnings.push(message);
    const options = { at, keyspaces: ["default"], into, ttl: "remaining", onWarning } as const;
    const acceptSkew = aheadMs > 0;
    if (acceptSkew)
      await expect(restore(client, backup.storage, options)).rejects.toThrow("--accept-skew");
    await restore(client, backup.storage, { ...options, acceptSkew });
    return { value: await client.keyspace(into).get("k"), warnings };
  };
  expect(await restored(-3_600_000, "fast")).toEqual({ value: "1", warnings: [] });
  const warnings = [expect.stringContaining("the follower's clock was behind")];
  expect(await restored(3_600_000, "slow")).toEqual({ value: "1", warnings });
});

test("no restore point contains half a transaction, even one that ran during the first full backup", async () => {
  await using cluster = await TestCluster.start({ shards: 4, waitTimeoutMs: 120_000 });
  await using client = connect(cluster);
  await client.batch(ACCOUNTS.map((key) => ({ type: "put", key, value: "100" })));
  const done = new AbortController();
  const transfers = [0, 2, 4, 6].map(async (first) => {
    const [from = "", to = ""] = ACCOUNTS.slice(first);
    for (let moved = 1; !done.signal.aborted && moved < 100_000; moved += 1) {
      const put = (key: string, value: number) =>
        ({ type: "put", key, value: `${value}` }) as const;
      await client.batch([put(from, 100 - moved), put(to, 100 + moved)]);
    }
  });
  const backup = new Backup(cluster, client);
  backup.start();
  const times: number[] = [];
  for (let count = 0; count < 4; count += 1) times.push(await backup.caughtUp());
  done.abort();
  await Promise.all([...transfers, backup.stop()]);

  const [interval] = (await inspectFeed(backup.storage)).intervals;
  for (const time of [Date.parse(interval?.from ?? ""), ...times]) {
    const balances = [...(await contents(await backup.restored(time))).values()];
    expect(balances.reduce((sum, one) => sum + Number(one), 0)).toBe(800);
  }
});
