/** Point reads and scans. Each key is a fresh string, made before the clock runs. */

import { closeSync, openSync, readdirSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type Engine, PEER_CACHE_BYTES } from "../engines/engine.js";
import type { Phase } from "../job.js";
import { scatteredZipf } from "../zipf.js";
import {
  assertCount,
  durationMs,
  PART_CACHE_WARM_UP_SHARE,
  type PhaseContext,
  type PhaseRun,
  valueCacheBytes,
  WARM_UP_SHARE,
} from "./phase.js";

/** Reads between two checks of the clock. */
const CHUNK_KEYS = 8192;
/** Reads in flight at once in a store that can only read asynchronously. */
const ASYNC_READS = 64;
const MANY_KEYS = 100;

type ReadPhase = Extract<Phase, { kind: "read" }>;

/** `get` of present or missing keys. */
export function readKeys(phase: ReadPhase): PhaseRun {
  return async (context) => {
    const { job } = context;
    const engine = await context.open({ valueCacheBytes: valueCacheBytes(job, phase.cache) });
    const pick = picker(context, phase.keys);
    // What a missing key gives has no length.
    const length = phase.keys === "missing" ? 0 : job.valueBytes;
    const run = async (seconds: number) =>
      timed(context, pick, seconds, async (keys) => {
        const bytes = await (phase.isAwaited === true ? awaitEach : readChunk)(engine, keys);
        assertCount(bytes, keys.length * length, "bytes read");
      });
    if (phase.cache === "all" || phase.cache === "default") await readAll(context, engine);
    const warmUp = phase.cache === "tenth" ? PART_CACHE_WARM_UP_SHARE : WARM_UP_SHARE;
    await run(job.seconds * warmUp);
    const opsPerSecond = await run(job.seconds);
    await engine.close();
    return { opsPerSecond };
  };
}

/** `getMany` of 100 uniform keys; counts keys. */
export function readMany(phase: Extract<Phase, { kind: "get-many" }>): PhaseRun {
  return async (context) => {
    const { job } = context;
    const engine = await context.open({ valueCacheBytes: valueCacheBytes(job, phase.cache) });
    const run = async (seconds: number) =>
      timed(context, picker(context, "uniform"), seconds, async (keys) => {
        for (let from = 0; from < keys.length; from += MANY_KEYS) {
          const asked = keys.slice(from, from + MANY_KEYS);
          const found = await (engine.getMany?.(asked) ?? countFound(engine, asked));
          assertCount(found, asked.length, "keys found");
        }
      });
    if (phase.cache === "all") await readAll(context, engine);
    await run(job.seconds * WARM_UP_SHARE);
    const opsPerSecond = await run(job.seconds);
    await engine.close();
    return { opsPerSecond };
  };
}

function countFound({ getSync }: Engine, keys: readonly string[]): number {
  let found = 0;
  for (const key of keys) if (getSync?.(key) !== undefined) found += 1;
  return found;
}

function picker({ job, random }: PhaseContext, keys: ReadPhase["keys"]): () => number {
  if (keys === "zipf") return scatteredZipf(job.keys, job.seed);
  const first = keys === "missing" ? job.keys : 0;
  return () => first + random.nextInt(job.keys);
}

/** Reads everything once, so that caches hold as much as they can. */
async function readAll({ job, keySpace }: PhaseContext, engine: Engine): Promise<void> {
  for (let first = 0; first < job.keys; first += CHUNK_KEYS) {
    await readChunk(engine, keySpace.keys(first, Math.min(CHUNK_KEYS, job.keys - first)));
  }
}

/** @returns keys per second of the time spent in `work` */
async function timed(
  { keySpace }: PhaseContext,
  pick: () => number,
  seconds: number,
  work: (keys: readonly string[]) => Promise<void>,
): Promise<number> {
  let elapsedMs = 0;
  let count = 0;
  while (elapsedMs < seconds * 1000) {
    const keys = Array.from({ length: CHUNK_KEYS }, () => keySpace.key(pick()));
    elapsedMs += await durationMs(() => work(keys));
    count += keys.length;
    await nextTurn();
  }
  return (count / elapsedMs) * 1000;
}

