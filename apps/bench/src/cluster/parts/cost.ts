/** System calls and processor time that a put costs three nodes, beside etcd with its Go client. */
import { fixed, table, withGoal } from "../../figures.js";
import { measure, worksOf } from "../load.js";
import { Etcd } from "../servers/etcd.js";
import { cpuPerCall, type Servers, sampleSystemCalls } from "../servers/process-cost.js";
import { Titan } from "../servers/titan.js";
import type { Part } from "../stage.js";

const LOADS = [
  { callers: 1, maxSystemCalls: 30 },
  { callers: 64, maxSystemCalls: 2.5, maxCpuRatio: 0.5 },
  { callers: 1024 },
];
/** Until then, compiling takes much of a node's processor time. */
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
  for (const { callers, maxSystemCalls, maxCpuRatio } of LOADS) {
    const ours = { pids: titan.pids, run: () => measure(put, callers, ms) };
    const theirs = etcd && { pids: etcd.pids, run: () => etcd.measure("put", callers, ms) };
    const labels = [`put ${callers}`, `put ${callers}, etcd`] as const;
    await stage.interleave([
      [labels[0], () => cpuOnly(ours)],
      ...(theirs ? [[labels[1], () => cpuOnly(theirs)] as const] : []),
    ]);
    const [ourMicros = 0, theirMicros = 0] = labels.map((one) => stage.median(one, "cpuMicros"));
    const ourCalls = await sampleSystemCalls(stage, labels[0], ours);
    const theirCalls = theirs && (await sampleSystemCalls(stage, labels[1], theirs));
    const byEtcd = withGoal(ourMicros / theirMicros, 2, "≤", maxCpuRatio);
    const total = withGoal(ourCalls.get("total") ?? Number.NaN, 1, "≤", maxSystemCalls);
    const frequent = [...ourCalls].slice(0, 6).map(([name, count]) => `${name} ${fixed(count, 2)}`);
    stage.headlines.set(`processor time per put, ${callers} at once, by etcd's`, byEtcd);
    stage.headlines.set(`system calls per put, ${callers} at once`, total);
    const calls = [total, fixed(theirCalls?.get("total"), 1), frequent.join(", ")];
    rows.push([callers, fixed(ourMicros), fixed(theirMicros), byEtcd, ...calls]);
  }
  const calls = ["system calls, Titan", "system calls, etcd", "Titan's most frequent"];
  return `## What a put costs

The three servers together, heartbeats included and clients not, after ${fixed(WARM_UP_PUTS)} puts to warm up. etcd is asked by
its Go client. System calls are counted in a further round by strace, which slows the servers.

${table(["callers", "µs, Titan", "µs, etcd", "by etcd", ...calls], rows)}`;
};

/** Without the rate, which a comparison of commits would take for the leading figure of this part. */
async function cpuOnly(servers: Servers) {
  return { cpuMicros: (await cpuPerCall(servers)).cpuMicros };
}
