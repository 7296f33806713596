/** The time from starting all three nodes until every shard takes a write, compared with etcd's. */
import { cp, rm } from "node:fs/promises";
import { KvServiceDefinition } from "@titan/proto";
import { type Channel, createChannel, createClient, waitForChannelReady } from "nice-grpc";
import { syncDirectory } from "../../embedded/disk.js";
import { fixed, table } from "../../figures.js";
import { BATCH_PUTS, batchOf, keyOf, repeat, untilAnswered, VALUE } from "../../load.js";
import { Etcd } from "../servers/etcd.js";
import { etcdKv } from "../servers/etcd-rpc.js";
import { cpuMicros } from "../servers/process-cost.js";
import { Titan } from "../servers/titan.js";
import type { Part, Stage } from "../stage.js";

/** The last keys are put one by one, which fills the Raft log. Batches load the others faster. */
const SINGLE_PUTS = 100_000;
const ETCD_TXN_PUTS = 100;

type End = "kill" | "terminate";

export const restart: Part = async (stage) => {
  const keys = stage.settings.records;
  for (const sample of [sampleTitan, sampleEtcd]) {
    await sample(stage, keys);
    await stage.close();
  }
  const of = (how: string, field = "ms"): number => stage.median(`${keys} keys, ${how}`, field);
  const figures = [keys, of("kill"), of("kill", "cpuMs"), of("terminate"), of("etcd")];
  const head = ["Keys", "Killed", "CPU time after kill", "Stopped cleanly", "etcd, killed"];
  return table(head, [figures.map((figure) => fixed(figure))]);
};

async function sampleTitan(stage: Stage, count: number): Promise<void> {
  const titan = await Titan.start(stage);
  const keys = await titan.keyOfEachShard();
  const client = await titan.connect();
  const batched = Math.max(0, count - SINGLE_PUTS);
  const loadBatch = (batch: number) =>
    untilAnswered(() => client.batch(batchOf(batch, count), { allowNonAtomic: true }));
  await repeat(loadBatch, 4, batched / BATCH_PUTS);
  const load = (at: number) => {
    const put = () => client.put(keyOf(batched + at, count), VALUE);
    return put().catch(() => untilAnswered(put));
  };
  await repeat(load, 2048, count - batched);
  const stop = (end: End) => Promise.all(titan.nodes.map(({ process }) => process[end]()));
  await stop("kill");
  await client.close();
  const saved = `${titan.directory}-saved`;
  // Every round starts from the same files, because a restarted node soon saves its indexes.
  const once = async () => {
    await copyDurably(saved, titan.directory);
    const startedAt = performance.now();
    await startAndWrite(titan, keys);
    const figures = { ms: performance.now() - startedAt, cpuMs: cpuMicros(titan.pids) / 1_000 };
    await stop("kill");
    return figures;
  };
  const sample = async (end: End): Promise<void> => {
    await copyDurably(titan.directory, saved);
    await stage.interleave([[`${count} keys, ${end}`, once]]);
  };
  await sample("kill");
  await startAndWrite(titan, keys);
  await titan.cluster.listening();
  await stop("terminate");
  await sample("terminate");
}

async function startAndWrite(titan: Titan, keys: readonly Buffer[]): Promise<void> {
  for (const { process } of titan.nodes) process.start();
  await probe(titan.first.address, async (channel) => {
    const kv = createClient(KvServiceDefinition, channel);
    const put = (key: Buffer) => untilAnswered((limit) => kv.put({ key, value: VALUE }, limit));
    // One key goes first, so that retries take little CPU time from the starting nodes.
    await Promise.all(keys.slice(0, 1).map(put));
    await Promise.all(keys.slice(1).map(put));
  });
}

/** Syncs the copy, or a starting node's first syncs would have to write all of it. */
async function copyDurably(from: string, to: string): Promise<void> {
  await rm(to, { recursive: true, force: true });
  await cp(from, to, { recursive: true });
  await syncDirectory(to);
}

async function sampleEtcd(stage: Stage, count: number): Promise<void> {
  const etcd = await Etcd.start(stage);
  if (etcd === undefined) return;
  const { kv, address } = await etcd.leader();
  const load = (txn: number) => {
    const success = Array.from({ length: ETCD_TXN_PUTS }, (_, at) => ({
      put: { key: keyOf(txn * ETCD_TXN_PUTS + at, count), value: VALUE },
    }));
    return kv.txn({ success });
  };
  await repeat(load, 8, count / ETCD_TXN_PUTS);
  const once = async () => {
    await Promise.all(etcd.members.map(({ name }) => etcd.killMember(name)));
    const startedAt = performance.now();
    for (const { name } of etcd.members) etcd.startMember(name);
    await probe(address, (channel) =>
      untilAnswered((limit) => etcdKv(channel).put({ key: VALUE, value: VALUE }, limit)),
    );
    const ms = performance.now() - startedAt;
    await etcd.untilServing();
    return { ms };
  };
  await stage.interleave([[`${count} keys, etcd`, once]]);
}

/** Probes over a new channel, because an old one would add its pause between reconnections. */
async function probe(address: string, ask: (channel: Channel) => Promise<unknown>): Promise<void> {
  const channel = createChannel(address, undefined, {
    "grpc.use_local_subchannel_pool": 1,
    "grpc.initial_reconnect_backoff_ms": 20,
    "grpc.max_reconnect_backoff_ms": 20,
  });
  await waitForChannelReady(channel, new Date(Date.now() + 120_000));
  await ask(channel).finally(() => channel.close());
}
