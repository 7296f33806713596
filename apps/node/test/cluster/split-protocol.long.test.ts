import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { MemoryFileSystem } from "@titan/bitcask/testing";
import type { TitanClient } from "@titan/client";
import { withTemporaryDirectory } from "@titan/testkit";
import { afterEach, expect, test, vi } from "vitest";
import { MemoryDisk } from "../../src/testing/node-disk.js";
import { TestCluster, type TestClusterOptions } from "../../src/testing/test-cluster.js";
import { partsOf } from "../../src/wiring/running-node.js";

const KEYS = Array.from({ length: 300 }, (_, at) => `key-${1000 + at}`);
const LONG_TIMEOUT_MS = 120_000;
const LONG_TIMEOUT = { timeoutMs: LONG_TIMEOUT_MS };
const MAX_ROUNDS = 20_000;

afterEach(() => void vi.restoreAllMocks());

async function start(options: TestClusterOptions = {}) {
  const ports = vi.spyOn(MemoryDisk.prototype, "ports");
  const cluster = await TestCluster.start({
    shards: 1,
    waitTimeoutMs: LONG_TIMEOUT_MS,
    ...options,
  });
  const disks = [...new Set(ports.mock.contexts as MemoryDisk[])];
  const client = cluster.client();
  await client.batch(
    KEYS.map((key) => ({ type: "put", key, value: key })),
    LONG_TIMEOUT,
  );
  const parts = (id = cluster.running[0] ?? "") => partsOf(cluster.node(id)).cluster;
  const replicas = () => cluster.running.flatMap((id) => parts(id).replicas.replicas());
  return {
    cluster,
    client,
    parts,
    replicas,
    diskOf: (id: string) =>
      disks[cluster.nodes.indexOf(id)]?.ports().fileSystem as MemoryFileSystem,
    begin: (shard = 0) =>
      parts().meta.change({ type: "begin-split", shard }, { timeoutMs: LONG_TIMEOUT_MS }),
    ended: () =>
      cluster.until("the split has ended", async () => {
        const refreshes = cluster.running.map((id) => parts(id).meta.refresh({ timeoutMs: 5_000 }));
        const outcomes = await Promise.allSettled(refreshes);
        if (outcomes.some(({ status }) => status === "rejected")) return false;
        const maps = cluster.running.map((id) => parts(id).map.current);
        const isUnderWay = maps.some(({ shards }) => shards.some(({ split }) => split));
        const isOpen = cluster.running.every((id) => parts(id).replicas.isSettled);
        return !isUnderWay && isOpen && !replicas().some(({ isSealed }) => isSealed);
      }),
    [Symbol.asyncDispose]: () => cluster.shutdown(),
  };
}

type Fixture = Awaited<ReturnType<typeof start>>;

/** On a slow machine a split may be cancelled, so it is begun again until the child exists. */
async function split({ cluster, parts, begin }: Fixture, shard: number): Promise<void> {
  const count = parts().map.current.shards.length;
  await cluster.until("the child exists", async () => {
    const hasMap = await parts()
      .meta.refresh(LONG_TIMEOUT)
      .then(
        () => true,
        () => false,
      );
    const { shards } = parts().map.current;
    const isDue = hasMap && shards.length === count && shards[shard]?.split === undefined;
    if (isDue) await begin(shard).catch(() => undefined);
    return shards.length > count;
  });
}

async function expectAllKeys(client: TitanClient): Promise<void> {
  const found: string[] = [];
  for await (const { key, value } of client.entries({ prefix: "key-", ...LONG_TIMEOUT })) {
    assert.equal(value, key);
    found.push(key);
  }
  expect(found).toEqual(KEYS);
}

/** Every replica of every shard holds its own keys, whether cloned or received. */
async function expectWholeReplicas({ cluster, parts, client }: Fixture): Promise<void> {
  await expectAllKeys(client);
  const range = { keyspace: 1, from: Buffer.from("key-"), to: Buffer.from("key.") };
  const all = { ...range, afterFrom: false, reverse: false };
  const size = { maxKeys: 1000, maxBytes: 1e6, keysOnly: true };
  for (const id of cluster.running) {
    for (const replica of parts(id).replicas.replicas()) {
      const scan = () => replica.scan(all, size, { type: "linearizable" }, { timeoutMs: 5_000 });
      let keys: string[] | undefined;
      await cluster.until("the replica answers", async () => {
        const page = await scan().catch(() => undefined);
        keys = page?.entries.map(({ key }) => Buffer.from(key).toString());
        return keys;
      });
      expect(keys).toEqual(KEYS.filter((key) => cluster.shardOf(key) === replica.shard));
    }
  }
}

