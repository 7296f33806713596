/**
 * Three nodes with a paused balancer. `n3` is killed first, and misses the last writes. `n1` is
 * killed while it coordinates transactions, and then `n2` is stopped.
 */
import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitUntil } from "@titan/testkit";
import { FOR_EVER_MS, storedMap } from "./release.mjs";

const WRITERS = 32;
const MAX_PAUSE_MS = 50;
const TRANSACTIONS_BEFORE_KILL = 80;

/**
 * Each recording has its own ports after `lockPort`, below those of `freeAddresses`, so that the
 * tests can run the nodes at their recorded addresses.
 */
export function peerAt(id, host, lockPort, place) {
  const port = lockPort + 2 * place + 1;
  return { id, grpcAddr: `${host}:${port}`, raftAddr: `${host}:${port + 1}` };
}

/** Starts a node on each of `hosts`. */
export async function foundCluster(release, folder, { hosts, shards, lockPort, moreFlags = [] }) {
  const peers = hosts.map((host, at) => peerAt(`n${at + 1}`, host, lockPort, at));
  const list = peers.map(({ id, grpcAddr, raftAddr }) => `${id}@${grpcAddr}@${raftAddr}`);
  const flags = [`--peers=${list.join()}`, `--shards=${shards}`, ...moreFlags];
  const nodes = await Promise.all(peers.map((peer) => release.startNode(folder, peer, flags)));
  const [level] = await Promise.all(peers.map(({ id }) => release.reachLevel(join(folder, id))));
  return { nodes, facts: { peers, level, lockPort } };
}

/** Writes keys, and keeps what each must read as. */
class Writer {
  /** For each keyspace, its keys and values. */
  values = {};
  /** Of the keys that `put` has written in the default keyspace. */
  revisions = {};

  constructor(client) {
    this.client = client;
  }

  async put(keyspace, key, value, options) {
    const { revision } = await this.client.keyspace(keyspace).put(key, value, options);
    (this.values[keyspace] ??= {})[key] = value;
    if (keyspace === "default") this.revisions[key] = revision;
  }

  async putRange(keyspace, prefix, count) {
    const numbers = Array.from({ length: count }, (_, at) => at);
    await Promise.all(numbers.map((at) => this.put(keyspace, `${prefix}-${at}`, `value ${at}`)));
  }

  async delete(keyspace, key) {
    await this.client.keyspace(keyspace).delete(key);
    delete this.values[keyspace][key];
    if (keyspace === "default") delete this.revisions[key];
  }
}

async function writeOnAllNodes(release, writer) {
  const { client } = writer;
  await writer.putRange("default", "key", 200);
  await writer.put("default", "large", "x".repeat(100_000));
  await writer.put("default", "long-lived", "here", { ttlMs: FOR_EVER_MS });
  await client.put("short-lived", "gone", { ttlMs: 1 });
  await writer.delete("default", "key-7");
  for (let turn = 0; turn < 5; turn += 1) await client.increment("counter");
  writer.values.default.counter = "5";
  await client.admin.createKeyspace("sessions", { defaultTtlMs: FOR_EVER_MS });
  await writer.put("sessions", "ada", "logged in");
  await client.admin.createKeyspace("dropped");
  await client.keyspace("dropped").put("key", "value");
  await client.admin.dropKeyspace("dropped");
  if (release.isFrom("0.1.0")) {
    await client.admin.createKeyspace("carts", { quorum: true });
    await writer.putRange("carts", "cart", 20);
    await writer.delete("carts", "cart-7");
  }
  if (release.isFrom("0.2.0")) {
    await client.alter.growShards(3);
    const isSplit = async () => {
      const { shards, balancer } = (await client.status()).cluster;
      return shards.length === 3 && balancer.activity.includes("in its place");
    };
    await waitUntil(isSplit, { what: "the split" });
  }
}

/** Unique, so that the logs can be searched for it. */
const valueFor = (key) => `value of ${key}`;

/** @returns the keys of the transactions that got no answer */
async function killDuringTransactions(client, node, values) {
  const open = new Set();
  let [begun, committed] = [0, 0];
  let killed;
  const write = async () => {
    while (killed === undefined) {
      const number = begun++;
      // Writers in step would all be in the same phase at the kill.
      await sleep(randomInt(MAX_PAUSE_MS));
      const pair = [`pair/${number}/first`, `pair/${number}/second`];
      open.add(pair);
      await client.batch(pair.map((key) => ({ type: "put", key, value: valueFor(key) })));
      open.delete(pair);
      for (const key of pair) values[key] = valueFor(key);
      if (++committed === TRANSACTIONS_BEFORE_KILL) killed = node.kill();
    }
  };
  const writers = Promise.allSettled(Array.from({ length: WRITERS }, write));
  await waitUntil(() => killed, { what: "the transactions" });
  await client.close();
  await writers;
  return [...open];
}

/** The transactions of which both nodes have logged one part, and neither the decision. */
function preparedAmong(pairs, directories) {
  const logs = directories.map((directory) => {
    const log = join(directory, "raft/log");
    return Buffer.concat(readdirSync(log).map((name) => readFileSync(join(log, name))));
  });
  const copies = (key) => logs.filter((log) => log.includes(valueFor(key))).length;
  return pairs.filter(([first, second]) => Math.abs(copies(first) - copies(second)) === 2);
}

/** @param {import("./release.mjs").Release} release */
export async function recordCluster(release, folder) {
  const { nodes, facts } = await foundCluster(release, folder, {
    hosts: Array(3).fill("127.0.0.1"),
    shards: 2,
    lockPort: 10_300 + 10 * release.position,
  });
  const directories = facts.peers.map(({ id }) => join(folder, id));
  const options = { exactlyOnce: true, discovery: false };
  const client = await release.connect([facts.peers[0].grpcAddr], options);
  const writer = new Writer(client);
  await writeOnAllNodes(release, writer);
  await client.admin.pauseBalancer();
  await waitUntil(() => directories.every((one) => storedMap(one).isBalancerPaused), {
    what: "the pause",
  });

  await nodes[2].kill();
  await writer.putRange("default", "late", 20);
  await writer.put("default", "key-1", "changed without n3");
  await writer.delete("default", "key-8");
  if (release.isFrom("0.1.0")) await writer.putRange("carts", "late", 5);

  const { values, revisions } = writer;
  const hasTransactions = release.isFrom("0.1.0");
  const open = hasTransactions
    ? await killDuringTransactions(client, nodes[0], values.default)
    : [];
  await Promise.all([client.close(), nodes[0].kill()]);
  await nodes[1].terminate();
  const prepared = preparedAmong(open, directories.slice(0, 2));
  assert(!hasTransactions || prepared.length > 0, "no transaction was prepared; record again");
  return { ...facts, values, revisions, open, prepared };
}
