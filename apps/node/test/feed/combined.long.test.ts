/**
 * Snapshots, the follower, a restore and a standby with what the simulator's recovery seeds omit:
 * times to live, a quorum keyspace and encryption.
 */
import { randomBytes } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import {
  type FollowProgress,
  followBackup,
  followRestore,
  memoryStorage,
  promote,
  restore,
} from "@titan/client/backup";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { TestCluster, type TestClusterOptions } from "../../src/testing/test-cluster.js";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

const HOUR_MS = 3_600_000;
const SECRET = "a-very-secret-value";
const encryptionKey = randomBytes(32);
const storage = memoryStorage();
const stack: (() => Promise<unknown>)[] = [];
let directory = "";
let primary: Awaited<ReturnType<typeof start>>;
/** Times by which the backup has the base, the first changes, and the last expiry. */
const moments = { base: 0, changed: 0, last: 0 };
/** What a snapshot of the second moment showed after the third. */
let atSnapshot: Record<string, number> = {};

/** Each cluster has a key of its own. */
async function start(options: TestClusterOptions = {}) {
  const encryptionKeyFile = join(directory, `key-${randomBytes(4).toString("hex")}`);
  await writeFile(encryptionKeyFile, randomBytes(32).toString("hex"), { mode: 0o600 });
  const settings = { nodes: 1, shards: 2, waitTimeoutMs: 120_000, encryptionKeyFile };
  const cluster = await TestCluster.start({ ...settings, ...options });
  const db = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 60_000 });
  stack.push(() => db.close().then(() => cluster.shutdown()));
  return { cluster, db, carts: db.view({ keyspace: "carts" }) };
}

/** The hours that each key has left; 0 if it never expires. */
async function hoursIn(reader: Pick<TitanClient, "entries">): Promise<Record<string, number>> {
  const hours: Record<string, number> = {};
  for await (const { key, value, ttlMs = 0 } of reader.entries()) {
    expect(value).toBe(SECRET);
    hours[key] = Math.round(ttlMs / HOUR_MS);
  }
  return hours;
}

const BASE = { expired: 1, extended: 1, late: 1, persisted: 1, plain: 0 };
const CHANGED = { added: 1, extended: 5, late: 1, persisted: 0, plain: 0 };
const LAST = { added: 1, extended: 5, persisted: 0, plain: 0 };
const CARTS = { hour: 1, long: 5 };

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "titan-combined-"));
  primary = await start({ index: "disk" });
  const { cluster, db, carts } = primary;
  await db.admin.createKeyspace("carts", { quorum: {} });
  for (const [to, keys] of [[db, BASE] as const, [carts, CARTS] as const]) {
    for (const [key, hours] of Object.entries(keys)) {
      await to.put(key, SECRET, hours > 0 ? { ttlMs: hours * HOUR_MS } : {});
    }
  }
  const stop = new AbortController();
  let progress: FollowProgress | undefined;
  const onProgress = (latest: FollowProgress) => (progress = latest);
  const options = { encryptionKey, intervalMs: 100, signal: stop.signal, onProgress };
  const following = followBackup(db, storage, options);
  const saved = async (): Promise<number> => {
    // The first report may be of a cut that was in progress.
    for (let reports = 0; reports < 2; reports += 1) {
      const before = progress;
      const isSaved = () => progress?.isRestorable === true && progress.error === undefined;
      await cluster.until("a cut is saved", () => progress !== before && isSaved());
    }
    return progress?.throughMs ?? 0;
  };
  const expire = async (key: string): Promise<void> => {
    await db.expire(key, 1);
    await cluster.until("the expiry", async () => !(await db.has(key)));
  };
  moments.base = await saved();
  await expire("expired");
  await db.expire("extended", 5 * HOUR_MS);
  await db.persist("persisted");
  await db.put("added", SECRET, { ttlMs: HOUR_MS });
  await carts.put("after the base", SECRET);
  moments.changed = await saved();
  await using snapshot = await db.snapshot();
  await saved();
  await expire("late");
  moments.last = await saved();
  atSnapshot = await hoursIn(snapshot);
  stop.abort();
  await following;
});

afterAll(async () => {
  await Promise.all(stack.map((close) => close()));
  await rm(directory, { recursive: true, force: true });
});

test("a snapshot still contains a key that expires after it was taken but before it is read", () => {
  expect(atSnapshot).toEqual(CHANGED);
});

test("each restore point reflects the expiries up to that time, and the writes to a quorum keyspace", async () => {
  const { db } = primary;
  const restored = async (at: number, keyspace: string) => {
    const into = `${keyspace}-${at}`;
    await restore(db, storage, { encryptionKey, at, keyspaces: [keyspace], into });
    return hoursIn(db.view({ keyspace: into }));
  };
  expect(await restored(moments.base, "default")).toEqual(BASE);
  expect(await restored(moments.changed, "default")).toEqual(CHANGED);
  expect(await restored(moments.last, "default")).toEqual(LAST);
  expect(await restored(moments.last, "carts")).toEqual({ ...CARTS, "after the base": 0 });
});

test("a restore two hours later either omits keys that have since expired or restarts their remaining TTL", async () => {
  const { cluster, db, carts } = await start();
  cluster.setWallClock(2 * HOUR_MS);
  const at = moments.changed;
  await expect(restore(db, storage, { at })).rejects.toMatchObject({ outcome: "not-applied" });
  await restore(db, storage, { encryptionKey, at });
  // The base's "extended" and "persisted" are overdue, but the delta has saved them.
  expect(await hoursIn(db)).toEqual({ extended: 3, persisted: 0, plain: 0 });
  expect(await hoursIn(carts)).toEqual({ long: 3, "after the base": 0 });
  const again = { encryptionKey, at, keyspaces: ["default"], into: "again" };
  await restore(db, storage, { ...again, ttl: "remaining" });
  expect(await hoursIn(db.view({ keyspace: "again" }))).toEqual(CHANGED);
});

test("a standby needs the encryption key, and preserves TTLs when it is promoted", async () => {
  const { db, carts } = await start({ standby: true, shards: 3 });
  await expect(followRestore(db, storage)).rejects.toThrow(/encrypt/);
  const stop = new AbortController();
  const onProgress = ({ phase }: { phase: string }) => phase === "following" && stop.abort();
  await followRestore(db, storage, { encryptionKey, signal: stop.signal, onProgress });
  await expect(promote(db, storage, { force: true })).rejects.toThrow(/encrypt/);
  await promote(db, storage, { encryptionKey, force: true });
  await using snapshot = await db.snapshot();
  const found = [await hoursIn(db), await hoursIn(snapshot), await hoursIn(carts)];
  expect(found).toEqual([LAST, LAST, { ...CARTS, "after the base": 0 }]);
});