/** @returns the sum of the values' lengths */
async function readChunk(engine: Engine, keys: readonly string[]): Promise<number> {
  const { getSync, getAsync } = engine;
  if (getSync !== undefined) {
    let bytes = 0;
    for (const key of keys) bytes += getSync(key)?.length ?? 0;
    return bytes;
  }
  if (getAsync === undefined) throw new Error("the store has no read method");
  return readConcurrently(getAsync, keys);
}

async function awaitEach({ get }: Engine, keys: readonly string[]): Promise<number> {
  let bytes = 0;
  for (const key of keys) bytes += (await get?.(key))?.length ?? 0;
  return bytes;
}

function readConcurrently(
  get: NonNullable<Engine["getAsync"]>,
  keys: readonly string[],
): Promise<number> {
  return new Promise((resolve) => {
    let bytes = 0;
    let asked = 0;
    let answered = 0;
    const ask = (): void => {
      const key = keys[asked];
      if (key === undefined) return;
      asked += 1;
      get(key, (value) => {
        bytes += value?.length ?? 0;
        answered += 1;
        if (answered === keys.length) resolve(bytes);
        else ask();
      });
    };
    for (let reader = 0; reader < ASYNC_READS; reader += 1) ask();
  });
}

const ROWS = 100;

/**
 * Scans of 100 rows from the place of a random key on: the first one after opening, then, when everything
 * has been read once, many.
 */
export const runScan: PhaseRun = async (context) => {
  const { job, keySpace, random, open } = context;
  const engine = await open({ valueCacheBytes: PEER_CACHE_BYTES });
  // From the upper end fewer rows would follow; half of the keys are behind any such start.
  const start = () => `${random.nextInt(8).toString(16)}${keySpace.key(random.next()).slice(1)}`;
  const scan = async () => assertCount(await engine.scan(start(), ROWS), ROWS, "rows");
  const firstMs = await durationMs(scan);
  await readAll(context, engine);
  const run = async (seconds: number): Promise<number> => {
    const startedAt = performance.now();
    let rows = 0;
    let now = startedAt;
    for (; now - startedAt < seconds * 1000; now = performance.now()) {
      await scan();
      rows += ROWS;
    }
    return (rows / (now - startedAt)) * 1000;
  };
  await run(job.seconds * WARM_UP_SHARE);
  const rowsPerSecond = await run(job.seconds);
  await engine.close();
  return { firstMs, rowsPerSecond };
};

/** A record of Titan has this much beside its key and value. */
const RECORD_HEADER_BYTES = 24;

/**
 * What reading alone takes: one `fs.readSync` of a record's size at a random place in the data files, into
 * memory that is there already. No store that asks the system for each value can be faster in Node.
 */
export const runReadFloor: PhaseRun = async (context) => {
  const { job, random } = context;
  const size = RECORD_HEADER_BYTES + 16 + job.valueBytes;
  const files = readdirSync(job.directory)
    .filter((name) => name.endsWith(".data"))
    .map((name) => join(job.directory, name))
    .map((path) => ({ descriptor: openSync(path, "r"), slots: statSync(path).size / size - 1 }))
    .filter(({ slots }) => slots >= 1);
  const into = Buffer.alloc(size);
  const run = (seconds: number): number => {
    let elapsedMs = 0;
    let count = 0;
    while (elapsedMs < seconds * 1000) {
      const places = Array.from({ length: CHUNK_KEYS }, () => {
        const file = files[random.nextInt(files.length)];
        if (file === undefined) throw new Error("no data files to read");
        return { descriptor: file.descriptor, at: size * random.nextInt(Math.floor(file.slots)) };
      });
      let bytes = 0;
      const startedAt = performance.now();
      for (const { descriptor, at } of places) bytes += readSync(descriptor, into, 0, size, at);
      elapsedMs += performance.now() - startedAt;
      assertCount(bytes, CHUNK_KEYS * size, "bytes read");
      count += CHUNK_KEYS;
    }
    return (count / elapsedMs) * 1000;
  };
  run(job.seconds * WARM_UP_SHARE);
  const opsPerSecond = run(job.seconds);
  for (const { descriptor } of files) closeSync(descriptor);
  return { opsPerSecond };
};
