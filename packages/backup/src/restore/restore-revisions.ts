/**
 * Keeps revisions, and so fencing tokens, from decreasing after a restore. A backup cannot know the
 * tokens that were issued after it, by its cluster or by another one restored from it. But no shard
 * sustains a million writes per second, so every such token is below the current time in
 * microseconds.
 */

import type { GetStatusResponse } from "@titan/proto";
import { mismatch } from "../model/errors.js";
import type { RestoreSource } from "./restore-source.js";

/** The original cluster's highest revision, and when it was recorded. */
interface Saved {
  readonly highest: number;
  readonly savedAtMs: number;
}

const REVISIONS_PER_MS = 1_000;
/**
 * The margin for writes after the backup, used when the clock is not ahead of the backup's
 * revisions.
 */
const FALLBACK_GAP = 2 ** 40;
/** The clocks of the old cluster may be this far ahead without a refusal. */
const TOLERANCE_MS = 60_000;
/** The server's limit on revisions, less one. */
const MAX_MIN_TOKEN = 8e15 - 1;

export function checkMinToken(minToken = 0): void {
  if (Number.isInteger(minToken) && minToken >= 0 && minToken <= MAX_MIN_TOKEN) return;
  throw new RangeError(`minToken must be an integer from 0 to ${MAX_MIN_TOKEN}`);
}

/** The latest time on any node. One clock that is behind must not lower the tokens. */
export function latestNodeTime({ cluster }: GetStatusResponse, ownMs = 0): number {
  const offsets = cluster?.nodes.map(({ clockOffsetMs }) => clockOffsetMs) ?? [];
  return ownMs + Math.max(0, ...offsets);
}

export function savedRevision({ manifest: { shards, startedAt }, revision }: RestoreSource): Saved {
  const highest = Math.max(revision, ...shards.map((shard) => shard.revision));
  return { highest, savedAtMs: Date.parse(startedAt) };
}

/**
 * Computes the revision from which a restored cluster continues.
 * @throws BackupError `BACKUP_MISMATCH` if the clocks are behind, and there is no `minToken`
 */
export function revisionFloorOf(
  { highest, savedAtMs }: Saved,
  nowMs: number,
  minToken: number | undefined,
): number {
  const byClock = nowMs * REVISIONS_PER_MS;
  const isBehind = byClock <= highest || nowMs + TOLERANCE_MS < savedAtMs;
  if (isBehind && minToken === undefined) {
    throw mismatch(
      "every clock is behind that of the backup or of an earlier restore, so fencing tokens could repeat: correct the clocks, or pass the highest token that a fenced resource has seen as --min-token (0 if there is none)",
    );
  }
  const estimate = byClock > highest ? byClock : highest + FALLBACK_GAP;
  return Math.max(estimate, (minToken ?? 0) + 1);
}
