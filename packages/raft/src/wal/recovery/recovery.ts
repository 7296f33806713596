/**
 * Reads the log, refuses a damaged one, discards a torn tail, and makes all that it found durable.
 * The page cache may show bytes that a failed fsync marked clean without writing them, so the
 * frames that no later frame proves durable are written again.
 */

import { isOutOfDescriptors, syncNames, unlinkIfPresent } from "@titan/platform";
import { ActiveSegment } from "../active-segment.js";
import type { WalContext } from "../context.js";
import { type DamageReport, describeDamage, region } from "../damage.js";
import { RaftWalError, toShortage } from "../errors.js";
import { type LogId, SEGMENT_HEADER_BYTES } from "../segment-header.js";
import { type PreparedSegment, SegmentPreparer } from "../segment-preparer.js";
import { readIdentity, writeIdentity } from "./log-identity.js";
import { type LogTail, scanLog } from "./log-scanner.js";
import { closeAll, openSegments, type SegmentSet } from "./segment-reader.js";

const CHUNK_BYTES = 1024 * 1024;

/** A summary of the recovery that ran when the log was opened. */
export interface RecoveryReport {
  readonly segments: number;
  readonly frames: number;
  readonly groups: number;
  readonly entries: number;
  /** Bytes of batches that a crash had torn before they were durable, now gone. */
  readonly tornBytes: number;
  /** Segment files removed because nothing needs them. */
  readonly segmentsRemoved: number;
}

export interface Recovered {
  readonly logId: LogId;
  readonly active: ActiveSegment;
  readonly preparer: SegmentPreparer;
  readonly report: RecoveryReport;
}

/** @throws RaftWalError; a failed recovery loses nothing that was on disk */
export async function recover(context: WalContext): Promise<Recovered> {
  const { fileSystem, random, directory } = context;
  await removeDrafts(context);
  const identity = await readIdentity(fileSystem, directory);
  const set = await openSegments(fileSystem, directory, identity);
  let recovered: Recovered | undefined;
  try {
    const isNew = set.readers.length === 0 && set.broken.length === 0;
    if (isNew && identity !== undefined) {
      const regions = [region(1, 0, 0, "all segment files are missing")];
      throw damaged(directory, { regions, lost: [] });
    }
    const word = () => random.nextInt(2 ** 32);
    const logId = set.logId ?? [word(), word()];
    recovered = isNew ? await create(context, logId) : await reopen(context, set, logId);
    if (identity === undefined) await writeIdentity(fileSystem, directory, logId);
    return recovered;
  } catch (error) {
    await recovered?.active.close().catch(() => undefined);
    throw error;
  } finally {
    await closeAll(set.readers);
  }
}

async function create(context: WalContext, logId: LogId): Promise<Recovered> {
  const preparer = new SegmentPreparer(context, logId, 1);
  const prepared = await preparer.take();
  context.files.add(prepared.segment);
  const start = { offset: SEGMENT_HEADER_BYTES, sequence: 1, digest: 0, framesBefore: 0 };
  return {
    logId,
    active: new ActiveSegment(context, prepared, { ...start, firstSegment: 1 }),
    preparer,
    report: { segments: 1, frames: 0, groups: 0, entries: 0, tornBytes: 0, segmentsRemoved: 0 },
  };
}

async function reopen(context: WalContext, set: SegmentSet, logId: LogId): Promise<Recovered> {
  const { fileSystem, logs, files, directory } = context;
  const scan = await scanLog(
    set,
    (segment, frame) => logs.replay(segment, frame),
    () => logs.clear(),
  );
  const lost = logs.lostEntries(scan.lost);
  const { tail } = scan;
  if (scan.regions.length > 0 || lost.length > 0 || tail === undefined) {
    throw damaged(directory, { regions: scan.regions, lost });
  }
  const isNeeded = (number: number) => number >= scan.firstSegment && number <= tail.segment;
  for (const { number, header } of set.readers) {
    if (isNeeded(number)) files.add({ number, bytes: header.bytes, salt: header.salt });
  }
  // The tail says which files are no longer needed, so make it durable before deleting them.
  const prepared = await reviveTail(context, set, tail);
  const unneeded = set.readers.map(({ number }) => number).filter((number) => !isNeeded(number));
  try {
    for (const number of unneeded) {
      if (logs.live.of(number) > 0) throw new Error(`assertion: segment ${number} is live`);
      await unlinkIfPresent(fileSystem, files.pathOf(number));
    }
    await guard(context, "sync", directory, () => syncNames(fileSystem, directory));
  } catch (error) {
    await prepared.handle.close().catch(() => undefined);
    throw error;
  }
  const position = { ...tail, firstSegment: scan.firstSegment };
  return {
    logId,
    active: new ActiveSegment(context, prepared, position),
    preparer: new SegmentPreparer(context, logId, tail.segment + 1),
    report: {
      segments: files.count,
      frames: scan.frames,
      groups: logs.byGroup.size,
      entries: logs.entryCount,
      tornBytes: tail.contentEnd - tail.offset,
      segmentsRemoved: unneeded.length,
    },
  };
}

/**
 * Rewrites the frames at the end of the log that are not proven durable, overwrites the torn data
 * after them with zeros, and syncs.
 */
async function reviveTail(
  context: WalContext,
  set: SegmentSet,
  tail: LogTail,
): Promise<PreparedSegment> {
  const reader = set.readers.find(({ number }) => number === tail.segment);
  const segment = context.files.get(tail.segment);
  if (reader === undefined || segment === undefined) throw new Error("assertion: no tail segment");
  const path = context.files.pathOf(tail.segment);
  const handle = await context.fileSystem.open(path, "read-write");
  try {
    await guard(context, "write", path, async () => {
      for (let at = tail.syncedOffset; at < tail.offset; at += CHUNK_BYTES) {
        await handle.write(await reader.bytes(at, Math.min(CHUNK_BYTES, tail.offset - at)), at);
      }
      for (let at = tail.offset; at < tail.contentEnd; at += CHUNK_BYTES) {
        await handle.write(Buffer.alloc(Math.min(CHUNK_BYTES, tail.contentEnd - at)), at);
      }
    });
    await guard(context, "sync", path, () => handle.sync());
    return { segment, handle };
  } catch (error) {
    await handle.close().catch(() => undefined);
    throw error;
  }
}

/** Removes the files that a crash left half made. */
async function removeDrafts({ fileSystem, directory }: WalContext): Promise<void> {
  for (const name of await fileSystem.list(directory)) {
    if (!/^raft-(\d{10}\.wal|wal\.id)\.new$/.test(name)) continue;
    await unlinkIfPresent(fileSystem, fileSystem.join(directory, name));
  }
}

async function guard(
  context: WalContext,
  action: "write" | "sync",
  file: string,
  run: () => Promise<unknown>,
): Promise<void> {
  try {
    await run();
  } catch (error) {
    const mayPass = action === "write" || isOutOfDescriptors(error);
    const shortage = mayPass ? toShortage(error, file) : undefined;
    throw shortage ?? context.health.poison(action, file, error);
  }
}

function damaged(directory: string, damage: DamageReport): RaftWalError {
  const message = `the log in ${directory} is damaged: ${describeDamage(damage)}`;
  return new RaftWalError({ code: "RAFT_WAL_DAMAGED", message, damage });
}
