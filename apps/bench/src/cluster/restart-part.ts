/** The time from starting all three nodes until every shard takes a write, beside etcd's. */
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { KvServiceDefinition } from "@titan/proto";
import { type Channel, createChannel, createClient, waitForChannelReady } from "nice-grpc";
import { median } from "../closed-loop.js";
import { EtcdMembers } from "./etcd-members.js";
import { etcdKv } from "./etcd-rpc.js";
import { ALL_KEYS, loadKeys, VALUE } from "./keys.js";
import type { Part, PartOptions } from "./part.js";
import { firstSuccess } from "./probe.js";
import { table, verdict } from "./table.js";
import { TitanNodes } from "./titan-nodes.js";

const SIZES = [
  { keys: ALL_KEYS.length, targetMs: 1_500 },
  { keys: 1_000_000, targetMs: 2_000 },
];
const TIMEOUT_MS = 120_000;
const TITAN_CALLERS = 2048;
const ETCD_CALLERS = 8;
const ETCD_TXN_PUTS = 100;

/** Each of `count` keys once, out of order. */
function keyOf(number: number, count: number): Buffer {
  return Buffer.from(`key-${String((number * 7919) % count).padStart(12, "0")}`);
}

async function repeat(count: number, callers: number, call: (at: number) => Promise<unknown>) {
  let next = 0;
  const loop = async (): Promise<void> => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: callers }, loop));
}

/** Probes over a new channel, because an old one would add its pause between reconnections. */
async function probe(address: string, ask: (channel: Channel) => Promise<unknown>): Promise<void> {
  const channel = createChannel(address, undefined, {
    "grpc.use_local_subchannel_pool": 1,
    "grpc.initial_reconnect_backoff_ms": 20,
    "grpc.max_reconnect_backoff_ms": 20,
  });
  try {
    await waitForChannelReady(channel, new Date(Date.now() + TIMEOUT_MS));
    await ask(channel);
  } finally {
    channel.close();
  }
}

async function restartTitan(titan: TitanNodes, keys: readonly Buffer[], end: "kill" | "terminate") {
  const { nodes } = titan;
  await Promise.all(nodes.map(({ process }) => process[end]()));
  const startedAt = performance.now();
  for (const { process } of nodes) process.start();
  const first = await Promise.any(nodes.map((node) => node.process.listening().then(() => node)));
  await probe(first.address, (channel) => {
    const kv = createClient(KvServiceDefinition, channel);
    const put = (key: Buffer) =>
      firstSuccess((signal) => kv.put({ key, value: VALUE }, { signal }), TIMEOUT_MS);
    return Promise.all(keys.map(put));
  });
  const ms = performance.now() - startedAt;
  const cpuMs = nodes.reduce((sum, node) => sum + node.usage().cpuMicros / 1000, 0);
  await titan.cluster.listening();
  return { ms, cpuMs };
}

async function measureTitan({ directory, rounds }: PartOptions, count: number) {
  const titan = await TitanNodes.start(join(directory, `titan-${count}`), []);
  try {
    const keys = [...(await loadKeys(titan)).values()].map(([key = VALUE]) => key);
    const endpoints = titan.nodes.map(({ address }) => address);
    const client = new TitanClient({ endpoints, values: "bytes", timeoutMs: TIMEOUT_MS });
    const load = (at: number) => {
      const put = () => client.put(keyOf(at, count), VALUE);
      return put().catch(() => firstSuccess(put, TIMEOUT_MS));
    };
    try {
      await repeat(count, TITAN_CALLERS, load);
    } finally {
      await client.close();
    }
    const medians = async (end: "kill" | "terminate") => {
      const all = [];
      while (all.length < rounds) all.push(await restartTitan(titan, keys, end));
      return { ms: median(all.map(({ ms }) => ms)), cpuMs: median(all.map(({ cpuMs }) => cpuMs)) };
    };
    return { killed: await medians("kill"), stopped: await medians("terminate") };
  } finally {
    await titan.close();
  }
}

async function measureEtcd({ directory, rounds }: PartOptions, count: number): Promise<number> {
  const etcd = await EtcdMembers.start(join(directory, `etcd-${count}`));
  try {
    const leader = etcd.leader();
    await repeat(count / ETCD_TXN_PUTS, ETCD_CALLERS, (txn) => {
      const success = Array.from({ length: ETCD_TXN_PUTS }, (_, at) => ({
        put: { key: keyOf(txn * ETCD_TXN_PUTS + at, count), value: VALUE },
      }));
      return leader.kv.txn({ success });
    });
    const all: number[] = [];
    while (all.length < rounds) {
      await Promise.all(etcd.members.map(({ name }) => etcd.killMember(name)));
      const startedAt = performance.now();
      for (const { name } of etcd.members) etcd.startMember(name);
      await probe(leader.address, (channel) => {
        const kv = etcdKv(channel);
        const request = { key: VALUE, value: VALUE };
        return firstSuccess((signal) => kv.put(request, { signal }), TIMEOUT_MS);
      });
      all.push(performance.now() - startedAt);
      await etcd.untilServing();
    }
    return median(all);
  } finally {
    await etcd.close();
  }
}

export const restartPart: Part = async (options) => {
  const rows: string[][] = [];
  for (const { keys, targetMs } of SIZES) {
    const { killed, stopped } = await measureTitan(options, keys);
    const etcdMs = options.hasEtcd ? await measureEtcd(options, keys) : undefined;
    const figures = [killed.ms, killed.cpuMs, stopped.ms, etcdMs].map(
      (ms) => ms?.toFixed(0) ?? "–",
    );
    const target = `≤ ${targetMs}: ${verdict(killed.ms <= targetMs)}`;
    rows.push([keys.toLocaleString("en"), ...figures, target]);
    options.log(`restart: ${keys} keys: ${figures.join(", ")} ms`);
  }
  const titan = ["Titan, killed", "its nodes' processor time", "Titan, stopped cleanly"];
  return `Milliseconds from starting all three processes until every shard has taken a write; medians.
Titan got its keys by single puts, and etcd by transactions of ${ETCD_TXN_PUTS}.

${table(["keys", ...titan, "etcd, killed", "target, killed"], rows)}`;
};
