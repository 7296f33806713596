/** The memory settings, and how `--max-memory` is divided (docs/operate/sizing.md). */

import { memoryLimit } from "@titan/platform";
import type { z } from "zod";
import { byteSize, choice, MiB, number, setting, wholeNumber } from "./value-types.js";

export const MIN_MEMORY_BYTES = 384 * MiB;
/** The baseline memory of a process: the runtime, the code and an idle heap. */
const PROCESS_BYTES = 128 * MiB;
/** The replicas that the baseline includes, and the memory of each further one while it is empty. */
const BASELINE_REPLICAS = 16;
const REPLICA_BYTES = 0.4 * MiB;
/** The share of a disk index's budget that the stores give to their active memtables. */
const MEMTABLE_SHARE = 0.16;

export const MEMORY_SETTINGS = {
  maxMemory: setting(
    byteSize(MIN_MEMORY_BYTES, 1024 ** 5).optional(),
    "SIZE",
    "Memory for the whole process, which sizes the index, caches and buffers. Calls with large values queue for their share of it. Near this limit, the node shrinks its caches and slows writes. [default: the machine's or container's memory]",
  ),
  index: setting(
    choice("memory", "disk").optional(),
    "MODE",
    "Where the key index is kept: memory is fastest, and disk holds more keys than fit in memory. A change converts the node's data at startup. [default: the node's previous mode, or memory for a new node]",
  ),
  indexMemtableBytes: setting(
    byteSize(64 * 1024, 1024 * MiB).optional(),
    "SIZE",
    "Size at which a shard's memtable is flushed with --index disk. All memtables together keep to their share of --max-memory. [default: 32768 changes, at most 20MiB]",
  ),
  indexFilterBits: setting(
    wholeNumber(1, 32).optional(),
    "COUNT",
    "Bits per key in new Bloom filters with --index disk. More bits avoid more reads and take more cache. [default: 11]",
  ),
  indexFalsePositiveRate: setting(
    number(0.001, 0.5).optional(),
    "FRACTION",
    "Target rate of false positives in new Bloom filters with --index disk, from 0.001 to 0.5. It cannot be combined with --index-filter-bits. [default: about 0.007]",
  ),
  indexCompactionStrategy: setting(
    choice("mixed", "levelled", "size-tiered").optional(),
    "STRATEGY",
    "How the index is compacted with --index disk: levelled favours lookups, size-tiered writes least, and mixed is size-tiered in the upper levels only. [default: mixed]",
  ),
  indexLevelGrowth: setting(
    wholeNumber(2, 100).optional(),
    "COUNT",
    "Size ratio between two levelled levels with --index disk. A higher ratio means fewer levels and more writing. [default: 10]",
  ),
  indexMaxLevels: setting(
    wholeNumber(2, 32).optional(),
    "COUNT",
    "Maximum number of levels with --index disk. The last level has no size limit. [default: no limit]",
  ),
  indexCompactionThreshold: setting(
    wholeNumber(2, 16).optional(),
    "COUNT",
    "Number of tiers at which an upper level is compacted with --index disk. More tiers mean less writing and slower lookups. [default: 4]",
  ),
  maxKeyMemory: setting(
    byteSize(MiB, 1024 ** 4).optional(),
    "SIZE",
    "Maximum memory for the key index with --index memory. Above it, writes that add keys are rejected with INDEX_FULL. [default: half of --max-memory]",
  ),
  cacheBytes: setting(
    byteSize(0, 4096 * MiB).optional(),
    "SIZE",
    "Size of the read cache, shared by all shards of the node. 0 disables it. [default: 1/16 of --max-memory, at most 1GiB]",
  ),
  maxRequestBytes: setting(
    byteSize(1, 4096 * MiB).optional(),
    "SIZE",
    "Maximum total size of the keys and values of all writes in flight. [default: 1/16 of --max-memory, at most 256MiB]",
  ),
};

type MemorySettings = z.output<z.ZodObject<typeof MEMORY_SETTINGS>>;

export type MemoryPlan = Readonly<ReturnType<typeof memoryPlanOf>>;

export function memoryPlanOf(settings: MemorySettings, machineBytes: number = memoryLimit()) {
  const maxBytes = Math.min(settings.maxMemory ?? Infinity, machineBytes);
  const share = (divisor: number, max = Infinity) => Math.min(max, Math.floor(maxBytes / divisor));
  return {
    maxBytes,
    /** The limit of an index in memory. */
    keyBytes: settings.maxKeyMemory ?? share(2),
    /** The memtables and block cache of an index on disk. */
    indexBytes: Math.max(8 * MiB, Math.floor((maxBytes - PROCESS_BYTES) / 4)),
    cacheBytes: settings.cacheBytes ?? share(16, 1024 * MiB),
    requestBytes: settings.maxRequestBytes ?? share(16, 256 * MiB),
    /**
     * This limit applies separately to the log cache, the large values kept for watches, and the
     * tombstones that are marked for collection.
     */
    bufferBytes: share(32, 64 * MiB),
  };
}

