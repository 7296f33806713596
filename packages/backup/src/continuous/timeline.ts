/**
 * Finds the *pauses* of a feed, and builds the errors for moments that cannot be restored.
 *
 * For example, a follower is stopped from 10:00 to 10:05 while keys change. Its next delta has all
 * those changes, but not their times. So 10:00 and 10:05 can be restored, but no moment in between.
 */

import { BackupError, mismatch } from "../model/errors.js";
import type { FeedInterval } from "../model/feed-options.js";
import type { CutRecord, FeedStore } from "./feed-store.js";

/** A cut may be this much later than its interval without counting as a pause. */
export const MAX_LAG_MS = 5_000;
/** Replaces `MAX_LAG_MS` if the follower's process was suspended. */
export const STALL_MS = 2_000;
/** Replaces `MAX_LAG_MS` if the follower kept running while all nodes restarted. */
export const RESTART_MS = 15_000;

export const HALF_RESTORED =
  "a restore into the original cluster was unfinished at this moment, so it may have only a part of the keys";

export function isoOf(timeMs: number): string {
  return new Date(timeMs).toISOString();
}

/**
 * Whether this cut came late, and keys changed in the meantime. A change of the keyspaces counts
 * too, because a delta omits the keys of a dropped keyspace.
 */
export function endsPause(record: CutRecord): boolean {
  const { cut, previous, hasOtherKeyspaces, maxLagMs = MAX_LAG_MS } = record;
  const silentMs = cut.timeMs - (previous?.throughMs ?? cut.timeMs);
  return (cut.changes > 0 || hasOtherKeyspaces === true) && silentMs > cut.intervalMs + maxLagMs;
}

/** The last cut up to this one that may end a pause. Release 0.2.0 recorded only restarts. */
export function lastResumption(record: CutRecord): number {
  if (endsPause(record)) return record.cut.sequence;
  return Math.min(record.cut.sequence, record.resumedAt ?? record.writer.since);
}

/** The pauses between two cuts of one run, oldest first. It reads two records for each. */
export async function pausesIn(
  store: FeedStore,
  { first, last }: { first: CutRecord; last: CutRecord },
): Promise<FeedInterval[]> {
  const pauses: FeedInterval[] = [];
  let record: CutRecord | undefined = last;
  while (record !== undefined && lastResumption(record) > first.cut.sequence) {
    const sequence = lastResumption(record);
    const resumed = await store.readableCut(sequence);
    if (resumed?.previous !== undefined && endsPause(resumed))
      pauses.unshift({ from: isoOf(resumed.previous.throughMs), to: isoOf(resumed.cut.timeMs) });
    record = await store.readableCut(sequence - 1);
  }
  return pauses;
}

/** Adds the last restorable time to an error about damage. */
export function withLastMoment(cause: BackupError, goodMs: number): BackupError {
  const message = `${cause.message}. The last moment before the damage is ${isoOf(goodMs)}`;
  return new BackupError(cause.code, message, { cause });
}

export function notCovered(location: string, all: readonly FeedInterval[], atMs: number): Error {
  if (all.length === 0) {
    const message = `${location} has no moment to restore yet: its first full backup is unfinished`;
    return new BackupError("BACKUP_INCOMPLETE", message);
  }
  const from = all.findLast((one) => Date.parse(one.to) < atMs)?.to;
  const to = all.find((one) => Date.parse(one.from) > atMs)?.from;
  const time = isoOf(atMs);
  if (to === undefined) {
    return mismatch(
      `${time} is after the end of ${location}: the latest time that works is ${from}`,
    );
  }
  if (from === undefined) {
    return mismatch(
      `${time} is before the start of ${location}: the earliest time that works is ${to}`,
    );
  }
  return mismatch(
    `${time} is in a gap of ${location}: the nearest times that work are ${from} and ${to}`,
  );
}
