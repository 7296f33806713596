/** System calls and CPU time that a put costs three nodes, compared with etcd with its Go client. */
import { fixed, table } from "../../figures.js";
import { measure, worksOf } from "../../load.js";
import { Etcd } from "../servers/etcd.js";
import { cpuPerCall, sampleSystemCalls } from "../servers/process-cost.js";
import { Titan } from "../servers/titan.js";
import type { Part } from "../stage.js";

/** Until then, compiling takes much of a node's CPU time. */
const WARM_UP_PUTS = 150_000;

export const cost: Part = async (stage) => {
  const { ms } = stage.settings;
  const titan = await Titan.start(stage);
  const { put } = worksOf(await titan.connect());
  const etcd = await Etcd.start(stage);
  await etcd?.measure("put", 64, ms);
  for (let puts = 0; puts < WARM_UP_PUTS; ) {
    puts += (await measure(put, 1, ms)).calls + (await measure(put, 64, ms)).calls;
  }
  const rows = [];
  for (const callers of [1, 16, 64, 1024]) {
    const ours = { pids: titan.pids, run: () => measure(put, callers, ms) };
    const theirs = etcd && { pids: etcd.pids, run: () => etcd.measure("put", callers, ms) };
    const labels = [`put ${callers}`, `put ${callers}, etcd`] as const;
    await stage.interleave([
      [labels[0], () => cpuPerCall(ours)],
      ...(theirs ? [[labels[1], () => cpuPerCall(theirs)] as const] : []),
    ]);
    const [ourMicros = 0, theirMicros = 0] = labels.map((one) => stage.median(one, "cpuMicros"));
    const ourCalls = await sampleSystemCalls(stage, labels[0], ours);
    const theirCalls = theirs && (await sampleSystemCalls(stage, labels[1], theirs));
    const etcdRatio = fixed(ourMicros / theirMicros, 2);
    const total = fixed(ourCalls.get("total"), 1);
    const frequent = [...ourCalls].slice(0, 6).map(([name, count]) => `${name} ${fixed(count, 2)}`);
    const calls = [total, fixed(theirCalls?.get("total"), 1), frequent.join(", ")];
    rows.push([callers, fixed(ourMicros), fixed(theirMicros), etcdRatio, ...calls]);
  }
  const calls = ["System calls, Titan", "System calls, etcd", "Titan's most frequent"];
  return table(["Callers", "µs, Titan", "µs, etcd", "Titan ÷ etcd", ...calls], rows);
};
