/** Latencies of puts at a given rate, compared with etcd's, and the memory of a queued call. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { fixed, table } from "../../figures.js";
import { type Call, KEYS, measure, measureOpen, pick, VALUE, worksOf } from "../../load.js";
import { Etcd } from "../servers/etcd.js";
import { Titan } from "../servers/titan.js";
import type { Part } from "../stage.js";

const CALLERS = 256;
const RATES = [1_000, 2_000, 5_000, 10_000];
/** Asked from Node, etcd cannot keep up with more on two cores. */
const MAX_ETCD_RATE = 2_000;
const QUEUED = 50_000;

export const openLoop: Part = async (stage) => {
  const titan = await Titan.start(stage);
  const puts = new Map<string, Call>([["Titan", worksOf(await titan.connect()).put]]);
  const leader = await (await Etcd.start(stage))?.leader();
  if (leader) puts.set("etcd", (at) => leader.kv.put({ key: pick(KEYS, at), value: VALUE }));
  const loads = [];
  for (const put of puts.values()) await measure(put, CALLERS, 5_000);
  for (const rate of RATES) {
    for (const [store, put] of puts) {
      if (store === "Titan" || rate <= MAX_ETCD_RATE) loads.push({ store, put, rate });
    }
  }
  const ms = 3 * stage.settings.ms;
  await stage.interleave(
    loads.map(({ store, put, rate }) => [`${store} ${rate}`, () => measureOpen(put, rate, ms)]),
  );
  await stage.sample("queued", async () => ({ bytes: await bytesPerQueuedCall(titan) }));
  const rows = loads.map(({ store, rate }) => {
    const of = (field: string, who = store): number => stage.median(`${who} ${rate}`, field);
    const latencies = ["p50Ms", "p99Ms", "p999Ms", "maxMs"].map((field) => fixed(of(field), 1));
    const etcdRatio = store === "etcd" ? "" : fixed(of("p99Ms") / of("p99Ms", "etcd"), 2);
    return [store, fixed(rate), ...latencies, of("failed"), etcdRatio];
  });
  const head = [
    "Store",
    "Puts per second",
    "p50 ms",
    "p99",
    "p99.9",
    "Max",
    "Failed",
    "p99 ÷ etcd",
  ];
  return `${table(head, rows)}

A put queued in the SDK uses ${fixed(stage.median("queued", "bytes"))} bytes.`;
};

async function bytesPerQueuedCall(titan: Titan): Promise<number> {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const client = await titan.connect({ maxConcurrentCalls: 1 });
  await titan.cluster.close();
  const held = (): number => {
    collect();
    const { heapUsed, external } = process.memoryUsage();
    return heapUsed + external;
  };
  const { put } = worksOf(client);
  const before = held();
  void Promise.allSettled(Array.from({ length: QUEUED }, (_, at) => put(at)));
  return (held() - before) / QUEUED;
}
