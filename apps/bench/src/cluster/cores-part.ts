/** What further cores give a single node, which `taskset` confines to one, two or four. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { measure, median } from "../closed-loop.js";
import { keyAt, VALUE } from "./keys.js";
import type { Part } from "./part.js";
import { cpuMicros, mainThreadMicros } from "./process-cost.js";
import { table } from "./table.js";
import { TitanNodes } from "./titan-nodes.js";

const CORE_COUNTS = [1, 2, 4];
const CALLERS = 1024;
const WARM_UP_MS = 5_000;

type Call = (sequence: number) => Promise<unknown>;

/** Calls per second, and the cores that were kept busy. */
type Sample = Readonly<Record<"rate" | "node" | "mainThread" | "client", number>>;

export const coresPart: Part = async ({ directory, rounds, seconds, log }) => {
  const cores = allowedCores();
  const titan = await TitanNodes.start(join(directory, "titan"), [], 1);
  const endpoints = titan.nodes.map(({ address }) => address);
  const client = new TitanClient({ endpoints, values: "bytes", timeoutMs: 30_000 });
  const works: Readonly<Record<string, Call>> = {
    put: (sequence) => client.put(keyAt(sequence), VALUE),
    get: (sequence) => client.get(keyAt(sequence)),
  };
  try {
    const pid = titan.nodes[0]?.process.pid;
    if (pid === undefined) throw new Error("the node does not run");
    confine(process.pid, cores.slice(-1));
    const rows: string[][] = [];
    for (const [work, call] of Object.entries(works)) {
      await measure(call, CALLERS, WARM_UP_MS);
      const counts = CORE_COUNTS.filter((count) => count <= cores.length);
      const found = new Map<number, Sample[]>(counts.map((count) => [count, []]));
      for (let round = 0; round < rounds; round += 1) {
        for (const [count, samples] of found) {
          confine(pid, cores.slice(0, count));
          samples.push(await sample(pid, call, seconds));
        }
      }
      const of = (count: number, field: keyof Sample) =>
        median((found.get(count) ?? []).map((one) => one[field]));
      for (const count of counts) {
        const rate = of(count, "rate");
        const ratios = [
          rate / of(1, "rate"),
          of(count, "node"),
          of(count, "mainThread"),
          of(count, "client"),
        ];
        rows.push([work, String(count), rate.toFixed(0), ...ratios.map((one) => one.toFixed(2))]);
      }
      log(`cores: ${work}`);
    }
    const head = [
      "work",
      "cores",
      "calls per second",
      "by one core",
      "busy: node",
      "its main thread",
      "client",
    ];
    return `Here a single node, confined by \`taskset\`, with ${CALLERS} callers. The client runs on the last of the
machine's ${cores.length} cores, so a node that has them all shares one with it. "Busy" is in cores.

${table(head, rows)}`;
  } finally {
    await client.close();
    await titan.close();
    confine(process.pid, cores);
  }
};

async function sample(pid: number, call: Call, seconds: number): Promise<Sample> {
  const node = cpuMicros([pid]);
  const mainThread = mainThreadMicros(pid);
  const client = cpuMicros([process.pid]);
  const { calls, opsPerSecond: rate } = await measure(call, CALLERS, seconds * 1_000);
  const micros = (calls / rate) * 1e6;
  return {
    rate,
    node: (cpuMicros([pid]) - node) / micros,
    mainThread: (mainThreadMicros(pid) - mainThread) / micros,
    client: (cpuMicros([process.pid]) - client) / micros,
  };
}

/** In a container they need not begin with 0. */
function allowedCores(): number[] {
  const answer = execFileSync("taskset", ["-p", String(process.pid)], { encoding: "utf8" });
  const mask = BigInt(`0x${answer.trim().split(" ").at(-1)}`);
  return mask
    .toString(2)
    .split("")
    .reverse()
    .flatMap((bit, core) => (bit === "1" ? [core] : []));
}

function confine(pid: number, cores: readonly number[]): void {
  execFileSync("taskset", ["-acp", cores.join(","), String(pid)]);
}