test.each(["memory", "disk"] as const)(
  "encrypted shards with a %s index split twice under load, are trimmed and restart",
  (index) =>
    withTemporaryDirectory("titan-split", async (directory) => {
      const encryptionKeyFile = join(directory, "key");
      writeFileSync(encryptionKeyFile, "ab".repeat(32), { mode: 0o600 });
      await using fixture = await start({ index, encryptionKeyFile });
      const { cluster, client } = fixture;
      const load = { isStopping: false };
      const count = async (key: string): Promise<void> => {
        for (let round = 1; !load.isStopping && round < MAX_ROUNDS; round += 1) {
          assert.equal(
            (await client.increment(key, 1, { timeoutMs: LONG_TIMEOUT_MS })).value,
            round,
          );
        }
      };
      const splitTwice = async (): Promise<void> => {
        for (const shard of [0, 1]) {
          await split(fixture, shard);
          await fixture.ended();
        }
      };
      const splits = splitTwice().finally(() => (load.isStopping = true));
      await Promise.all([splits, ...["a", "b", "c", "d"].map(count)]);
      expect(fixture.parts().map.current.shards).toHaveLength(3);
      await expectWholeReplicas(fixture);

      const isTrimmed = () => fixture.replicas().every(({ layout }) => layout?.trim === undefined);
      await cluster.until("all are trimmed", isTrimmed);
      const keysOf = (id: string) =>
        fixture
          .parts(id)
          .replicas.replicas()
          .reduce((sum, one) => sum + one.status().keys, 0);
      expect(cluster.nodes.map(keysOf)).toEqual(cluster.nodes.map(() => KEYS.length + 4));
      await Promise.all(cluster.nodes.map((id) => cluster.crash(id)));
      await Promise.all(cluster.nodes.map((id) => cluster.start(id)));
      await fixture.ended();
      await expectWholeReplicas(fixture);
    }),
  4 * LONG_TIMEOUT_MS,
);

/** Makes the child's directory behave like a full disk. @returns a function that ends that */
function refuseClones(disk: MemoryFileSystem): () => void {
  const fault = { type: "error", code: "ENOSPC" } as const;
  return disk.faults.add({ fault, kind: "write", path: /\/shards\/1\//u, times: Infinity });
}

test(
  "a split is cancelled unless a majority can clone the store, and replicas that cannot get snapshots",
  async () => {
    await using fixture = await start();
    const { cluster, client, diskOf } = fixture;
    const [freeOne, freeOther] = ["n2", "n3"].map((id) => refuseClones(diskOf(id)));
    await fixture.begin();
    await fixture.ended();
    expect(fixture.parts().map.current.shards).toHaveLength(1);
    await client.put("after", "cancelling", { timeoutMs: LONG_TIMEOUT_MS });
    for (const id of cluster.nodes) {
      const isGone = async () => (await diskOf(id).stat("/data/shards/1")) === undefined;
      await cluster.until("the stray clone is removed", isGone);
    }

    freeOne?.();
    await split(fixture, 0);
    freeOther?.();
    await fixture.ended();
    await expectWholeReplicas(fixture);
  },
  4 * LONG_TIMEOUT_MS,
);

test(
  "the cluster recovers fully when all nodes lose power while cloning stores for a split",
  async () => {
    await using fixture = await start();
    const { cluster, diskOf } = fixture;
    const crashed = new Promise((resolve) => {
      diskOf("n1").onOperation = ({ path }) => {
        if (!path.includes("/shards/1/current")) return;
        diskOf("n1").onOperation = undefined;
        queueMicrotask(() => resolve(Promise.all(cluster.nodes.map((id) => cluster.crash(id)))));
      };
    });
    await Promise.all([fixture.begin().catch(() => undefined), crashed]);
    await Promise.all(cluster.nodes.map((id) => cluster.start(id)));
    // A linearizable read passes only after the unseal.
    await fixture.client.get("key-1000", { timeoutMs: LONG_TIMEOUT_MS });
    await fixture.ended();
    await expectWholeReplicas(fixture);
  },
  4 * LONG_TIMEOUT_MS,
);

test(
  "a node that was down during two splits catches up with all shards",
  async () => {
    await using fixture = await start();
    await fixture.cluster.crash("n3");
    for (const shard of [0, 1]) {
      await split(fixture, shard);
      await fixture.ended();
    }
    await fixture.cluster.start("n3");
    await fixture.cluster.until(
      "n3 has all",
      () => fixture.parts("n3").replicas.replicas().length === 3,
    );
    await expectWholeReplicas(fixture);
  },
  4 * LONG_TIMEOUT_MS,
);
