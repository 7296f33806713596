import { mkdtemp, readFile, rm, stat, truncate } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable, Writable } from "node:stream";
import { TitanClient } from "@titan/client";
import { type BackupProgress, backup, readBackup, restore } from "@titan/client/backup";
import { seedFrom } from "@titan/platform/testing";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { startNode } from "../../src/wiring/node.js";
import { BatchWriter } from "../backup-restore/batch-writer.js";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

const HOUR_MS = 3_600_000;
const encryptionKey = "a secret of enough length";
let directory: string;
const at = (name: string) => join(directory, name);

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "titan-backup-"));
});
afterAll(() => rm(directory, { recursive: true }));

function connect(cluster: TestCluster, id = "n1") {
  const endpoints = [cluster.endpoint(id)];
  const client = new TitanClient({
    endpoints,
    discovery: false,
    exactlyOnce: true,
    timeoutMs: 60_000,
  });
  onTestFinished(() => client.close());
  return client;
}

async function single(options: Parameters<typeof TestCluster.start>[0] = {}) {
  const cluster = await TestCluster.start({ nodes: 1, shards: 2, ...options });
  onTestFinished(() => cluster.shutdown());
  return connect(cluster);
}

async function contents(client: TitanClient): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for (const { name } of await client.admin.listKeyspaces()) {
    for await (const { key, value } of client.keyspace(name).entries()) {
      found[`${name}:${key}`] = value;
    }
  }
  return found;
}

/** Options that run `action` at the nth report of a phase. */
function onPage(phase: BackupProgress["phase"], nth: number, action: () => unknown) {
  let seen = 0;
  return {
    onProgress: (progress: BackupProgress) =>
      progress.phase === phase && ++seen === nth && action(),
  };
}

function interrupt(): never {
  throw new Error("interrupted");
}

const refused = (work: Promise<unknown>, code: string) =>
  expect(work).rejects.toMatchObject({ code });

test("a backup chain restores changes, deletions and recreated keyspaces", async () => {
  const [source, target] = [await single(), await single({ shards: 3 })];
  await source.admin.createKeyspace("shop");
  await source.keyspace("shop").put("old", "1");
  await source.putMany(["kept", "changed", "deleted", "back"].map((key) => ({ key, value: key })));
  await backup(source, at("0"));
  await Promise.all([source.put("changed", ""), source.delete("deleted"), source.delete("back")]);
  const first = await backup(source, at("1"), { base: at("0") });
  await source.admin.dropKeyspace("shop");
  await source.admin.createKeyspace("shop");
  await Promise.all([source.keyspace("shop").put("new", "2"), source.put("back", "again")]);
  await backup(source, at("2"), { base: first });

  expect(first).toMatchObject({ keys: 3, changed: 1, level: 1 });
  await refused(restore(target, [at("0"), at("2")]), "BACKUP_MISMATCH");
  await refused(restore(target, [at("0"), at("0")]), "BACKUP_MISMATCH");
  await refused(backup(target, at("3"), { base: first }), "BACKUP_MISMATCH");
  await refused(backup(source, at("3"), { base: first, prefix: "k" }), "BACKUP_MISMATCH");
  await refused(backup(source, at("3"), { base: first, encryptionKey }), "BACKUP_KEY");
  await refused(backup(source, at("2")), "BACKUP_NOT_EMPTY");
  await restore(target, [at("2"), at("0"), at("1")]);
  expect(await contents(target)).toEqual(await contents(source));
  await refused(restore(target, at("0"), { resume: true }), "BACKUP_NOT_EMPTY");
});

test("restored keys keep their expiry times or remaining TTLs, regardless of the default TTL", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const source = connect(cluster).keyspace("cache");
  const target = (await single()).keyspace("cache");
  await source.admin.createKeyspace("cache", { defaultTtlMs: HOUR_MS });
  await source.putMany(["short", "forever"].map((key) => ({ key, value: key })));
  await source.put("long", "", { ttlMs: 5 * HOUR_MS });
  await source.persist("forever");
  cluster.setWallClock(-2 * HOUR_MS);
  await backup(source, at("ttl"));
  const hours = async () => {
    const left: Record<string, number> = {};
    for await (const { key, ttlMs = Infinity } of target.entries())
      left[key] = Math.round(ttlMs / HOUR_MS);
    return left;
  };

  expect(await restore(target, at("ttl"))).toMatchObject({ keys: 2, expired: 1 });
  expect(await hours()).toEqual({ long: 3, forever: Infinity });
  expect(await target.admin.listKeyspaces()).toEqual(await source.admin.listKeyspaces());
  await target.admin.dropKeyspace("cache");
  await restore(target, at("ttl"), { ttl: "remaining" });
  expect(await hours()).toEqual({ short: 1, long: 5, forever: Infinity });
});

