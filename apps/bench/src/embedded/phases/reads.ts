/** Point reads and scans. Each key is a fresh string, made before the clock runs. */

import { measure } from "../../load.js";
import { type Engine, PEER_CACHE_BYTES } from "../engines/engine.js";
import type { KeyChoice } from "../job.js";
import { scatteredZipf } from "../zipf.js";
import {
  assertCount,
  chunkRate,
  durationMs,
  type PhaseContext,
  type PhaseRun,
  valueCacheBytes,
  warmRate,
} from "./phase.js";

/** Reads between two checks of the clock. */
const CHUNK_KEYS = 8192;

/** `get` of present or missing keys. */
export const runRead: PhaseRun<"read"> = async (context, phase) => {
  const { job } = context;
  const engine = await context.open({
    valueCacheBytes: valueCacheBytes(job, phase.cache),
    readsWithDefaults: phase.cache === "default",
  });
  // A missing key counts as zero bytes.
  const length = phase.keys === "missing" ? 0 : job.valueBytes;
  const nextKeys = keyChunks(context, phase.keys);
  if (phase.cache === "all" || phase.cache === "default") await readAll(context, engine);
  const opsPerSecond = await chunkRate(job, nextKeys, async (keys) => {
    const bytes = await (phase.isAwaited === true ? awaitEach : readChunk)(engine, keys);
    assertCount(bytes, keys.length * length, "bytes read");
  });
  return { opsPerSecond };
};

function keyChunks({ job, keySpace, random }: PhaseContext, keys: KeyChoice) {
  const first = keys === "missing" ? job.keys : 0;
  const draw =
    keys === "zipf" ? scatteredZipf(job.keys, job.seed) : () => first + random.nextInt(job.keys);
  return (): string[] => Array.from({ length: CHUNK_KEYS }, () => keySpace.key(draw()));
}

/** Reads everything once, so that caches hold as much as they can. */
async function readAll({ job, keySpace }: PhaseContext, engine: Engine): Promise<void> {
  for (let first = 0; first < job.keys; first += CHUNK_KEYS) {
    await readChunk(engine, keySpace.keys(first, Math.min(CHUNK_KEYS, job.keys - first)));
  }
}

/** @returns the sum of the values' lengths */
async function readChunk(engine: Engine, keys: readonly string[]): Promise<number> {
  const { getSync } = engine;
  let bytes = 0;
  for (const key of keys) bytes += getSync(key)?.length ?? 0;
  return bytes;
}

async function awaitEach({ get }: Engine, keys: readonly string[]): Promise<number> {
  let bytes = 0;
  for (const key of keys) bytes += (await get?.(key))?.length ?? 0;
  return bytes;
}

const ROWS = 100;

/**
 * Measures scans of 100 rows from a random key. It times the first scan after opening, and then the
 * steady rate once all data has been read.
 */
export const runScan: PhaseRun<"scan"> = async (context) => {
  const { job, keySpace, random, open } = context;
  const engine = await open({ valueCacheBytes: PEER_CACHE_BYTES });
  // Start in the lower half of the key range, so that at least 100 rows follow.
  const start = () => `${random.nextInt(8).toString(16)}${keySpace.key(random.next()).slice(1)}`;
  const scan = async () => assertCount(await engine.scan(start(), ROWS), ROWS, "rows");
  const firstMs = await durationMs(scan);
  await readAll(context, engine);
  const opsPerSecond = await warmRate(job, (ms) => measure(scan, 1, ms));
  return { firstMs, rowsPerSecond: opsPerSecond * ROWS };
};
