import assert from "node:assert/strict";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { TitanClient } from "@titan/client";
import { ProcessCluster, waitUntil, withTemporaryDirectory } from "@titan/testkit";
import { expect, test } from "vitest";

const SCRIPT = join(import.meta.dirname, "..", "..", "bin", "titan-node.js");
const LONG_TIMEOUT_MS = 180_000;
const MAX_ROUNDS = 20_000;

/** Each round writes to both kinds of keyspace, and reads what the round before has written. */
class Load {
  rounds = 0;
  isStopping = false;

  async run(client: TitanClient): Promise<void> {
    const carts = client.keyspace("carts");
    // A fence can interrupt a quorum call, and repeating these is harmless.
    const retryUntilOk = async <Result>(call: () => Promise<Result>): Promise<Result> => {
      const once = async () => ({ result: await call() });
      return (await waitUntil(once, { what: "a quorum call", timeoutMs: LONG_TIMEOUT_MS })).result;
    };
    while (!this.isStopping && this.rounds < MAX_ROUNDS) {
      const round = this.rounds + 1;
      for (const key of ["a", "b", "c"]) assert.equal((await client.increment(key)).value, round);
      await retryUntilOk(() => carts.put(`${round}`, "v"));
      assert.equal(await retryUntilOk(() => carts.get(`${Math.max(1, round - 1)}`)), "v");
      this.rounds = round;
      await sleep(10);
    }
  }
}

async function steps(cluster: ProcessCluster, client: TitanClient, load: Load): Promise<void> {
  const reach = async (count: number): Promise<void> => {
    const hasReplicas = async () =>
      (await client.status()).cluster?.shards.every(
        ({ replicas, move }) => move === undefined && replicas.length === count,
      );
    await waitUntil(hasReplicas, { what: `${count} replicas`, timeoutMs: LONG_TIMEOUT_MS });
    const goal = load.rounds + 3;
    await waitUntil(() => load.rounds >= goal, { what: "more writes", timeoutMs: LONG_TIMEOUT_MS });
  };
  await reach(3);
  await client.alter.replicationFactor(5);
  await reach(5);

  // Five replicas tolerate two failures. The nodes then return with their old flag.
  const lost = cluster.nodes.slice(3);
  for (const { process } of lost) await process.kill();
  await reach(5);
  for (const { process } of lost) process.start();
  await cluster.listening();
  expect((await client.status(lost[0]?.address)).cluster?.replicationFactor).toBe(5);

  await expect(client.alter.replicationFactor(3)).rejects.toThrow("--force");
  await client.alter.replicationFactor(3, { force: true });
  await reach(3);
  load.isStopping = true;
}

test(
  "the replication factor changes from 3 to 5 and back while writes continue",
  { timeout: 600_000 },
  () =>
    withTemporaryDirectory("titan-replication", async (directory) => {
      const args = ["--shards", "2", "--replication-factor", "3"];
      const cluster = await ProcessCluster.start({ script: SCRIPT, directory, nodes: 5, args });
      const endpoints = cluster.nodes.map(({ address }) => address);
      const client = new TitanClient({ endpoints, timeoutMs: LONG_TIMEOUT_MS, exactlyOnce: true });
      const load = new Load();
      try {
        await cluster.listening();
        await client.admin.createKeyspace("carts", { quorum: true });
        await Promise.all([load.run(client), steps(cluster, client, load)]);
        expect(await client.getMany(["a", "b", "c"])).toEqual(Array(3).fill(`${load.rounds}`));
        const keys: number[] = [];
        for await (const { key } of client.keyspace("carts").scan()) keys.push(Number(key));
        const written = Array.from({ length: load.rounds }, (_, at) => at + 1);
        expect(keys.sort((a, b) => a - b)).toEqual(written);
      } finally {
        load.isStopping = true;
        await cluster.close();
        await client.close();
      }
    }),
);
