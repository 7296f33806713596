import { createHistogram, type RecordableHistogram } from "node:perf_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Engine } from "../engines/engine.js";
import { createValues } from "../key-space.js";
import { coprimeTo } from "../zipf.js";
import { type PhaseContext, type PhaseRun, readLength, WARM_UP_SHARE } from "./phase.js";
import { loadKeys } from "./writes.js";

/** Callers that each put, durably, and then get, with no pause. */
const CALLERS = 16;
/** All keys are written this often, so that the merge lasts long enough to be measured. */
const PASSES = 2;

/** Turns are long, so that few of a merge's syncs reach into the other worker's turn. */
const TURN_MS = 100;
/** Beyond the progress of any merge. */
const CALM_PROGRESS = 1e6;

const RANKS = new Map([
  ["p50", 50],
  ["p99", 99],
  ["p99.9", 99.9],
  ["max", 100],
]);

/** Histograms of nanoseconds. Lists that grow would themselves stall the process. */
interface Latencies {
  readonly put: RecordableHistogram;
  readonly get: RecordableHistogram;
  /** How long the callers ran. */
  readonly ms: number;
}

/** Both are told for how long the callers have run, without the other worker's turns. */
interface Period {
  readonly isOver: (ms: number) => boolean;
  readonly progress: (ms: number) => number;
}

/** Latencies of puts and gets while the store collects its garbage, as multiples of those without. */
export const runMergeLatency: PhaseRun = async (context) => {
  const { job } = context;
  const engine = await context.open({ isDurable: true, callers: CALLERS });
  const stride = coprimeTo(job.keys);
  for (let pass = 0; pass < PASSES; pass += 1) {
    await loadKeys(context, engine, (index) => (index * stride + pass * 7919) % job.keys);
  }
  const warmUpMs = job.seconds * WARM_UP_SHARE * 1000;
  await measure(context, engine, { isOver: (ms) => ms > warmUpMs, progress: () => 0 });
  await context.giveWay();
  let isMerging = true;
  const merge = engine.compact().finally(() => {
    isMerging = false;
  });
  const merging = await measure(context, engine, {
    isOver: () => !isMerging,
    progress: () => engine.mergeProgress?.() ?? 0,
  });
  await merge;
  await context.giveWay(CALM_PROGRESS);
  // The calm lasts as long as the merge did, because a maximum grows with the time observed.
  const calm = await measure(context, engine, {
    isOver: (ms) => ms > merging.ms,
    progress: (ms) => CALM_PROGRESS + ms / merging.ms,
  });
  await context.giveWay(CALM_PROGRESS + 2);
  await engine.close();
  return { ...ratios("put", merging.put, calm.put), ...ratios("get", merging.get, calm.get) };
};

async function measure(
  { job, keySpace, dice, giveWay }: PhaseContext,
  engine: Engine,
  { isOver, progress }: Period,
): Promise<Latencies> {
  const values = createValues(job.seed, job.valueBytes);
  const put = createHistogram();
  const get = createHistogram();
  const turnMs = job.takesTurns ? TURN_MS : Number.POSITIVE_INFINITY;
  let ms = 0;
  const caller = async (begunAt: number): Promise<void> => {
    for (let now = begunAt; now - begunAt < turnMs && !isOver(ms + now - begunAt); ) {
      const key = keySpace.key(dice.below(job.keys));
      const value = values[dice.below(values.length)] ?? Buffer.alloc(0);
      const startedAt = performance.now();
      await engine.put(key, value);
      const putAt = performance.now();
      await readLength(engine, key);
      const isFirst = now === begunAt;
      now = performance.now();
      // A turn may begin with cold caches. The first one counts whole, as the merge begins in it.
      if (isFirst && ms > 0) continue;
      put.record(toNanoseconds(putAt - startedAt));
      get.record(toNanoseconds(now - putAt));
    }
  };
  while (!isOver(ms)) {
    if (ms > 0) await giveWay(progress(ms));
    const begunAt = performance.now();
    await Promise.all(Array.from({ length: CALLERS }, () => caller(begunAt)));
    ms += performance.now() - begunAt;
  }
  await nextTurn();
  return { put, get, ms };
}

function ratios(
  name: string,
  during: RecordableHistogram,
  without: RecordableHistogram,
): Record<string, number> {
  const figures: Record<string, number> = {};
  for (const [rank, percentile] of RANKS) {
    const duringNs = during.percentile(percentile);
    figures[`${name} ${rank}`] = duringNs / without.percentile(percentile);
    figures[`${name} ${rank} ms`] = duringNs / 1e6;
    figures[`${name} ${rank} calm ms`] = without.percentile(percentile) / 1e6;
  }
  return figures;
}

/** A histogram takes whole numbers from 1 on. */
function toNanoseconds(ms: number): number {
  return Math.max(1, Math.round(ms * 1e6));
}
