/**
 * When a leader may put its time on a command. Until nodes have confirmed the cluster's time, a shard's clock lacks the
 * time for which it was closed, and will leap by that: a duration that began before would end too early.
 */

import { MalformedBytes } from "@titan/platform";
import type { ClusterTime } from "../cluster/time/cluster-clock.js";
import { decodeCommand } from "./command-codec.js";

/** Between two looks of a command that waits for a guess to be confirmed. */
export const GUESS_LOOK_MS = 50;

/** Where too few nodes answer, which may last, a shard that has its majority goes on with what needs no time. */
export function waitsForTime(time: ClusterTime, command: Uint8Array): boolean {
  return !time.isAgreed || (time.isGuess && mayBeginDuration(command));
}

function mayBeginDuration(command: Uint8Array): boolean {
  try {
    const { body } = decodeCommand(command);
    if (body.type === "txn" || body.type === "open-session") return true;
    if (body.type === "take") return body.holdMs > 0;
    const writes = body.type === "batch" ? body.operations : [body];
    return writes.some((write) => "ttlMs" in write && write.ttlMs > 0);
  } catch (error) {
    if (error instanceof MalformedBytes) return false; // The replicas refuse it.
    throw error;
  }
}
