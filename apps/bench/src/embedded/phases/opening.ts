/** Measures the time and memory that opening a store takes. */

import type { KeySpace } from "../key-space.js";
import { assertCount, type PhaseRun } from "./phase.js";

/**
 * Measures two things:
 * - The time from calling `open` to the first value, with the files in the page cache.
 * - The resident memory per key that opening adds. For a store with an in-memory index, this is
 *   measured once the whole index is loaded.
 */
export const runOpen: PhaseRun<"open"> = async ({ job, keySpace, open }) => {
  const key = keySpace.key(job.keys >> 1);
  collectGarbage();
  const emptyBytes = process.memoryUsage.rss();
  const startedAt = performance.now();
  const engine = await open();
  const length = engine.getSync(key)?.length ?? 0;
  const openMs = performance.now() - startedAt;
  assertCount(length, job.valueBytes, "bytes read");
  engine.readIndex?.(allKeys(keySpace, job.keys));
  collectGarbage();
  const residentBytesPerKey = Math.max(0, process.memoryUsage.rss() - emptyBytes) / job.keys;
  return { openMs, residentBytesPerKey };
};

function* allKeys(keySpace: KeySpace, count: number): Generator<string> {
  for (let number = 0; number < count; number += 1) yield keySpace.key(number);
}

function collectGarbage(): void {
  if (globalThis.gc === undefined) throw new Error("run with --expose-gc");
  globalThis.gc();
}
