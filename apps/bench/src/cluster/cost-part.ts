/** System calls and processor time that a put costs three nodes, beside etcd with its Go client. */
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { measure, median } from "../closed-loop.js";
import { buildEtcdLoad } from "./etcd-load.js";
import { EtcdMembers } from "./etcd-members.js";
import { keyAt, VALUE } from "./keys.js";
import type { Part, PartOptions } from "./part.js";
import { countSystemCalls, cpuMicros } from "./process-cost.js";
import { table, verdict } from "./table.js";
import { TitanNodes } from "./titan-nodes.js";

interface Load {
  readonly callers: number;
  readonly maxSystemCalls?: number;
  readonly maxCpuRatio?: number;
}

const LOADS: readonly Load[] = [
  { callers: 1, maxSystemCalls: 30 },
  { callers: 64, maxSystemCalls: 2.5, maxCpuRatio: 0.5 },
  { callers: 1024 },
];
/** Until then, compiling takes much of a node's processor time. */
const WARM_UP_PUTS = 150_000;

interface Store {
  readonly pids: readonly number[];
  /** @returns the number of puts */
  put(callers: number, seconds: number): Promise<number>;
}

export const costPart: Part = async (options) => {
  const { directory, hasEtcd, log } = options;
  const titan = await TitanNodes.start(join(directory, "titan"), []);
  const endpoints = titan.nodes.map(({ address }) => address);
  const client = new TitanClient({ endpoints, values: "bytes", timeoutMs: 30_000 });
  let etcd: EtcdMembers | undefined;
  try {
    if (hasEtcd) etcd = await EtcdMembers.start(join(directory, "etcd"));
    const put = (sequence: number) => client.put(keyAt(sequence), VALUE);
    const ours: Store = {
      pids: titan.nodes.flatMap(({ process }) => process.pid ?? []),
      put: async (callers, seconds) => (await measure(put, callers, seconds * 1_000)).calls,
    };
    const theirs = etcd && etcdStore(etcd, directory);
    await theirs?.put(64, 1);
    for (let puts = 0; puts < WARM_UP_PUTS; ) {
      puts += await ours.put(1, 0.5);
      puts += await ours.put(64, 1);
    }
    const rows: string[][] = [];
    for (const load of LOADS) {
      rows.push(await compare(ours, theirs, load, options));
      log(`cost: ${load.callers} callers`);
    }
    const head = [
      "callers",
      "µs, Titan",
      "µs, etcd",
      "by etcd",
      "system calls, Titan",
      "system calls, etcd",
      "Titan's most frequent",
    ];
    return `What one put costs the three servers together, heartbeats included and clients not; etcd by its Go
client. Processor time is the median of the rounds, after ${WARM_UP_PUTS} puts to warm up. System calls are
counted in a further round by strace, which slows the servers.

${table(head, rows)}`;
  } finally {
    await client.close();
    await etcd?.close();
    await titan.close();
  }
};

function etcdStore(etcd: EtcdMembers, directory: string): Store | undefined {
  const run = buildEtcdLoad(
    directory,
    etcd.members.map(({ address }) => address),
  );
  if (run === undefined) return undefined;
  return {
    pids: etcd.pids,
    put: async (callers, seconds) => {
      const done = await run({ operation: "put", callers, seconds, valueBytes: VALUE.length });
      if (done === undefined) throw new Error("etcd's Go client failed");
      return done.calls;
    },
  };
}

async function compare(
  ours: Store,
  theirs: Store | undefined,
  load: Load,
  { rounds, seconds }: PartOptions,
): Promise<string[]> {
  const { callers } = load;
  const ourMicros: number[] = [];
  const theirMicros: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    ourMicros.push(await microsPerPut(ours, callers, seconds));
    if (theirs !== undefined) theirMicros.push(await microsPerPut(theirs, callers, seconds));
  }
  const ourCalls = await systemCallsPerPut(ours, callers, seconds);
  const theirCalls = theirs && (await systemCallsPerPut(theirs, callers, seconds));
  return [
    String(callers),
    cell(median(ourMicros), 0),
    cell(median(theirMicros), 0),
    cell(median(ourMicros) / median(theirMicros), 2, load.maxCpuRatio),
    cell(ourCalls.get("total"), 1, load.maxSystemCalls),
    cell(theirCalls?.get("total"), 1),
    [...ourCalls]
      .slice(0, 6)
      .map(([name, count]) => `${name} ${count.toFixed(2)}`)
      .join(", "),
  ];
}

async function microsPerPut(store: Store, callers: number, seconds: number): Promise<number> {
  const before = cpuMicros(store.pids);
  const puts = await store.put(callers, seconds);
  return (cpuMicros(store.pids) - before) / puts;
}

async function systemCallsPerPut(store: Store, callers: number, seconds: number) {
  let puts = 0;
  const counts = await countSystemCalls(store.pids, async () => {
    puts = await store.put(callers, seconds);
  });
  return new Map([...(counts ?? [])].map(([name, count]) => [name, count / puts]));
}

function cell(value: number | undefined, digits: number, most?: number): string {
  if (value === undefined || Number.isNaN(value)) return "–";
  const goal = most === undefined ? "" : `, ≤ ${most}: ${verdict(value <= most)}`;
  return `${value.toFixed(digits)}${goal}`;
}
