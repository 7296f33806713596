/**
 * Keeps revisions, and so fencing tokens, from decreasing after a restore. A backup cannot know the
 * tokens that were issued after it, by its cluster or by another one restored from it. But no shard
 * sustains a million writes per second, so every such token is below the current time in
 * microseconds.
 */

import type { GetStatusResponse } from "@titan/proto";
import type { ClusterCalls } from "../model/cluster-calls.js";
import type { RestoreSource } from "./restore-source.js";

const REVISIONS_PER_MS = 1_000;
/**
 * The margin for writes after the backup, used when the clock is not ahead of the backup's
 * revisions.
 */
const FALLBACK_GAP = 2 ** 40;
const ADVICE = "reset the highest token that each fenced resource remembers";
/** The clocks of the old cluster may be this far ahead without a warning. */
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

/**
 * Raises the cluster's revisions. It is safe to repeat.
 * @returns a warning if tokens can still decrease
 */
export async function raiseRevisions(
  calls: ClusterCalls,
  { manifest: { shards, startedAt }, revision: reached }: RestoreSource,
  nodeTimeMs: number,
  minToken: number | undefined,
): Promise<string | undefined> {
  const highest = Math.max(reached, ...shards.map(({ revision }) => revision));
  const saved = { highest, savedAtMs: Date.parse(startedAt) };
  const nowMs = Math.max(calls.wallMs(), nodeTimeMs);
  const { revisionFloor, warning } = revisionFloorOf(saved, nowMs, minToken);
  await calls.write("restoreEntries", { keyspace: "", entries: [], revisionFloor });
  return warning;
}

/**
 * Computes the revision from which a restored cluster continues.
 * @param saved the original cluster's highest revision, and when it was recorded
 */
export function revisionFloorOf(
  { highest, savedAtMs }: { readonly highest: number; readonly savedAtMs: number },
  nowMs: number,
  minToken: number | undefined,
): { readonly revisionFloor: number; readonly warning?: string } {
  const byClock = nowMs * REVISIONS_PER_MS;
  const estimate = byClock > highest ? byClock : highest + FALLBACK_GAP;
  const revisionFloor = Math.max(estimate, (minToken ?? 0) + 1);
  const isBehind = byClock <= highest || nowMs + TOLERANCE_MS < savedAtMs;
  if (!isBehind || minToken !== undefined) return { revisionFloor };
  const warning = `every clock is behind that of the backup or of an earlier restore: if this cluster's data was restored before, fencing tokens may repeat, so ${ADVICE}`;
  return { revisionFloor, warning };
}
