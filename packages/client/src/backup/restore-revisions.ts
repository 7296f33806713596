/**
 * Keeps revisions, and so fencing tokens, from going back. A backup cannot know the tokens that were
 * issued after it, by its cluster or by another one restored from it. But no shard sustains a
 * million writes per second, so all of them are below the current time in microseconds.
 */

import type { ClusterCalls } from "./cluster-calls.js";
import type { BackupManifest } from "./manifest.js";

const REVISIONS_PER_MS = 1_000;
/** The allowance for writes after the backup, where the clock is of no use. */
const FALLBACK_GAP = 2 ** 40;
const ADVICE = "reset the highest token that each fenced resource remembers";

/** May be repeated. @returns a warning if tokens can still go back */
export async function raiseRevisions(
  calls: ClusterCalls,
  { shards }: BackupManifest,
): Promise<string | undefined> {
  const highest = Math.max(0, ...shards.map(({ revision }) => revision));
  const byClock = calls.wallMs() * REVISIONS_PER_MS;
  const revisionFloor = byClock > highest ? byClock : highest + FALLBACK_GAP;
  const answer = await calls.write("restoreEntries", { keyspace: "", entries: [], revisionFloor });
  if (answer.revisionsRaised !== true) {
    return `fencing tokens may be lower than before, because the cluster is below feature level 4: ${ADVICE}`;
  }
  if (byClock > highest) return undefined;
  return `this machine's clock is behind that of an earlier restore: if this backup was restored before, fencing tokens may repeat, so ${ADVICE}`;
}
