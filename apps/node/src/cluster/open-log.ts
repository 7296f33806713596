/** Opens the log of all groups. */
import { RaftWal } from "@titan/raft/wal";
import type { DataKeys } from "../encryption/data-keys.js";
import { SEALED_GROWTH, sealedLog } from "../encryption/sealed-log.js";
import type { Logger } from "../logger.js";
import type { StorePorts } from "../store-ports.js";
import type { SyncableLog } from "./wal-sync.js";

const MIB = 1024 * 1024;
/** A segment takes four batches, and a batch the largest entry with room to spare. */
const LEAST_SEGMENT_BYTES = 16 * MIB;
const BATCHES_PER_SEGMENT = 4;
const BATCH_ROOM_BYTES = 64 * 1024;

export interface OpenLogDeps {
  readonly ports: StorePorts;
  readonly logger: Logger;
  /** Bytes of the largest command. */
  readonly maxEntryBytes: number;
  readonly keys: DataKeys | undefined;
}

/**
 * @returns the log itself, and the way to read and write entries, which encrypts if there are keys
 * @throws RaftWalError
 */
export async function openLog(
  path: string,
  { ports, logger, maxEntryBytes, keys }: OpenLogDeps,
): Promise<{ readonly wal: RaftWal; readonly logs: SyncableLog }> {
  const wanted = BATCHES_PER_SEGMENT * (maxEntryBytes + BATCH_ROOM_BYTES);
  const segmentBytes = Math.max(LEAST_SEGMENT_BYTES, Math.ceil(wanted / MIB) * MIB);
  const wal = await RaftWal.open(path, ports, {
    segmentBytes,
    ...(keys && { maxBatchBytes: (SEALED_GROWTH * segmentBytes) / BATCHES_PER_SEGMENT }),
    observer: {
      onCollectFailed: (error) => logger.warn({ error }, "old parts of the log were not removed"),
    },
  });
  return { wal, logs: keys === undefined ? wal : sealedLog(wal, keys) };
}