test("a streamed backup restores a keyspace and a prefix into a cluster that has other data", async () => {
  const [source, target] = [await single(), await single()];
  await source.admin.createKeyspace("shop");
  await source.put("a/1", "elsewhere");
  await source.keyspace("shop").putMany(["a/1", "a/2", "b"].map((key) => ({ key, value: key })));
  await target.put("a/1", "mine");
  const chunks: Buffer[] = [];
  const stream = new Writable({
    write(chunk: Buffer, _encoding, done) {
      chunks.push(chunk);
      done();
    },
  });
  const options = { keyspaces: ["shop"], prefix: "a/", encryptionKey };
  expect(await backup(source, stream, options)).toMatchObject({ keys: 2, encrypted: true });

  await refused(restore(target, Readable.from(chunks.slice(0, -1)), options), "BACKUP_INCOMPLETE");
  expect(await target.admin.listKeyspaces()).toHaveLength(1);
  await restore(target, Readable.from(chunks), { encryptionKey, prefix: "a/1" });
  expect(await contents(target)).toEqual({ "default:a/1": "mine", "shop:a/1": "a/1" });
  await refused(backup(source, stream, { keyspaces: ["shpo"] }), "BACKUP_MISMATCH");
});

test("an interrupted restore continues from its checkpoint", async () => {
  const [source, target] = [await single(), await single({ maxBatchOperations: 2 })];
  await source.putMany(Array.from({ length: 80 }, (_, n) => ({ key: `k${n}`, value: `${n}` })));
  await backup(source, at("many"));
  await expect(restore(target, at("many"), onPage("restore", 20, interrupt))).rejects.toThrow(
    "interrupted",
  );
  await refused(restore(target, at("many")), "BACKUP_NOT_EMPTY");
  await refused(restore(target, at("many"), { resume: true, prefix: "k" }), "BACKUP_NOT_EMPTY");

  const counts: number[] = [];
  const onProgress = ({ phase, keys }: BackupProgress) => phase === "restore" && counts.push(keys);
  expect(await restore(target, at("many"), { resume: true, onProgress })).toMatchObject({
    keys: 80,
  });
  expect(counts[0]).toBeGreaterThan(30);
  expect(await contents(target)).toEqual(await contents(source));
});

test("quotas, users, roles and tokens are restored", async () => {
  const [source, target] = [await single(), await single()];
  await source.putMany(["a", "b"].map((key) => ({ key, value: key })));
  await source.quotas.set("default", { maxKeys: 1 });
  await source.access.grantRole("reader", [{ permission: "read", prefix: "a" }]);
  await source.access.createUser("ada", { roles: ["reader"] });
  await source.access.createToken("ada");
  await backup(source, at("rules"));

  expect(await restore(target, at("rules"))).toMatchObject({ keys: 2, keptAccess: [] });
  expect(await target.quotas.list()).toMatchObject([{ keyspace: "default", maxKeys: 1 }]);
  expect(await target.access.list()).toEqual(await source.access.list());
});

test("a restore is refused until the node has enough disk space above its reserve", async () => {
  const source = await single();
  await source.put("k", "v");
  await backup(source, at("space"));
  const restoreWith = async (minFreeBytes: number) => {
    const addresses = { grpcAddr: "127.0.0.1:0", raftAddr: "127.0.0.1:0" };
    const node = await startNode({
      ...addresses,
      dataDir: at("node"),
      shards: 1,
      minFreeBytes,
    });
    await using _running = { [Symbol.asyncDispose]: () => node.close() };
    await using target = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
    await restore(target, at("space"), { resume: true });
    return await contents(target);
  };

  await expect(restoreWith(1024 ** 4)).rejects.toMatchObject({
    code: "BACKUP_MISMATCH",
    message: expect.stringContaining("has 0 above --min-free-bytes"),
    outcome: "not-applied",
  });
  expect(await restoreWith(1)).toEqual({ "default:k": "v" });
});

