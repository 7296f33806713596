/** Opens the Raft log of all groups, and syncs it as `--sync` says. */

import type { GroupLogs } from "@titan/raft";
import { type Clock, RaftWal } from "@titan/raft/wal";
import type { Logger } from "../model/logger.js";
import type { Settings } from "../model/settings/settings.js";
import type { StorePorts } from "../model/store-ports.js";
import type { DataKeys } from "../security/encryption/data-keys.js";
import { SEALED_GROWTH, type SyncableLog, sealedLog } from "../security/encryption/sealed-log.js";

const MIB = 1024 * 1024;
/** A segment must hold four batches, and a batch must hold the largest entry with room to spare. */
const LEAST_SEGMENT_BYTES = 16 * MIB;
const BATCHES_PER_SEGMENT = 4;
const BATCH_ROOM_BYTES = 64 * 1024;
/**
 * Entries that stay cached longer reach V8's old generation, which costs more than reading a few of
 * them from disk.
 */
const CACHED_ENTRIES = 8192;
/** The threshold is low, because checkpoints soon discard the oldest entries of busy shards anyway. */
const REWRITE_LIVE_SHARE = 1 / 32;

export interface OpenLogDeps {
  readonly ports: StorePorts;
  readonly logger: Logger;
  readonly maxEntryBytes: number;
  readonly cacheBytes?: number;
  readonly keys: DataKeys | undefined;
}

/**
 * @returns `wal`, the log itself, and `logs`, which reads and writes its entries and encrypts them
 *   if there are keys
 * @throws RaftWalError
 */
export async function openLog(
  path: string,
  { ports, logger, maxEntryBytes, keys, cacheBytes }: OpenLogDeps,
): Promise<{ readonly wal: RaftWal; readonly logs: SyncableLog }> {
  const wanted = BATCHES_PER_SEGMENT * (maxEntryBytes + BATCH_ROOM_BYTES);
  const segmentBytes = Math.max(LEAST_SEGMENT_BYTES, Math.ceil(wanted / MIB) * MIB);
  const wal = await RaftWal.open(path, ports, {
    segmentBytes,
    cacheEntries: CACHED_ENTRIES,
    ...(cacheBytes !== undefined && { cacheBytes }),
    rewriteLiveShare: REWRITE_LIVE_SHARE,
    ...(keys && { maxBatchBytes: (SEALED_GROWTH * segmentBytes) / BATCHES_PER_SEGMENT }),
    observer: {
      onCollectFailed: (error) => logger.warn({ error }, "could not remove old log segments"),
    },
  });
  return { wal, logs: keys === undefined ? wal : sealedLog(wal, keys) };
}

interface LogSync {
  readonly logs: GroupLogs;
  /** Cancels the timer and syncs the log. @throws the log's error */
  close(): Promise<void>;
}

/**
 * Applies `--sync` to the log. With `interval` and `never`, appends are answered before they are
 * durable. Raft relies on acknowledged entries staying, so a power cut, in the worst case even of
 * one machine, can then lose answered writes. The crash of a process loses nothing.
 * @param mustSync whether to sync in any mode
 * @param onFailed called when a timed sync fails; the log then refuses every append as well
 */
export function withLogSync(
  log: SyncableLog,
  { sync: mode, syncInterval }: Pick<Settings, "sync" | "syncInterval">,
  clock: Clock,
  mustSync: () => boolean,
  onFailed: (error: unknown) => void,
): LogSync {
  if (mode === "always") return { logs: log, close: () => Promise.resolve() };
  let cancelTimer: (() => void) | undefined;
  let isClosed = false;
  const syncNow = (): void => {
    // The log runs one sync at a time; what is written meanwhile starts the timer again.
    cancelTimer = undefined;
    log.sync().catch((error: unknown) => {
      if (!isClosed) onFailed(error);
    });
  };
  const logs: GroupLogs = {
    get maxBatchBytes() {
      return log.maxBatchBytes;
    },
    bindTo: async (nodeId) => log.bindTo?.(nodeId),
    groupIds: () => log.groupIds(),
    storage: (group) => log.storage(group),
    append: (updates, { sync }) => {
      if (mustSync()) return log.append(updates, { sync });
      const isDue = sync && mode === "interval" && !isClosed;
      if (isDue) cancelTimer ??= clock.schedule(syncInterval, syncNow);
      return log.append(updates, { sync: false });
    },
  };
  return {
    logs,
    close: async () => {
      isClosed = true;
      cancelTimer?.();
      await log.sync();
    },
  };
}
