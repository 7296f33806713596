/** Verifies or dumps a log without opening or locking it. */

import { requireType } from "../../core/arguments.js";
import { checkInspection } from "../arguments.js";
import type { DamageReport } from "../damage.js";
import { RaftWalError, toReadError } from "../errors.js";
import { LogsByGroup } from "../logs-by-group.js";
import type { FileSystem } from "../ports.js";
import type { WalRecord } from "../record.js";
import { readIdentity } from "../recovery/log-identity.js";
import { type OnFrame, type ScanResult, scanLog } from "../recovery/log-scanner.js";
import { closeAll, openSegments } from "../recovery/segment-reader.js";
import { SegmentFiles } from "../segment-files.js";

/** What a log holds, and what is wrong with it. */
export interface VerifyReport {
  readonly isIntact: boolean;
  readonly damage: DamageReport;
  readonly firstSegment: number;
  readonly segments: number;
  readonly frames: number;
  readonly records: number;
  readonly groups: number;
  readonly entries: number;
  /** The bytes of records that are still needed. */
  readonly liveBytes: number;
  /** The bytes after the last whole frame, which the next open will discard. */
  readonly tornBytes: number;
}

/** One record and where it stands. */
export interface DumpedRecord {
  readonly segment: number;
  readonly offset: number;
  /** Sequence number of its frame. */
  readonly frame: number;
  /** The record's data are valid only until the callback has settled. */
  readonly record: WalRecord;
}

/**
 * Checks every checksum and that no entry is missing. Memory grows with the index, not with the data.
 * The log may be open elsewhere; its end may then look torn.
 * @throws RaftWalError `RAFT_WAL_READ_FAILED`, `RAFT_WAL_NEWER_FORMAT`
 */
export async function verifyWal(fileSystem: FileSystem, directory: string): Promise<VerifyReport> {
  checkInspection(fileSystem, directory);
  const logs = new LogsByGroup(new SegmentFiles(fileSystem, directory));
  let records = 0;
  const onFrame: OnFrame = (segment, frame) => {
    records += frame.records.length;
    return logs.replay(segment, frame);
  };
  const restart = () => {
    records = 0;
    logs.clear();
  };
  const { scan, segments } = await scanDirectory(fileSystem, directory, onFrame, restart);
  const damage = { regions: scan.regions, lost: logs.lostEntries(scan.lost) };
  const isIntact = damage.regions.length + damage.lost.length === 0 && scan.tail !== undefined;
  return {
    isIntact,
    damage,
    firstSegment: scan.firstSegment,
    segments,
    frames: scan.frames,
    records,
    groups: logs.byGroup.size,
    entries: logs.entryCount,
    liveBytes: logs.live.total,
    tornBytes: scan.tail === undefined ? 0 : scan.tail.contentEnd - scan.tail.offset,
  };
}

/**
 * Hands out every readable record in the order of writing, live or not, and skips damage.
 * @throws RaftWalError as {@link verifyWal}
 */
export async function dumpWal(
  fileSystem: FileSystem,
  directory: string,
  onRecord: (item: DumpedRecord) => void | Promise<void>,
): Promise<void> {
  checkInspection(fileSystem, directory);
  requireType("onRecord", onRecord, "function");
  await scanDirectory(fileSystem, directory, async (segment, frame) => {
    const { sequence } = frame.header;
    for (const { record, offset } of frame.records) {
      await onRecord({ segment, offset: frame.offset + offset, frame: sequence, record });
    }
    return undefined;
  });
}

async function scanDirectory(
  fileSystem: FileSystem,
  directory: string,
  onFrame: OnFrame,
  restart?: () => void,
): Promise<{ readonly scan: ScanResult; readonly segments: number }> {
  try {
    const identity = await readIdentity(fileSystem, directory);
    const set = await openSegments(fileSystem, directory, identity);
    try {
      const segments = set.readers.length + set.broken.length;
      if (segments === 0) {
        const message = `${directory} contains no segments`;
        throw new RaftWalError({ code: "RAFT_WAL_READ_FAILED", message });
      }
      return { scan: await scanLog(set, onFrame, restart), segments };
    } finally {
      await closeAll(set.readers);
    }
  } catch (error) {
    throw toReadError(error, directory);
  }
}
