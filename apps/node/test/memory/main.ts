/**
 * Overloads real nodes, and checks that their peak resident memory stays below `--max-memory`: with
 * bursts of each kind of call, with clients that stall, and with new keys followed by a kill.
 * Needs Linux.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { isClientError, TitanClient } from "@titan/client";
import { type ClusterNode, type ProcessCluster, waitUntil } from "@titan/testkit";
import { describe, readFlags, say } from "../harness/suite.js";
import { runTrial, untilKeyspace } from "../harness/trial.js";
import { BURSTS, fill, keyOf, type Target, VALUE } from "./bursts.js";
import { freezableProxy, STALLS } from "./stalls.js";

const flags = readFlags({
  mebibytes: 512,
  index: "disk",
  nodes: 1,
  // With fewer replicas than nodes, reads are forwarded. 0 leaves the server's default.
  replicas: 0,
  clients: 10,
  // Multiplies the number of calls in each burst.
  scale: 1,
  // A regular expression for the names of bursts and stalls; "sustained" is the load of new keys.
  only: "",
  // The duration of each of the two sustained loads.
  seconds: 15,
  quorum: false,
});

/** The share of a burst's calls that may fail. Most must be queued and succeed. */
const MAX_FAILED_SHARE = 0.1;
const STALL_MS = 3_000;
const WATCH_BEGIN_MS = 1_500;
const MIB = 1024 * 1024;
const LOADS = [
  { name: "small", writers: 32, keys: 200, value: "v".repeat(100) },
  { name: "large", writers: 128, keys: 1, value: "v".repeat(256 * 1024) },
];

/** @returns the last key of each acknowledged batch */
async function overload(client: TitanClient, load: (typeof LOADS)[number]): Promise<string[]> {
  const { name, writers, keys, value } = load;
  const space = client.keyspace("load");
  const endMs = performance.now() + 1000 * flags.seconds;
  const written: string[] = [];
  let next = 0;
  let failed = 0;
  const write = async (): Promise<void> => {
    while (performance.now() < endMs) {
      const tag = `{${name}${Math.imul(next++, 0x9e3779b1) >>> 0}}`;
      const puts = Array.from({ length: keys }, (_, at) => ({
        type: "put" as const,
        key: tag + at,
        value,
      }));
      try {
        await space.batch(puts, { allowNonAtomic: true });
        written.push(tag + (keys - 1));
        assert.ok((await space.get(written[written.length >> 1] ?? "")) === value);
      } catch (error) {
        if (!isClientError(error)) throw error;
        if (failed++ === 0) say(error.message);
      }
    }
  };
  const report = async (): Promise<void> => {
    while (performance.now() < endMs) {
      await sleep(2_000);
      const { residentBytes = 0, memory } = (await client.status()).activity ?? {};
      const rate = Math.round((memory?.writeBytesPerSecond ?? 0) / MIB) || "unlimited";
      say(
        `${name}: ${written.length * keys} keys, ${failed} calls failed, ${Math.round(residentBytes / MIB)} MiB, caches ${memory?.cachePercent}%, ${rate} MiB/s`,
      );
    }
  };
  await Promise.all([report(), ...Array.from({ length: writers }, write)]);
  const seconds = flags.seconds + (performance.now() - endMs) / 1000;
  say(`${name}: ${written.length * keys} keys in ${seconds.toFixed(1)} s, ${failed} calls failed`);
  return written;
}

/** Checks the peaks since the last check. */
function checkPeaks({ nodes }: ProcessCluster, when: string, remark = ""): string[] {
  const peaks = nodes.map(({ process: { pid } }) => {
    const kibibytes = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
    writeFileSync(`/proc/${pid}/clear_refs`, "5");
    return Math.ceil(Number(kibibytes) / 1024);
  });
  say(`${when}: peak ${peaks.join(", ")} of ${flags.mebibytes} MiB${remark}`);
  const isWithin = peaks.every((peak) => peak <= flags.mebibytes);
  return isWithin ? [] : [`a node exceeded its limit: ${when}`];
}

function selected<Item>(items: Readonly<Record<string, Item>>): [string, Item][] {
  return Object.entries(items).filter(([name]) => new RegExp(flags.only).test(name));
}

/** Clients that each talk to one of `addresses`. */
async function openClients(addresses: readonly string[], pipelining: boolean) {
  const clients = Array.from({ length: flags.clients }, (_, n) => {
    const endpoints = [addresses[n % addresses.length] as string];
    return new TitanClient({ endpoints, discovery: false, timeoutMs: 60_000, pipelining });
  });
  await Promise.all(clients.map((client) => client.get("absent")));
  return {
    times: <Result>(calls: number, call: (client: TitanClient, n: number) => Result) =>
      Array.from({ length: Math.ceil(calls * flags.scale) }, (_, n) =>
        call(clients[n % clients.length] as TitanClient, n),
      ),
    [Symbol.asyncDispose]: async () => void (await Promise.all(clients.map((one) => one.close()))),
  };
}