/** Returns the limits on the memory that a node's calls may hold, and on its watches. */
export function callPlanOf({ maxBytes }: MemoryPlan) {
  return {
    /** The values that clients' calls have read and not yet sent. */
    answerBytes: Math.floor(maxBytes / 10),
    /** The same for the calls of other nodes. */
    peerAnswerBytes: Math.floor(maxBytes / 20),
    /**
     * The memory for the pages that all scans read ahead. It excludes values larger than a page.
     */
    scanBytes: Math.floor(maxBytes / 16),
    /** How many watches may be open. */
    watches: Math.max(4096, Math.min(65_536, Math.floor(maxBytes / (256 * 1024)))),
  };
}

/**
 * Sizes the watch history of a node. A node with fewer than 16 `replicas` gets the same budget as
 * one with 16.
 */
export function historyPlanOf({ maxBytes }: MemoryPlan, replicas: number) {
  const shares = Math.max(16, replicas);
  const bytes = Math.min(shares * 4 * MiB, Math.floor(maxBytes / 16));
  return { changes: shares * 16_384, bytes: Math.max(bytes, (replicas * MiB) / 4) };
}

/**
 * The fraction of their planned sizes that is left for the caches and calls of a node, once its
 * `replicas` have their own memory.
 */
export function shareBesideReplicas({ maxBytes }: MemoryPlan, replicas: number): number {
  const replicaBytes = Math.max(0, replicas - BASELINE_REPLICAS) * REPLICA_BYTES;
  return Math.max(0, 1 - replicaBytes / Math.max(1, maxBytes - PROCESS_BYTES));
}

/** The limits of one replica on a node that has `replicas` of them. */
export function replicaPlanOf({ maxBytes }: MemoryPlan, replicas: number) {
  const share = (divisor: number, min: number, max: number) =>
    Math.max(min, Math.min(max, Math.floor(maxBytes / divisor / Math.max(1, replicas))));
  return {
    /**
     * This limit applies separately to the entries being applied, and those in flight to one
     * follower.
     */
    windowBytes: share(32, MiB / 2, 8 * MiB),
  };
}

export function indexConflict(settings: MemorySettings): string | undefined {
  const { indexFilterBits, indexFalsePositiveRate } = settings;
  if (indexFilterBits === undefined || indexFalsePositiveRate === undefined) return undefined;
  return "--index-filter-bits and --index-false-positive-rate are mutually exclusive: both set the size of the Bloom filters";
}

export function memoryWarnings(
  settings: MemorySettings,
  machineBytes: number = memoryLimit(),
): string[] {
  const { maxMemory = 0, maxKeyMemory = 0, cacheBytes = 0, maxRequestBytes = 0 } = settings;
  const { maxBytes, indexBytes } = memoryPlanOf(settings, machineBytes);
  const size = `${Math.floor(maxBytes / MiB)}MiB`;
  const warnings: string[] = [];
  if (maxMemory > machineBytes)
    warnings.push(`--max-memory exceeds the memory of the machine or container; using ${size}`);
  if (maxBytes < MIN_MEMORY_BYTES) {
    warnings.push(
      `the machine or container has ${size} of memory, and a node needs ${MIN_MEMORY_BYTES / MiB}MiB under load`,
    );
  } else if (maxKeyMemory + cacheBytes + maxRequestBytes > maxBytes - PROCESS_BYTES) {
    warnings.push(
      `--max-key-memory, --cache-bytes and --max-request-bytes leave the process too little of --max-memory (${size})`,
    );
  }
  const memtableBytes = indexBytes * MEMTABLE_SHARE;
  if ((settings.indexMemtableBytes ?? 0) > memtableBytes) {
    warnings.push(
      `--index-memtable-bytes exceeds the ${(memtableBytes / MiB).toFixed(1)}MiB that --max-memory (${size}) leaves for all memtables, so they are flushed earlier`,
    );
  }
  if (settings.index === "memory") {
    const given = {
      "--index-memtable-bytes": settings.indexMemtableBytes,
      "--index-filter-bits": settings.indexFilterBits,
      "--index-false-positive-rate": settings.indexFalsePositiveRate,
      "--index-compaction-strategy": settings.indexCompactionStrategy,
      "--index-level-growth": settings.indexLevelGrowth,
      "--index-max-levels": settings.indexMaxLevels,
      "--index-compaction-threshold": settings.indexCompactionThreshold,
    };
    for (const [flag, value] of Object.entries(given))
      if (value !== undefined) warnings.push(`${flag} has no effect with --index memory`);
  } else if (
    settings.indexCompactionStrategy === "size-tiered" &&
    settings.indexLevelGrowth !== undefined
  ) {
    warnings.push(
      "--index-level-growth has no effect with --index-compaction-strategy size-tiered, whose levels grow by --index-compaction-threshold",
    );
  }
  return warnings;
}
