/**
 * Waits for the delivery of hints, the writes that a node keeps for an unreachable replica. A
 * sloppy quorum can acknowledge a write that exists only as hints, which a backup cannot list.
 */

import { sleep } from "@titan/platform";
import type { ClusterCalls } from "./cluster-calls.js";

const MAX_WAIT_MS = 5_000;
const POLL_MS = 250;

/** @returns whether all hints from before the call have been delivered */
export async function awaitHints(calls: ClusterCalls): Promise<boolean> {
  const endMs = calls.clock.monotonicMs() + MAX_WAIT_MS;
  // Once a node has had no hints, any that it gets later are from after this call.
  const drained = new Set<string | undefined>();
  for (;;) {
    const nodes = (await calls.read("getStatus", {})).cluster?.nodes ?? [];
    for (const { node, reachable, quorum } of nodes) {
      if (reachable && (quorum?.hints ?? 0) === 0) drained.add(node?.nodeId);
    }
    const pending = nodes.filter(({ node }) => !drained.has(node?.nodeId));
    if (pending.length === 0) return true;
    // While a node is down, neither its own hints nor those addressed to it can be delivered.
    if (pending.some(({ reachable }) => !reachable) || calls.clock.monotonicMs() >= endMs)
      return false;
    await sleep(calls.clock, POLL_MS);
  }
}