async function runStalls(cluster: ProcessCluster, healthy: TitanClient, target: Target) {
  const problems: string[] = [];
  for (const [name, stall] of selected(STALLS)) {
    const proxy = await freezableProxy((cluster.nodes[0] as ClusterNode).address);
    await using clients = await openClients([proxy.address], stall.pipelining);
    using frozen = proxy;
    frozen.freeze();
    void Promise.allSettled(clients.times(stall.calls, (one, n) => stall.begin(one, n, target)));
    let longestMs = 0;
    for (const endMs = performance.now() + STALL_MS; performance.now() < endMs; await sleep(200)) {
      const startMs = performance.now();
      assert.ok((await healthy.get(keyOf(0))) === VALUE);
      longestMs = Math.max(longestMs, performance.now() - startMs);
    }
    const remark = `; another client waited up to ${Math.round(longestMs)} ms`;
    problems.push(...checkPeaks(cluster, name, remark));
  }
  return problems;
}

async function runBursts(cluster: ProcessCluster, writer: TitanClient, target: Target) {
  const problems: string[] = [];
  for (const [name, burst] of selected(BURSTS)) {
    const addresses = cluster.nodes.map(({ address }) => address);
    await using clients = await openClients(addresses, true);
    const startMs = performance.now();
    const ends = Promise.allSettled(
      clients.times(burst.calls, async (one, n) => void (await burst.call(one, n, target))),
    );
    if (burst.cause !== undefined) await sleep(WATCH_BEGIN_MS).then(() => burst.cause?.(writer));
    const results = await ends;
    const errors = results.flatMap((end): unknown[] => ("reason" in end ? [end.reason] : []));
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
    const remark = `; ${errors.length} of ${results.length} calls failed in ${seconds} s`;
    problems.push(...checkPeaks(cluster, name, remark));
    const wrong = errors.find((error) => !isClientError(error));
    if (wrong !== undefined || errors.length > MAX_FAILED_SHARE * results.length) {
      problems.push(`${name}: ${describe(wrong ?? errors[0])}`);
    }
  }
  return problems;
}

async function runSustained(cluster: ProcessCluster, client: TitanClient): Promise<string[]> {
  await client.admin.createKeyspace("load", flags.quorum ? { quorum: {} } : {});
  const samples = new Map<string, string>();
  // One of three nodes misses the first load, and catches up during the second.
  const absent = flags.replicas === 0 ? cluster.nodes[2]?.process : undefined;
  await absent?.kill();
  for (const load of LOADS) {
    for (const key of (await overload(client, load)).slice(-100)) samples.set(key, load.value);
    if (load === LOADS[0]) absent?.start();
  }
  const problems = checkPeaks(cluster, "sustained writes");
  for (const { process } of cluster.nodes) await process.kill().then(() => process.start());
  await cluster.listening();
  for (const [key, value] of samples)
    assert.ok((await client.keyspace("load").get(key)) === value, `${key} was lost`);
  return [...problems, ...checkPeaks(cluster, "after a kill")];
}

const args = ["--max-memory", `${flags.mebibytes}MiB`, "--index", flags.index];
args.push("--console-addr", "127.0.0.1:0");
if (flags.replicas > 0) args.push(`--replication-factor=${flags.replicas}`);
const topology = { nodes: flags.nodes, shards: 16, args, logLevel: "info", verbose: flags.verbose };
await runTrial("every node stayed within its limit", topology, async (trial) => {
  const { cluster } = trial;
  const first = cluster.nodes[0] as ClusterNode;
  const client = trial.connect({ discovery: false, timeoutMs: 30_000 }, [first]);
  await client.admin.createKeyspace("q", { quorum: {} });
  await untilKeyspace(client, "q");
  const findConsole = () => /"console":"(http[^"]+?)\/?"/.exec(first.process.output)?.[1];
  const consoleUrl = await waitUntil(findConsole, { what: "the console" });
  const target = { consoleUrl, start: await fill(client) };
  return [
    ...checkPeaks(cluster, "filled"),
    ...(await runStalls(cluster, client, target)),
    ...(await runBursts(cluster, client, target)),
    ...(new RegExp(flags.only).test("sustained") ? await runSustained(cluster, client) : []),
  ];
});
