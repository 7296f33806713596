/** Bulk loads, durable puts, and the space that overwriting leaves. */

import { measure, pick } from "../../load.js";
import { allocatedBytes } from "../disk.js";
import { type Engine, isPeer } from "../engines/engine.js";
import { createValues } from "../key-space.js";
import { coprimeTo } from "../zipf.js";
import { dataBytes, durationMs, type PhaseContext, type PhaseRun } from "./phase.js";

/** The size of a batch, unless a store is faster with another. */
const BATCH_OPERATIONS = 10_000;
/** Bytes that one batch of a load has at most. */
const BATCH_BYTES = 4 * 1024 * 1024;

/** Loads all keys in no order, and makes them durable once at the end; making keys is not timed. */
export const runLoad: PhaseRun = async (context) => {
  const engine = await context.open();
  const elapsedMs = await loadKeys(context, engine, (number) => number);
  const syncMs = await durationMs(() => engine.sync());
  return { opsPerSecond: (context.job.keys / (elapsedMs + syncMs)) * 1000 };
};

/**
 * Puts every key once, in batches.
 * @param order a permutation of [0, keys)
 * @returns the time that the store took, in ms
 */
async function loadKeys(
  { job, keySpace }: PhaseContext,
  engine: Engine,
  order: (index: number) => number,
): Promise<number> {
  const values = createValues(job.seed, job.valueBytes);
  const fitting = Math.floor(BATCH_BYTES / job.valueBytes);
  const step = Math.max(1, Math.min(engine.batchOperations ?? BATCH_OPERATIONS, fitting));
  let elapsedMs = 0;
  for (let first = 0; first < job.keys; first += step) {
    const puts = Array.from({ length: Math.min(step, job.keys - first) }, (_, index) => {
      const number = order(first + index);
      return { key: keySpace.key(number), value: pick(values, number) };
    });
    elapsedMs += await durationMs(() => engine.load(puts));
  }
  return elapsedMs;
}

/** Writes all keys `passes` times, each time in another order, which leaves garbage to collect. */
export async function overwrite(context: PhaseContext, engine: Engine, passes: number) {
  const { keys } = context.job;
  const stride = coprimeTo(keys);
  for (let pass = 0; pass < passes; pass += 1) {
    await loadKeys(context, engine, (index) => (index * stride + pass * 7919) % keys);
  }
}

/** Keys made before the clock starts; more are made as needed. */
const READY_KEYS = 500_000;

/** Callers that each put a fresh key, wait until it is durable, and put the next. */
export const runDurablePut: PhaseRun<"durable-put"> = async (
  { job, keySpace, open },
  { callers },
) => {
  const engine = await open({ isDurable: true, callers });
  const ready = keySpace.keys(0, READY_KEYS);
  const values = createValues(job.seed, job.valueBytes);
  let next = 0;
  const put = (sequence: number) => {
    const number = next++;
    return engine.put(ready[number] ?? keySpace.key(number), pick(values, sequence));
  };
  await measure(put, callers, (job.seconds * 1000) / 4, 16);
  const { opsPerSecond } = await measure(put, callers, job.seconds * 1000, 16);
  return { opsPerSecond };
};

const OVERWRITES = 5;

/**
 * Measures disk space relative to the live data, after every key was overwritten five times and
 * garbage was collected. `timesLiveClosed` includes the index image that Titan writes on closing,
 * and `timesLive` does not.
 */
export const runSpace: PhaseRun = async (context) => {
  const { job } = context;
  const engine = await context.open();
  await overwrite(context, engine, 1 + OVERWRITES);
  await engine.compact();
  await engine.close();
  const closedBytes = await allocatedBytes(job.directory);
  if (!isPeer(job.store)) await (await context.open({ hasIndexImage: false })).close();
  const bytes = await allocatedBytes(job.directory);
  const live = dataBytes(job);
  return { timesLive: bytes / live, timesLiveClosed: closedBytes / live };
};
