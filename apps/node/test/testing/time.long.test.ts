/** What wall clocks show moves no deadline of a cluster. */
import { expect, test } from "vitest";
import { TestCluster } from "../../src/testing/index.js";
import { keysOf } from "./support/keys.js";

const YEAR = 365 * 86_400_000;
const KEYS = keysOf(12);

test("wall clock jumps in either direction make no key expire early or late", async () => {
  await using cluster = await TestCluster.start();
  const client = cluster.client();
  const putAll = (prefix: string, ttlMs: number) =>
    Promise.all(KEYS.map((key) => client.put(prefix + key, "1", { ttlMs })));
  const countOf = async (prefix: string): Promise<number> => {
    const found = await client.getMany(KEYS.map((key) => prefix + key));
    return found.filter((value) => value !== undefined).length;
  };
  await putAll("long", 600_000);
  const leader = await cluster.leaderOf("long");
  for (const [aheadMs, id] of [[YEAR, leader], [YEAR], [-YEAR], [0]] as const) {
    cluster.setWallClock(aheadMs, id);
    await putAll("short", 300);
    await cluster.until("what has its time goes", async () => (await countOf("short")) === 0);
    expect(await countOf("long")).toBe(KEYS.length);
  }
});

test("clock jumps while all nodes are down neither expire nor reset TTLs", async () => {
  await using cluster = await TestCluster.start();
  const client = cluster.client();
  await client.put("long", "1", { ttlMs: 600_000 });
  await client.put("short", "1", { ttlMs: 1_000 });
  await Promise.all(cluster.nodes.map((id) => cluster.crash(id)));
  cluster.setWallClock(YEAR);
  await Promise.all(cluster.nodes.map((id) => cluster.start(id)));
  await cluster.led();
  await cluster.until(
    "what has its time goes",
    async () => (await client.get("short")) === undefined,
  );
  expect(await client.get("long")).toBe("1");
  await client.put("another", "1", { ttlMs: 300 });
  await cluster.until(
    "what has its time goes",
    async () => (await client.get("another")) === undefined,
  );
});
