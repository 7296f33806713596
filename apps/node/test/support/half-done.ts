/** Plays a coordinator that dies between the steps of a transaction. */
import { randomBytes } from "node:crypto";
import {
  type AnswerTo,
  type CommandBody,
  decodeResult,
  encodeCommand,
} from "../../src/shard/commands/command-codec.js";
import type { TestCluster } from "../../src/testing/test-cluster.js";
import { partsOf } from "../../src/wiring/running-node.js";

export async function propose<Body extends CommandBody>(
  cluster: TestCluster,
  shard: number,
  body: Body,
): Promise<AnswerTo<Body["type"]>> {
  const { replicas } = partsOf(cluster.node(await cluster.leaderOf(shard))).cluster;
  const command = encodeCommand({ body, atMs: 0, writeId: undefined });
  const result = await replicas.replica(shard)!.propose(command, { timeoutMs: 30_000 });
  return decodeResult(result) as AnswerTo<Body["type"]>;
}

export function keyOn(cluster: TestCluster, shard: number, prefix = "secret"): string {
  return Array.from({ length: 200 }, (_, at) => `${prefix}/${at}`).find(
    (key) => cluster.shardOf(key) === shard,
  )!;
}

/** Prepares a put of "new" to the first key. `decide` commits it with the second, on another shard. */
export async function preparePuts(
  cluster: TestCluster,
  [first, second]: readonly [string, string],
  { patienceMs = 200, keyspace = "default" }: { patienceMs?: number; keyspace?: string } = {},
): Promise<Record<"decide" | "finish", () => Promise<unknown>>> {
  const [shard, home] = [cluster.shardOf(first), cluster.shardOf(second)];
  const id = randomBytes(16);
  const { number } = cluster.node(cluster.running[0]!).router.keyspace(keyspace);
  const part = (key: string) => {
    const put = {
      type: "put",
      key: Buffer.from(key),
      value: Buffer.from("new"),
      ttlMs: 0,
    } as const;
    return {
      id,
      keyspace: number,
      compares: [],
      ranges: [],
      then: [put],
      otherwise: [],
      responseBytes: 1024,
    };
  };
  const options = { home, patienceMs, mayWait: true, skipIfFalse: false };
  const vote = await propose(cluster, shard, { type: "prepare", ...part(first), ...options });
  if (vote.status !== "voted") throw new Error(`the prepare was ${vote.status}`);
  const others = { hold: true, bytesIfTrue: 0, bytesIfFalse: 0 };
  const decision = { participants: [{ shard, ...vote }], others, memo: new Uint8Array(0) };
  return {
    decide: () => propose(cluster, home, { type: "decide", ...part(second), ...decision }),
    finish: () =>
      propose(cluster, shard, {
        type: "finish",
        parts: [{ ticket: vote.ticket, verdict: "then" }],
      }),
  };
}

/** The prepared parts on all running replicas. */
export function preparedIn(cluster: TestCluster): number {
  return cluster.running
    .flatMap((id) => partsOf(cluster.node(id)).cluster.replicas.replicas())
    .reduce((sum, replica) => sum + replica.lockStats().prepared, 0);
}
