/** What writes cost beside watches of other keys, by turns with and without them. */
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { measure, median } from "../closed-loop.js";
import type { Part } from "./part.js";
import { table, verdict } from "./table.js";
import { TitanNodes } from "./titan-nodes.js";

const WATCHES = 250;
const CALLERS = 64;
const KEYS = 10_000;
const VALUE = "x".repeat(1_000);
const MOST_COST = 1.1;

interface Cost {
  readonly putsPerSecond: number;
  /** Of all nodes together. */
  readonly cpuMicros: number;
}

/** Puts keys that nobody watches, for a time. */
async function write(titan: TitanNodes, client: TitanClient, seconds: number): Promise<Cost> {
  const cpu = (): number => titan.nodes.reduce((sum, node) => sum + node.usage().cpuMicros, 0);
  const before = cpu();
  const put = (sequence: number) => client.put(`written/${sequence % KEYS}`, VALUE);
  const { calls, opsPerSecond } = await measure(put, CALLERS, seconds * 1_000);
  return { putsPerSecond: opsPerSecond, cpuMicros: (cpu() - before) / calls };
}

export const watchesPart: Part = async ({ directory, rounds, seconds, log }) => {
  const titan = await TitanNodes.start(join(directory, "titan"), []);
  const endpoints = titan.nodes.map(({ address }) => address);
  const without: Cost[] = [];
  const beside: Cost[] = [];
  await using client = new TitanClient({ endpoints });
  await using watching = new TitanClient({ endpoints });
  try {
    await write(titan, client, seconds);
    for (let round = 0; round < rounds; round += 1) {
      without.push(await write(titan, client, seconds));
      const watches = Array.from({ length: WATCHES }, (_, at) =>
        watching.watch(at % 2 === 0 ? { key: `waits/${at}` } : { prefix: `waits/${at}/` }),
      );
      await Promise.all(watches.map((watch) => watch.next()));
      const reading = watches.map((watch) => watch.next());
      beside.push(await write(titan, client, seconds));
      await Promise.all(watches.map((watch) => watch[Symbol.asyncDispose]()));
      await Promise.all(reading);
      log(`watches: round ${round + 1}`);
    }
  } finally {
    await titan.close();
  }
  const of = (costs: readonly Cost[], field: keyof Cost) => median(costs.map((one) => one[field]));
  const ratio = of(beside, "cpuMicros") / of(without, "cpuMicros");
  const row = (name: string, costs: readonly Cost[]) => [
    name,
    of(costs, "putsPerSecond").toFixed(0),
    of(costs, "cpuMicros").toFixed(0),
  ];
  return `${CALLERS} callers put values of 1 kB, in each round first alone and then beside ${WATCHES} watches of single keys and of prefixes that
nobody writes. CPU time is that of the three nodes together: it tells what a write costs also where the machine has other things to do.

${table(
  ["watches", "puts/s", "CPU per put, µs", `target: ≤ ${MOST_COST.toFixed(2)} × the CPU`],
  [
    [...row("none", without), ""],
    [...row(String(WATCHES), beside), `${ratio.toFixed(2)}, ${verdict(ratio <= MOST_COST)}`],
  ],
)}`;
};
