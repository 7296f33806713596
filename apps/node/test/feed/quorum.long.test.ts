/** Quorum keyspaces in the deltas of a continuous backup. */
import type { TitanClient } from "@titan/client";
import { type FollowProgress, followBackup, promote, restore } from "@titan/client/backup";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { Sites } from "../standby/sites.js";

const HOUR_MS = 3_600_000;
/** No replica receives these writes later, so the number of saved changes is bounded. */
const ALL = { w: 3 };

/** Each key's siblings, with their hours to live. */
async function stateOf(client: TitanClient, keyspace: string) {
  const state: Record<string, string[]> = {};
  for await (const { key, siblings } of client.quorum(keyspace).entries())
    state[key] = siblings.map(({ value, ttlMs = 0 }) => `${value} ${Math.round(ttlMs / HOUR_MS)}`);
  return state;
}

const basesOf = ({ objects }: Sites) =>
  [...objects.keys()].filter((name) => name.startsWith("index/"));

test("only changed keys are saved, through a crash, a split and a restart of the follower", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1, waitTimeoutMs: 120_000 });
  onTestFinished(() => cluster.shutdown());
  await using sites = await Sites.start();
  const db = sites.connect(cluster);
  await db.admin.createKeyspace("carts", { quorum: true });
  const carts = db.quorum("carts");
  await Promise.all(Array.from({ length: 300 }, (_, at) => carts.put(`k${at}`, "old", ALL)));
  const first = sites.follow({}, db);
  sites.restore();
  await sites.shipped();
  await carts.put("k0", "sibling", { context: "", ttlMs: HOUR_MS, ...ALL });
  await carts.delete("k1", ALL);
  const [at, earlier] = [await sites.saved(), await stateOf(db, "carts")];
  expect(earlier["k0"]).toEqual(["sibling 1", "old 0"]);
  await expect.poll(() => stateOf(sites.to, "carts")).toEqual(earlier);
  await first.stop();
  const bases = basesOf(sites);

  await carts.delete("k2", ALL);
  await cluster.crash("n2");
  await cluster.start("n2");
  await cluster.settled();
  const second = sites.follow({}, db);
  await sites.saved();
  await db.alter.growShards(2);
  await cluster.until("the split", async () => (await db.status()).cluster?.shards.length === 2);
  await cluster.settled();
  await db.admin.createKeyspace("later", { quorum: true });
  await db.quorum("later").put("a", "new");
  await carts.put("k3", "last");
  // Three keys have changed, and each replica may name one in another round.
  expect(((await second.stop()) as FollowProgress).changes).toBeLessThanOrEqual(9);
  expect(basesOf(sites)).toEqual(bases);

  const { warnings } = await promote(sites.to, sites.storage, { force: true });
  expect(warnings.join()).not.toContain("quorum");
  expect(await stateOf(sites.to, "carts")).toEqual(await stateOf(db, "carts"));
  expect(await stateOf(sites.to, "later")).toEqual({ a: ["new 0"] });
  await restore(sites.from, sites.storage, { at });
  expect(await stateOf(sites.from, "carts")).toEqual(earlier);
  await restore(sites.from, sites.storage, { keyspaces: ["later"], existing: "replace" });
  expect(await stateOf(sites.from, "later")).toEqual({ a: ["new 0"] });

  // A write with W = 1 may be on that node alone, so the follower cannot report a complete stop.
  await db.alter.keyspace("carts", { w: 1 });
  await cluster.stop("n3");
  await carts.put("k4", "without n3");
  const stop = new AbortController();
  const onProgress = ({ changes }: FollowProgress) => changes > 0 && stop.abort();
  const options = { signal: stop.signal, onProgress, intervalMs: 100, timeoutMs: 5_000 };
  await expect(followBackup(db, sites.storage, options)).rejects.toThrow("only copy");
});

test("a planned switchover includes quorum writes from before the change journal was started", async () => {
  await using sites = await Sites.start();
  const follower = sites.follow({ intervalMs: HOUR_MS });
  sites.restore();
  await expect.poll(() => basesOf(sites)).toHaveLength(1);
  await sites.from.admin.createKeyspace("carts", { quorum: true });
  await sites.from.quorum("carts").put("a", "first");
  expect(await follower.stop()).not.toBeInstanceOf(Error);
  await promote(sites.to, sites.storage, { force: true });
  expect(await stateOf(sites.to, "carts")).toEqual({ a: ["first 0"] });
});

test("a backlog of several pages is saved in one delta", async () => {
  await using sites = await Sites.start();
  await sites.from.admin.createKeyspace("carts", { quorum: true });
  const carts = sites.from.keyspace("carts");
  const first = sites.follow();
  await sites.saved();
  await first.stop();
  // The large values end the journal's pages, and the small ones that replace them share a frame.
  for (const value of ["x".repeat(600_000), "small"])
    for (const key of ["a", "b", "c", "d"]) await carts.put(key, value);
  for (const value of ["x".repeat(600_000), "y".repeat(600_000), "last"])
    await carts.put("e", value);
  const second = sites.follow();
  await sites.saved();
  await second.stop();
  await restore(sites.from, sites.storage, { keyspaces: ["carts"], into: "copy" });
  expect(await stateOf(sites.from, "copy")).toEqual(await stateOf(sites.from, "carts"));
});
