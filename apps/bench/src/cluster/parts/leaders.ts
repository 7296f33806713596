/** Where the balancer puts leaders under sustained load, with and without a CPU limit per node. */
import { fixed, median, table } from "../../figures.js";
import { type Call, measure, pick, worksOf } from "../../load.js";
import { CpuLimit } from "../servers/cpu-limit.js";
import { Titan } from "../servers/titan.js";
import type { Part, Stage } from "../stage.js";

/** Three such nodes and the client fit on two cores. */
const LIMIT_CORES = 0.25;
const WARM_UP_MS = 4_000;
const SLICE_MS = 3_000;
/** These are long enough for the balancer to begin a trial, and to conclude one. */
const SLICES = { begin: 5, conclude: 11, control: 3 };
const HEAD = ["Workload", "Callers", "From second", "Shards led", "CPU, %", "Calls per second"];

export const leadersShared: Part = async (stage) => {
  const titan = await Titan.start(stage);
  const { put } = worksOf(await titan.connect());
  const rows = [];
  for (const callers of [16, 64, 256]) {
    rows.push(...(await follow(stage, titan, { work: "put", call: put, callers }, SLICES.begin)));
  }
  return table(HEAD, rows);
};

export function leadersLimited(work: "put" | "get", callers: number): Part {
  return async (stage) => {
    let limits: CpuLimit[];
    try {
      limits = Array.from({ length: 3 }, () => stage.use(new CpuLimit(LIMIT_CORES)));
    } catch (error) {
      return `Skipped: cannot create a control group (${(error as Error).message}).`;
    }
    const titan = await Titan.start(stage);
    const client = await titan.connect();
    const load = { work, call: worksOf(client)[work], callers };
    await titan.loadKeys();
    const packOn = async (id: string): Promise<void> => {
      await client.admin.pauseBalancer();
      for (const shard of (await titan.leaders()).keys())
        await client.admin.transferLeader(shard, id);
    };
    // Under the limit, optimizing a leader's code would take longer than the measurement.
    for (const { id } of titan.nodes.toReversed()) {
      await packOn(id);
      await measure(load.call, callers, WARM_UP_MS);
    }
    await client.admin.resumeBalancer();
    for (const [at, pid] of titan.pids.entries()) pick(limits, at).add(pid);
    const rows = await follow(stage, titan, load, SLICES.conclude);
    // The control shows how much of the gain is only the nodes warming up.
    await packOn(titan.first.id);
    const control = { ...load, work: `${work}, packed manually` };
    return table(HEAD, [...rows, ...(await follow(stage, titan, control, SLICES.control))]);
  };
}

/** Returns a row for each placement that the cluster goes through. A failed call ends the part. */
async function follow(
  stage: Stage,
  titan: Titan,
  { work, call, callers }: { work: string; call: Call; callers: number },
  slices: number,
): Promise<(string | number)[][]> {
  const phases: { second: number; leads: string; cpu: string; rates: number[] }[] = [];
  await stage.sample(`${work}, ${callers}`, async () => {
    for (let slice = 0; slice < slices; slice += 1) {
      const { opsPerSecond } = await measure(call, callers, SLICE_MS);
      const nodes = (await titan.first.administration.getStatus({})).cluster?.nodes ?? [];
      const leads = nodes.map((node) => node.leads).join(" / ");
      const cpu = nodes.map((node) => node.cpuPercent ?? "–").join(" / ");
      const same = phases.at(-1)?.leads === leads ? phases.pop() : undefined;
      const { second, rates } = same ?? { second: (slice * SLICE_MS) / 1_000, rates: [] };
      phases.push({ second, leads, cpu, rates: [...rates, opsPerSecond] });
    }
    return { opsPerSecond: median(phases.at(-1)?.rates ?? []) };
  });
  return phases.map((one) => [
    work,
    callers,
    one.second,
    one.leads,
    one.cpu,
    fixed(median(one.rates)),
  ]);
}