describe("with three nodes", () => {
  let cluster: TestCluster;
  let client: TitanClient;
  let writer: BatchWriter;

  beforeAll(async () => {
    cluster = await TestCluster.start({ shards: 2, waitTimeoutMs: 120_000 });
    const endpoints = cluster.nodes.map((id) => cluster.endpoint(id));
    client = new TitanClient({ endpoints, exactlyOnce: true, timeoutMs: 60_000 });
    writer = new BatchWriter(
      client.view({ values: "bytes" }),
      6_000_000,
      4096,
      seedFrom(process.env, 1),
    );
    await writer.fill();
  });
  afterAll(async () => {
    await client.close();
    await cluster.shutdown();
  });

  const writeMore = () => {
    const enough = writer.writes.length + 30;
    return writer.underLoad(4, () =>
      cluster.until("more is written", () => writer.writes.length > enough),
    );
  };
  const begin = (name: string) =>
    expect(backup(connect(cluster), at(name), onPage("backup", 2, interrupt))).rejects.toThrow(
      "interrupted",
    );

  test("a backup stays at one point in time despite writes, a new leader and a torn file", async () => {
    await begin("torn");
    const interruptedMs = Date.now();
    const data = at("torn/data.titan");
    await truncate(data, (await stat(data)).size - 100);
    const start = (await readFile(data)).subarray(0, 500_000);
    await client.admin.transferLeader(0, (await cluster.leaderOf(0)) === "n2" ? "n3" : "n2");
    await writeMore();

    await refused(backup(client, at("torn"), { resume: true, prefix: "x" }), "BACKUP_MISMATCH");
    const manifest = await backup(connect(cluster, "n2"), at("torn"), { resume: true });
    expect(Date.parse(manifest.moment.to)).toBeLessThanOrEqual(interruptedMs);
    expect((await readFile(data)).indexOf(start)).toBe(0);
    await writer.compare(manifest, readBackup(at("torn")));
  });

  test("a shard whose node crashes is read again from another replica", async () => {
    await begin("crash");
    await writeMore();
    const laterMs = Date.now();
    const options = { resume: true, ...onPage("backup", 1, () => cluster.crash("n1")) };
    const manifest = await backup(connect(cluster, "n2"), at("crash"), options);
    expect(Date.parse(manifest.moment.to)).toBeLessThanOrEqual(laterMs);
    await writer.compare(manifest, readBackup(at("crash")));

    await writeMore();
    const next = await backup(client, at("next"), { base: manifest });
    expect(next.changed).toBeLessThan(next.keys / 2);
    await writer.compare(next, readBackup([at("crash"), at("next")]));
  });

  test("a backup from the last surviving node must allow stale data, also after a restart", async () => {
    await cluster.caughtUp();
    for (const id of cluster.running) if (id !== "n3") await cluster.crash(id);
    await cluster.stop("n3");
    await cluster.start("n3");
    const survivor = connect(cluster, "n3");
    await expect(backup(survivor, at("stale"), { timeoutMs: 300 })).rejects.toMatchObject({
      name: "ClientError",
    });

    const manifest = await backup(survivor, at("stale"), { stale: true });
    expect(manifest).toMatchObject({ stale: true, missingShards: [] });
    const target = await single();
    await restore(target, at("stale"));
    await writer.compare(manifest, target.view({ values: "bytes" }).entries());
  });
});

test("a backup omits a shard without a surviving replica only on request", async () => {
  await using cluster = await TestCluster.start({ nodes: 2, shards: 4, replicationFactor: 1 });
  const client = connect(cluster);
  const leaders = await Promise.all([0, 1, 2, 3].map((shard) => cluster.leaderOf(shard)));
  await cluster.crash("n2");

  await refused(backup(client, at("part"), { stale: true }), "BACKUP_SHARD_UNAVAILABLE");
  await backup(client, at("part"), { stale: true, allowMissingShards: true });
  const { manifest } = await restore(await single(), at("part"));
  expect(manifest.missingShards).toEqual([0, 1, 2, 3].filter((shard) => leaders[shard] === "n2"));
});
