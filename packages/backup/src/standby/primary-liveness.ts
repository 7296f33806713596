/**
 * Checks that the primary cluster has stopped before its standby is promoted, so that the two never
 * both accept writes. `checkNodesStopped` tries to reach the primary's nodes, and `checkStopped` watches
 * whether its continuous backup still grows.
 *
 * The *follower* is the process that writes that backup. At each interval it stores a *cut*: a
 * consistent point in time across all shards, with the changes that lead up to it.
 */

import { onTimeoutOrAbort, reasonOf } from "@titan/platform";
import { type FeedStore, type IdleRecord, unlessDamaged } from "../continuous/feed-store.js";
import type { FeedCut } from "../continuous/types.js";
import { DELTAS, deltaName, IDLE_FILE, MAX_ENDPOINTS } from "../format/feed-names.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import type { Probe } from "../model/connection.js";
import { mismatch } from "../model/errors.js";
import { readObject } from "../model/storage.js";

/**
 * Writes to the backup are ignored for this long, since the follower may still be storing its last cut.
 */
const SETTLE_MS = 500;
const QUIET = { intervals: 2.5, minMs: 2_500, maxMs: 15_000 };
const POLL_MS = 250;
const PROBE_MS = 2_000;
const ADVICE = "stop the primary and its follower first, or use --force";
const STATE_IT =
  "make sure that it is stopped or that no client can reach it, and then add --primary-is-stopped (SDK: primaryIsStopped)";
const REFUSED = /^connect ECONNREFUSED\b/;

interface Primary {
  readonly clusterId: string;
  readonly endpoints: readonly string[];
}

/**
 * Checks that the primary's nodes have stopped. An idle backup is not enough evidence, since only its
 * follower may have stopped. Nor is silence: only a refused connection shows that a machine is
 * reachable and runs no node.
 * @param isStated whether the operator has stated that the primary is stopped
 * @throws BackupError `BACKUP_MISMATCH` if a node answers, or if one may be running and nothing is stated
 */
export async function checkNodesStopped(
  calls: ClusterCalls,
  primary: Primary,
  isStated: boolean,
): Promise<void> {
  const { clusterId } = primary;
  const endpoints = primary.endpoints.slice(0, MAX_ENDPOINTS);
  const probe = calls.connection.openProbe(PROBE_MS);
  if (probe === undefined || endpoints.length === 0) {
    if (isStated) return;
    throw mismatch(`the primary cannot be asked whether it is running: ${STATE_IT}`);
  }
  const { signal } = calls.options;
  const end = new AbortController();
  const cancel = onTimeoutOrAbort(calls.clock, PROBE_MS, signal, () => end.abort());
  // Report each node's error, so that a rejected certificate is not mistaken for a stopped node.
  const doubts = new Map(endpoints.map((address) => [address, "no answer"]));
  const ask = (address: string): Promise<string> =>
    askNode(probe, address, clusterId, end.signal).catch((error: unknown) => {
      if (REFUSED.test(reasonOf(error))) doubts.delete(address);
      else if (!end.signal.aborted) doubts.set(address, reasonOf(error));
      throw error;
    });
  const running = await Promise.any(endpoints.map(ask)).catch(() => undefined);
  cancel();
  end.abort();
  signal?.throwIfAborted();
  if (running !== undefined) {
    throw mismatch(
      `the primary is running at ${running}, and both clusters would accept writes: stop its nodes first, or use --force`,
    );
  }
  if (isStated || doubts.size === 0) return;
  const reasons = [...doubts].map(([address, reason]) => `${address}: ${reason}`).join("; ");
  throw mismatch(
    `the primary was not reached, but it may only be cut off from here (${reasons}): ${STATE_IT}`,
  );
}

/** @returns the address. It rejects unless a node of that cluster answers there. */
async function askNode(
  probe: Probe,
  address: string,
  clusterId: string,
  signal: AbortSignal,
): Promise<string> {
  if (await probe(address, { clusterId }, signal)) return address;
  throw new Error("it belongs to another cluster");
}

/**
 * Checks that the backup has stopped growing. It watches for new cuts, since the clocks of two
 * sites may differ, and compares times only if the follower's interval is too long to wait for.
 * @returns the primary's addresses, if the backup has a cut, and the last cut of a clean stop
 * @throws BackupError `BACKUP_MISMATCH` if the primary may be running
 */
export async function checkStopped(
  calls: ClusterCalls,
  store: FeedStore,
): Promise<{ endpoints: readonly string[] | undefined; lastCut: FeedCut | undefined }> {
  const { storage } = store;
  const head = await store.readableCut(await store.head());
  const lastCut = head?.isLast && head.cut;
  const note = await unlessDamaged(store.record<IdleRecord>(IDLE_FILE));
  const pauseMs = (note?.id === head?.id && note?.pauseMs) || 0;
  const dueMs = lastCut ? 0 : QUIET.intervals * (head?.cut.intervalMs ?? 0);
  const quietMs = Math.max(QUIET.minMs, dueMs) + pauseMs;
  const isWatchable = dueMs <= QUIET.maxMs;
  const throughMs = head === undefined ? 0 : await store.idleThrough(head);
  if (!isWatchable && calls.wallMs() < throughMs + quietMs) {
    const time = new Date(throughMs).toISOString();
    throw mismatch(
      `the primary was running at ${time}, and its next cut is not overdue: ${ADVICE}`,
    );
  }
  let after = head && deltaName(head.cut.sequence);
  const look = async (): Promise<string> => {
    for await (const { name } of storage.list({ prefix: DELTAS, after })) after = name;
    const idle = await readObject(storage, IDLE_FILE);
    return `${after} ${idle && Buffer.from(idle).toString("hex")}`;
  };
  await calls.pause(SETTLE_MS);
  const before = await look();
  for (let leftMs = isWatchable ? quietMs : QUIET.minMs; leftMs > 0; leftMs -= POLL_MS) {
    await calls.pause(POLL_MS);
    if ((await look()) === before) continue;
    throw mismatch(
      `the backup is still growing, so the primary is running, and both clusters would accept writes: ${ADVICE}`,
    );
  }
  const catalog = head && (await unlessDamaged(store.catalogOf(head)));
  return { endpoints: catalog?.endpoints, lastCut };
}
