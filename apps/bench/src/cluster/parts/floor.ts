/** One caller's puts and gets beside the mere I/O that Titan's design takes in Node. */
import { once } from "node:events";
import { connect } from "node:http2";
import { join } from "node:path";
import { fixed, table } from "../../figures.js";
import { type Call, measure, warmUp, worksOf } from "../../load.js";
import { startWorker } from "../../processes.js";
import { Etcd } from "../servers/etcd.js";
import { cpuPerCall, type Servers, sampleSystemCalls } from "../servers/process-cost.js";
import { Titan } from "../servers/titan.js";
import type { Cell, Part, Stage } from "../stage.js";
import type { startBareReplica } from "../workers/bare-replica.js";

const WORKS = ["put", "get"] as const;
const MESSAGE = Buffer.alloc(128, 1);
const WARM_UP_MS = 60_000;
const FIRST_RUN_MS = 3_000;

interface Subject {
  readonly pids: readonly number[];
  readonly run: (work: (typeof WORKS)[number], ms: number) => ReturnType<Servers["run"]>;
}

export const floor: Part = async (stage) => {
  const titan = await Titan.start(stage);
  await titan.loadKeys();
  const client = await titan.connect();
  await warmUp(client, WARM_UP_MS);
  const calls = worksOf(client);
  const subjects = new Map<string, Subject>([
    ["Titan", { pids: titan.pids, run: (work, ms) => measure(calls[work], 1, ms) }],
    ["I/O alone", await startBare(stage)],
  ]);
  const etcd = await Etcd.start(stage);
  if (etcd) subjects.set("etcd", { pids: etcd.pids, run: (work, ms) => etcd.measure(work, 1, ms) });
  for (const { run } of subjects.values()) for (const work of WORKS) await run(work, FIRST_RUN_MS);
  const rows = [];
  for (const work of WORKS) {
    const loads = [...subjects].map(([name, { pids, run }]) => ({
      name,
      label: `${work}, ${name}`,
      servers: { pids, run: () => run(work, stage.settings.ms) },
    }));
    await stage.interleave(
      loads.map(({ label, servers }): Cell => [label, () => cpuPerCall(servers)]),
    );
    for (const { name, label, servers } of loads) {
      const etcdRatio = stage.ratio(label, `${work}, etcd`);
      const micros = fixed(stage.median(label, "cpuMicros"));
      const systemCalls = fixed((await sampleSystemCalls(stage, label, servers)).get("total"), 1);
      rows.push([work, name, stage.describe(label), etcdRatio, micros, systemCalls]);
    }
  }
  return table(
    ["Workload", "Servers", "Calls per second", "Relative to etcd", "µs", "System calls"],
    rows,
  );
};

async function startBare(stage: Stage): Promise<Subject> {
  const start = async (name: string, followers?: readonly Record<"put" | "get", number>[]) => {
    const setup = { logPath: join(stage.settings.directory, name), followers };
    return stage.use(await startWorker<typeof startBareReplica>("bare-replica", setup)).ask();
  };
  const followers = [await start("first"), await start("second")];
  const leader = await start("leader", followers);
  const callOf = (port: number): Call => {
    const session = connect(`http://127.0.0.1:${port}`);
    stage.use({ close: () => session.destroy() });
    const stream = session.request({ ":method": "POST" });
    return () => {
      stream.write(MESSAGE);
      return once(stream, "data");
    };
  };
  const calls = { put: callOf(leader.put), get: callOf(leader.get) };
  const pids = [leader, ...followers].map(({ pid }) => pid);
  return { pids, run: (work, ms) => measure(calls[work], 1, ms) };
}
