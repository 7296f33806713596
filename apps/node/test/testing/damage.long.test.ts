import { join } from "node:path";
import { Consistency } from "@titan/proto";
import { expect, test } from "vitest";
import { TestCluster } from "../../src/testing/index.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { bytes, connect } from "../support/test-node.js";
import { damage } from "./support/damage.js";

const KEYS = Array.from({ length: 100 }, (_, at) => `k${at}`);
const valueOf = (key: string): string => `the value of ${key}.`;

async function filledCluster(nodes: number): Promise<TestCluster> {
  const cluster = await TestCluster.start({ nodes, shards: 1, storage: "temporary" });
  const client = cluster.client();
  await Promise.all(KEYS.map((key) => client.put(key, valueOf(key))));
  await cluster.caughtUp();
  for (const id of cluster.nodes) {
    // Pinning writes the buffered values to the store, where the tests damage them.
    const replica = partsOf(cluster.node(id)).cluster.replicas.replica(0);
    (await replica?.pin({ type: "linearizable" }, { timeoutMs: 30_000 }))?.view.release();
  }
  return cluster;
}

test("a value that is damaged on one replica is read from another", async () => {
  await using cluster = await filledCluster(3);
  for (const id of cluster.nodes) {
    const [key = ""] = KEYS.splice(0, 1);
    expect(await damage(join(cluster.dataDir(id), "shards"), valueOf(key))).toBe(1);
    KEYS.push(key);
  }
  for (const id of cluster.nodes) {
    const client = cluster.client(id);
    const found = await Promise.all(KEYS.map((key) => client.get(key)));
    expect(found).toEqual(KEYS.map(valueOf));
    const scanned: string[] = [];
    for await (const { key } of client.scan({})) scanned.push(key);
    expect(scanned).toHaveLength(KEYS.length);
  }
});

test("a damaged value without another replica affects only its key, which the error names", async () => {
  await using cluster = await filledCluster(1);
  const [id = ""] = cluster.nodes;
  expect(await damage(join(cluster.dataDir(id), "shards"), valueOf("k7"))).toBe(1);
  const client = cluster.client();
  const found = await Promise.allSettled(KEYS.map((key) => client.get(key)));
  for (const [at, result] of found.entries()) {
    const key = KEYS[at] ?? "";
    if (key !== "k7") expect(result).toEqual({ status: "fulfilled", value: valueOf(key) });
    else
      expect(result).toMatchObject({
        reason: { reason: "CORRUPT", message: expect.stringContaining('"k7"') },
      });
  }
  await client.put("k7", "anew");
  expect(await client.get("k7")).toBe("anew");
});

/** What a node answers from its own replica, whatever that holds. */
async function ownValue(
  cluster: TestCluster,
  id: string,
  key: string,
): Promise<string | undefined> {
  const { kv, channel } = connect(cluster.endpoint(id));
  const read = { consistency: Consistency.STALE, maxStalenessMs: 0, atLeast: [] };
  try {
    const { found, value } = await kv.get({ key: bytes(key), keyspace: "", read });
    return found ? Buffer.from(value).toString() : undefined;
  } catch {
    return undefined;
  } finally {
    channel.close();
  }
}

async function troublesOf(cluster: TestCluster): Promise<readonly string[]> {
  const { cluster: seen } = await cluster.client().status();
  return seen?.nodes.flatMap(({ troubles }) => troubles.map(({ meaning }) => meaning)) ?? [];
}

test("a replica that stopped because of a damaged value is rebuilt from the other replicas", async () => {
  await using cluster = await filledCluster(3);
  const client = cluster.client();
  const leader = await cluster.leaderOf(0);
  const victim = cluster.nodes.find((id) => id !== leader) ?? "";
  expect(await damage(join(cluster.dataDir(victim), "shards"), valueOf("k7"))).toBe(1);
  // The command compares with what is stored, which this replica cannot read.
  await client.cas("k7", { expected: { value: valueOf("k7") }, value: "changed" });
  await cluster.until("the damage is told", async () => (await troublesOf(cluster)).length > 0);
  await client.put("after", "it");
  await cluster.until("it is mended", async () => (await troublesOf(cluster)).length === 0);
  await cluster.settled();
  expect(await ownValue(cluster, victim, "k7")).toBe("changed");
  expect(await ownValue(cluster, victim, "after")).toBe("it");
});

test("a node whose damaged value was overwritten can transfer its shard to a joining node", async () => {
  await using cluster = await filledCluster(1);
  const [id = ""] = cluster.nodes;
  expect(await damage(join(cluster.dataDir(id), "shards"), valueOf("k7"))).toBe(1);
  await cluster.client().put("k7", "anew");
  const joined = await cluster.add();
  await cluster.settled();
  expect(await ownValue(cluster, joined, "k7")).toBe("anew");
});
