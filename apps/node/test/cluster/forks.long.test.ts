/** The procedures of the runbook "Forked history" that its shell blocks do not cover. */
import { cpSync, existsSync, lstatSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { backup, memoryStorage, readBackup } from "@titan/client/backup";
import { expect, onTestFinished, test, vi } from "vitest";
import { startNode } from "../../src/index.js";
import { TestCluster } from "../../src/testing/index.js";
import { partsOf } from "../../src/wiring/running-node.js";

vi.setConfig({ testTimeout: 240_000 });

const MAJORITY = ["n1", "n2"];
const ANY_PORTS = { grpcAddr: "127.0.0.1:0", raftAddr: "127.0.0.1:0" };

function copy(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  cpSync(from, to, { recursive: true, filter: (path) => !lstatSync(path).isSocket() });
}

/** Leaves n3 stopped, with a write that the running majority has lost. */
async function rollBack(keyspace: string, meanwhile?: (cluster: TestCluster) => Promise<void>) {
  const root = mkdtempSync(join(tmpdir(), "titan-forks-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const cluster = await TestCluster.start({
    shards: 1,
    storage: "temporary",
    waitTimeoutMs: 90_000,
  });
  onTestFinished(() => cluster.shutdown());
  const stopAll = () => Promise.all(cluster.running.map((id) => cluster.stop(id)));
  const save = (name: string): void => {
    for (const id of MAJORITY) copy(cluster.dataDir(id), join(root, name + id));
  };
  const startFrom = async (name: string): Promise<void> => {
    for (const id of MAJORITY) copy(join(root, name + id), cluster.dataDir(id));
    await Promise.all(MAJORITY.map((id) => cluster.start(id)));
    await cluster.led();
  };
  await cluster.caughtUp();
  await stopAll();
  save("old");
  await Promise.all(cluster.nodes.map((id) => cluster.start(id)));
  const client = cluster.client("n3");
  if (keyspace === "quorum") await client.admin.createKeyspace(keyspace, { quorum: { w: 3 } });
  else if (keyspace !== "default") await client.admin.createKeyspace(keyspace);
  await client.keyspace(keyspace).put("lost", "v");
  await meanwhile?.(cluster);
  await cluster.caughtUp();
  await stopAll();
  save("right");
  await startFrom("old");
  return { cluster, stopAll, startFrom };
}

async function rescuedKeys(dataDir: string): Promise<string[]> {
  const node = await startNode({ dataDir, ...ANY_PORTS });
  onTestFinished(() => node.close());
  const keys = await keysThrough(node.address);
  await node.close();
  return keys;
}

async function keysThrough(address: string): Promise<string[]> {
  await using client = new TitanClient({ endpoints: [address], discovery: false });
  const storage = memoryStorage();
  await backup(client, storage, { stale: true });
  const keys: string[] = [];
  for await (const { key } of readBackup(storage)) keys.push(Buffer.from(key).toString());
  return keys;
}

test.each(["default", "other", "quorum"])(
  "a node that was removed while away keeps its write to keyspace %s",
  async (keyspace) => {
    const { cluster } = await rollBack(keyspace);
    await cluster.client("n1").admin.leave("n3", { allowFewerReplicas: true });
    const { map } = partsOf(cluster.node("n1")).cluster;
    await cluster.until("n3 has left", () => map.current.nodes[2]?.state === "left");
    await cluster.start("n3");
    await cluster.node("n3").left;
    await cluster.stop("n3");

    const dataDir = cluster.dataDir("n3");
    writeFileSync(join(dataDir, "forked"), "all groups\n");
    expect(await rescuedKeys(dataDir)).toEqual(["lost"]);
    rmSync(join(dataDir, "forked"));

    const joining = { autoJoin: true, nodeId: "n3", join: [cluster.endpoint("n1")] };
    const again = await startNode({ dataDir, ...ANY_PORTS, ...joining });
    onTestFinished(() => again.close());
    expect(partsOf(again).cluster.self).toBe(4);
    expect(await rescuedKeys(join(dataDir, "departed"))).toEqual(["lost"]);
    expect(await cluster.client("n1").get("lost")).toBeUndefined();
  },
);

test("a stale backup reads a quorum keyspace whose number the cluster has reused", async () => {
  const { cluster } = await rollBack("quorum");
  await cluster.client("n1").admin.createKeyspace("new");
  await cluster.client("n1").admin.createKeyspace("newer");
  await cluster.start("n3");
  const { map } = partsOf(cluster.node("n3")).cluster;
  await cluster.until("the fork is found", () => map.isForked === true);
  expect(await keysThrough(cluster.endpoint("n3"))).toEqual(["lost"]);
});

test("a stale backup of a diverged node waits for its replica to open instead of reading another node's", async () => {
  const { cluster } = await rollBack("other");
  await cluster.client("n1").put("new", "v");
  await cluster.start("n3");
  const { map, replicas } = partsOf(cluster.node("n3")).cluster;
  await cluster.until("the fork is found", () => map.isForked === true && replicas.isSettled);
  const opening = vi.spyOn(replicas, "replica").mockReturnValue(undefined);
  await expect(keysThrough(cluster.endpoint("n3"))).rejects.toMatchObject({
    code: "BACKUP_SHARD_UNAVAILABLE",
  });
  opening.mockRestore();
  const { clock } = partsOf(cluster.node("n3")).cluster;
  const open = replicas.replica.bind(replicas);
  const opensAtMs = clock.monotonicMs() + 1_000;
  vi.spyOn(replicas, "replica").mockImplementation((shard) =>
    clock.monotonicMs() < opensAtMs ? undefined : open(shard),
  );
  expect(await keysThrough(cluster.endpoint("n3"))).toEqual(["lost"]);
});

test("a stale backup reads both halves of a shard that split in the lost history", async () => {
  const keys = Array.from({ length: 20 }, (_, at) => `split/${at}`);
  const { cluster } = await rollBack("default", async (before) => {
    const client = before.client("n3");
    await vi.waitFor(() => client.alter.growShards(2), { timeout: 90_000, interval: 200 });
    const { map } = partsOf(before.node("n3")).cluster;
    await before.until("the shard has split", () => map.current.shards.length === 2);
    await client.putMany(keys.map((key) => [key, "v"] as const));
  });
  await cluster.client("n1").put("new", "v");
  await cluster.start("n3");
  const { map } = partsOf(cluster.node("n3")).cluster;
  await cluster.until("the fork is found", () => map.isForked === true);
  const rescued = await keysThrough(cluster.endpoint("n3"));
  expect(rescued.toSorted()).toEqual(["lost", ...keys].toSorted());
});

test("a diverged node serves again once the right disks are back and its fork marker file is deleted", async () => {
  const { cluster, stopAll, startFrom } = await rollBack("other");
  const marker = join(cluster.dataDir("n3"), "forked");
  await cluster.client("n1").put("new", "v");
  await cluster.start("n3");
  await cluster.until("the fork is found", () => existsSync(marker));
  await stopAll();
  await startFrom("right");
  rmSync(marker);
  await cluster.start("n3");
  await cluster.caughtUp();
  await cluster.stop("n1");
  const other = cluster.client("n3").keyspace("other");
  await other.put("later", "v");
  expect([await other.get("lost"), existsSync(marker)]).toEqual(["v", false]);
});
