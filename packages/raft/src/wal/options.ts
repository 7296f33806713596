/** The options of a log, and its observer. */

import { type Check, type OptionTable, resolveTable } from "@titan/platform/option-table";
import {
  checkObserver,
  checkOptions,
  describe,
  type Names,
  requireBoolean,
  requireType,
} from "../core/arguments.js";
import type { RaftWalError } from "./errors.js";
import { FRAME_OVERHEAD_BYTES } from "./frame.js";
import { SEGMENT_HEADER_BYTES } from "./segment-header.js";

const MIB = 1024 * 1024;
const MIN_SEGMENT_BYTES = 4096;
/** Offsets within a segment take 32 bits. */
const MAX_SEGMENT_BYTES = 2 ** 32 - 4096;

/** How long one append took. */
export interface AppendMeasure {
  /** Bytes written, over all batches that shared the write. */
  readonly bytes: number;
  readonly batches: number;
  /** 0 when write and sync were one step, which counts as the sync. */
  readonly writeMs: number;
  /** 0 when nothing had to be synced. */
  readonly syncMs: number;
}

/** A write or sync that has not returned. */
export interface WriteStall {
  readonly operation: "write" | "sync";
  readonly elapsedMs: number;
}

/** Receives the log's events. It must not throw, nor call back into the log. */
export interface WalObserver {
  onAppend?(measure: AppendMeasure): void;
  /**
   * Called every `stallMs` while a write or sync does not return, so that leaders can step down. A
   * blocking append is reported when it returns.
   */
  onStall?(stall: WriteStall): void;
  /** Called once, when the log starts to refuse all writes. */
  onPoisoned?(error: RaftWalError): void;
  /**
   * Garbage collection in the background failed; the log keeps working, but disk space is not
   * freed.
   */
  onCollectFailed?(error: unknown): void;
}

export interface RaftWalOptions {
  /**
   * Bytes of a segment file, made and filled with zeros ahead of use. Larger ones change less often;
   * smaller ones give space back in finer steps. From 4 KiB to 4 GiB. Files of another size stay
   * usable. @default 67_108_864 (64 MiB)
   */
  readonly segmentBytes?: number;
  /** Bytes of one batch, encoded. One frame must fit a segment. @default a quarter of a segment */
  readonly maxBatchBytes?: number;
  /** Bytes of batches that may wait for the disk. @default 67_108_864 (64 MiB) */
  readonly maxQueuedBytes?: number;
  /** Bytes of recent entries kept in memory, over all groups. @default 67_108_864 (64 MiB) */
  readonly cacheBytes?: number;
  /** The most entries kept in memory, over all groups. @default as many as fit `cacheBytes` */
  readonly cacheEntries?: number;
  /**
   * Bytes that the index may take: 20 per entry, and some room to grow. When it is full, entries
   * are refused until groups have been compacted, which a `RaftHost` does.
   * @default 536_870_912 (512 MiB)
   */
  readonly maxIndexBytes?: number;
  /** The limit of a snapshot's `data`, which only points to the state. @default 65_536 (64 KiB) */
  readonly maxSnapshotDataBytes?: number;
  /**
   * The oldest segment is rewritten when at most this share of it is live, from 0 to 1; also when
   * more bytes are dead in all than are live. @default 0.25
   */
  readonly rewriteLiveShare?: number;
  /** Collect garbage in the background. Without, call `collectGarbage`. @default true */
  readonly autoCollect?: boolean;
  /** Milliseconds after which a write counts as stalled. @default 1000 */
  readonly stallMs?: number;
  readonly observer?: WalObserver;
}

export type ResolvedWalOptions = Required<RaftWalOptions>;

export const WAL_OPTIONS = {
  segmentBytes: { default: 64 * MIB, check: within(MIN_SEGMENT_BYTES, MAX_SEGMENT_BYTES) },
  maxQueuedBytes: { default: 64 * MIB, check: within(1) },
  cacheBytes: { default: 64 * MIB, check: within(0) },
  cacheEntries: { default: Number.MAX_SAFE_INTEGER, check: within(0) },
  maxIndexBytes: { default: 512 * MIB, check: within(1) },
  maxSnapshotDataBytes: { default: 65_536, check: within(0) },
  rewriteLiveShare: { default: 0.25, check: requireShare },
  autoCollect: { default: true, check: requireBoolean },
  stallMs: { default: 1000, check: within(1, 2 ** 31 - 1) },
  observer: { default: {} },
  maxBatchBytes: {},
} satisfies OptionTable<RaftWalOptions>;

const OBSERVER_METHODS: Names<WalObserver> = {
  onAppend: true,
  onStall: true,
  onPoisoned: true,
  onCollectFailed: true,
};

/** @throws RangeError naming the option that is out of range */
export function resolveWalOptions(options: RaftWalOptions): ResolvedWalOptions {
  checkOptions("the log", options, WAL_OPTIONS);
  const merged = resolveTable(WAL_OPTIONS, options);
  checkObserver("the log's observer", merged.observer, OBSERVER_METHODS);
  const room = merged.segmentBytes - SEGMENT_HEADER_BYTES;
  const { maxBatchBytes = Math.floor(room / 4) } = options;
  within(2 * FRAME_OVERHEAD_BYTES, room)("maxBatchBytes", maxBatchBytes);
  return { ...merged, maxBatchBytes };
}

function within(min: number, max = Number.MAX_SAFE_INTEGER): Check<number> {
  return (name, value) => {
    if (Number.isSafeInteger(value) && value >= min && value <= max) return;
    throw new RangeError(
      `${name} must be an integer from ${min} to ${max}, not ${describe(value)}`,
    );
  };
}

function requireShare(name: string, value: number): void {
  requireType(name, value, "number");
  if (!(value >= 0 && value <= 1))
    throw new RangeError(`${name} must be from 0 to 1, not ${value}`);
}
