/** What the phases have in common. */
import type { Engine, EngineSettings } from "../engines/engine.js";
import type { Job, Metrics, ValueCache } from "../job.js";
import { KEY_BYTES, type KeySpace, type Random } from "../key-space.js";

/** A job, with its keys and its random numbers. */
export interface PhaseContext {
  readonly job: Job;
  readonly keySpace: KeySpace;
  readonly random: Random;
  /** Opens the job's store. Settings that are left out are the cheapest. */
  readonly open: (settings?: Partial<Omit<EngineSettings, "directory">>) => Promise<Engine>;
}

export type PhaseRun = (context: PhaseContext) => Promise<Metrics>;

/** Time before a measurement in which the same is done, so that code is compiled and caches are warm. */
export const WARM_UP_SHARE = 0.4;

/** A cache that holds only part of the data needs a longer warm-up, to learn what is popular. */
export const PART_CACHE_WARM_UP_SHARE = 1.5;

/** Bytes of keys and values. */
export function dataBytes({ keys, valueBytes }: Job): number {
  return keys * (KEY_BYTES + valueBytes);
}

export function valueCacheBytes(job: Job, cache: ValueCache): number | undefined {
  if (cache === "default") return undefined;
  if (cache === "none") return 0;
  // A cache that is to hold everything needs room for its index, too.
  return cache === "all" ? dataBytes(job) * 2 : Math.ceil(dataBytes(job) / 10);
}

/** Reads one key by whichever way the store has, and returns the length of its value. */
export function readLength({ getSync, getAsync }: Engine, key: string): number | Promise<number> {
  if (getSync !== undefined) return getSync(key)?.length ?? 0;
  return new Promise((resolve) => getAsync?.(key, (value) => resolve(value?.length ?? 0)));
}

/** Fails the measurement when a store gives a wrong answer. */
export function assertCount(actual: number, expected: number, what: string): void {
  if (actual !== expected) throw new Error(`${what}: expected ${expected}, got ${actual}`);
}

export async function durationMs(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}
