/** What further cores give a single node, which `taskset` confines to one, two or four. */
import { execFileSync } from "node:child_process";
import { fixed, table } from "../../figures.js";
import { type Call, measure, pick, worksOf } from "../load.js";
import { cpuMicros } from "../servers/process-cost.js";
import { Titan } from "../servers/titan.js";
import type { Part } from "../stage.js";

const CALLERS = 1024;
const WARM_UP_MS = 5_000;

export const cores: Part = async (stage) => {
  const allowed = allowedCores();
  const titan = await Titan.start(stage, [], 1);
  const works = worksOf(await titan.connect());
  const pid = pick(titan.pids, 0);
  const counts = [1, 2, 4].filter((count) => count <= allowed.length);
  const sample = async (call: Call, count: number) => {
    confine(pid, allowed.slice(0, count));
    confine(process.pid, allowed.slice(-1));
    const used = () => [pid, `${pid}/task/${pid}`, process.pid].map((id) => cpuMicros([id]));
    const before = used();
    const { calls, opsPerSecond } = await measure(call, CALLERS, stage.settings.ms);
    const [node = 0, mainThread = 0, client = 0] = used().map(
      (micros, at) => (micros - pick(before, at)) / (calls / opsPerSecond) / 1e6,
    );
    confine(process.pid, allowed);
    return { opsPerSecond, node, mainThread, client };
  };
  const rows = [];
  for (const work of ["put", "get"] as const) {
    await measure(works[work], CALLERS, WARM_UP_MS);
    const label = (count: number): string => `${work} on ${count}`;
    await stage.interleave(counts.map((count) => [label(count), () => sample(works[work], count)]));
    for (const count of counts) {
      const rate = stage.median(label(count));
      const busy = ["node", "mainThread", "client"].map((who) => stage.median(label(count), who));
      const ratios = [rate / stage.median(label(1)), ...busy].map((one) => fixed(one, 2));
      rows.push([work, count, fixed(rate), ...ratios]);
    }
  }
  const busy = ["Cores busy: node", "Its main thread", "Client"];
  return table(["Workload", "Cores", "Calls per second", "Relative to one core", ...busy], rows);
};

/** In a container they need not begin with 0. */
function allowedCores(): number[] {
  const answer = execFileSync("taskset", ["-p", String(process.pid)], { encoding: "utf8" });
  const bits = BigInt(`0x${answer.trim().split(" ").at(-1)}`)
    .toString(2)
    .split("")
    .reverse();
  return bits.flatMap((bit, core) => (bit === "1" ? [core] : []));
}

function confine(pid: number, to: readonly number[]): void {
  execFileSync("taskset", ["-acp", to.join(","), String(pid)]);
}
