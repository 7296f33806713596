import { createHistogram, type RecordableHistogram } from "node:perf_hooks";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { Engine } from "../engines/engine.js";
import { RANKS } from "../job.js";
import { createValues } from "../key-space.js";
import { type PhaseContext, type PhaseRun, WARM_UP_SHARE } from "./phase.js";
import { overwrite } from "./writes.js";

/** Callers that each put, durably, and then get, with no pause. */
const CALLERS = 16;
/** All keys are written this often, so that the merge lasts long enough to be measured. */
const PASSES = 2;

/** Histograms of nanoseconds. Lists that grow would themselves stall the process. */
interface Latencies {
  readonly put: RecordableHistogram;
  readonly get: RecordableHistogram;
  /** How long the callers ran. */
  readonly ms: number;
}

/** Latencies of puts and gets while the store collects its garbage, as multiples of those without. */
export const runMergeLatency: PhaseRun = async (context) => {
  const { job } = context;
  const engine = await context.open({ isDurable: true, callers: CALLERS });
  await overwrite(context, engine, PASSES);
  const warmUpMs = job.seconds * WARM_UP_SHARE * 1000;
  await measure(context, engine, (ms) => ms > warmUpMs);
  let isMerging = true;
  const merge = engine.compact().finally(() => {
    isMerging = false;
  });
  const merging = await measure(context, engine, () => !isMerging);
  await merge;
  // The baseline lasts as long as the merge did, because a maximum grows with the time observed.
  const baseline = await measure(context, engine, (ms) => ms > merging.ms);
  const figures: Record<string, number> = {};
  for (const call of ["put", "get"] as const) {
    for (const [rank, percentile] of Object.entries(RANKS)) {
      const duringNs = merging[call].percentile(percentile);
      figures[`${call} ${rank}`] = duringNs / baseline[call].percentile(percentile);
      figures[`${call} ${rank} ms`] = duringNs / 1e6;
    }
  }
  return figures;
};

async function measure(
  { job, keySpace, random }: PhaseContext,
  engine: Engine,
  isOver: (elapsedMs: number) => boolean,
): Promise<Latencies> {
  const values = createValues(job.seed, job.valueBytes);
  const put = createHistogram();
  const get = createHistogram();
  const begunAt = performance.now();
  const caller = async (): Promise<void> => {
    for (let now = begunAt; !isOver(now - begunAt); ) {
      const key = keySpace.key(random.nextInt(job.keys));
      const value = values[random.nextInt(values.length)] ?? Buffer.alloc(0);
      const startedAt = performance.now();
      await engine.put(key, value);
      const putAt = performance.now();
      engine.getSync(key);
      now = performance.now();
      put.record(toNanoseconds(putAt - startedAt));
      get.record(toNanoseconds(now - putAt));
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
  const ms = performance.now() - begunAt;
  await yieldToEventLoop();
  return { put, get, ms };
}

/** A histogram takes whole numbers from 1 on. */
function toNanoseconds(ms: number): number {
  return Math.max(1, Math.round(ms * 1e6));
}
