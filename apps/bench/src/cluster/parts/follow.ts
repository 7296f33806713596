/** A continuous backup at half the peak rate of puts: its lag, its gaps and the nodes' CPU time. */
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { fixed, table } from "../../figures.js";
import {
  BATCH_PUTS,
  batchOf,
  type Call,
  keyOf,
  measure,
  measureOpen,
  repeat,
  VALUE,
} from "../../load.js";
import { startWorker } from "../../processes.js";
import { cpuMicros } from "../servers/process-cost.js";
import { Titan } from "../servers/titan.js";
import type { Part } from "../stage.js";
import type { startBackupFollower } from "../workers/follower.js";

const PEAK_CALLERS = 1024;
/**
 * `measureOpen` keeps every latency in memory, so a long run is divided into steps of this length.
 */
const STEP_MS = 10_000;
const MAX_PLAIN_MS = 60_000;
const MAX_BASE_SECONDS = 600;

/** `--seconds` is how long the follower is measured after its first full backup. */
export const follow: Part = async (stage) => {
  const { ms, directory, records: keys } = stage.settings;
  // At a million keys, an automatic split could begin during one of the two measurements.
  const titan = await Titan.start(stage, ["--shards", "1"]);
  await titan.leaders();
  const client = await titan.connect();
  await repeat((batch) => client.batch(batchOf(batch, keys)), 1, keys / BATCH_PUTS);
  // Cycle through all keys. The backup saves a key only once per interval, so repeated keys would
  // reduce its work.
  let puts = 0;
  const put: Call = () => client.put(keyOf(puts++, keys), VALUE);
  await measure(put, PEAK_CALLERS, Math.min(ms, STEP_MS));
  const rate = (await measure(put, PEAK_CALLERS, Math.min(ms, STEP_MS))).opsPerSecond / 2;
  const run = async (durationMs: number) => {
    const before = { cpu: cpuMicros(titan.pids), puts };
    let p99Ms = 0;
    for (let leftMs = durationMs; leftMs > 0; leftMs -= STEP_MS) {
      // Allow any number of calls in flight, so that a stall shows as latency instead of ending
      // the run. The step's length bounds them.
      const step = await measureOpen(put, rate, Math.min(leftMs, STEP_MS), Infinity);
      p99Ms = Math.max(p99Ms, step.p99Ms);
    }
    return { cpuMicros: (cpuMicros(titan.pids) - before.cpu) / (puts - before.puts), p99Ms };
  };
  const followed = async () => {
    const endpoints = titan.nodes.map(({ address }) => address);
    const setup = { endpoints, directory: await mkdtemp(join(directory, "feed-")) };
    const worker = stage.use(await startWorker<typeof startBackupFollower>("follower", setup));
    let baseLagMs = 0;
    for (let seconds = 0, isDone = false; !isDone; seconds += 1) {
      if (seconds === MAX_BASE_SECONDS) throw new Error("the first full backup did not finish");
      await run(1_000);
      const { maxLagMs, isRestorable } = await worker.ask();
      baseLagMs = Math.max(baseLagMs, maxLagMs);
      isDone = isRestorable;
    }
    const figures = await run(ms);
    const { maxLagMs, gaps } = await worker.ask();
    await worker.close();
    return { ...figures, baseLagMs, maxLagMs, gaps };
  };
  const plain = () => run(Math.min(ms, MAX_PLAIN_MS));
  await stage.interleave(Object.entries({ plain, followed }));
  const both = (field: string, digits: number): string =>
    ["plain", "followed"].map((one) => fixed(stage.median(one, field), digits)).join(" / ");
  const figures = {
    Keys: fixed(keys),
    "Puts per second": fixed(rate),
    "Longest lag, ms": fixed(stage.max("followed", "maxLagMs")),
    "During the full backup": fixed(stage.max("followed", "baseLagMs")),
    Gaps: stage.sum("followed", "gaps"),
    "Nodes' µs per put, without / with": both("cpuMicros", 0),
    "With ÷ without": stage.ratio("followed", "plain", "cpuMicros"),
    "Worst p99 of 10 s, ms, without / with": both("p99Ms", 1),
  };
  return table(Object.keys(figures), [Object.values(figures)]);
};
