/** Checks what a state machine returns, since a wrong type would be stored as wrong bytes. */

import { describe, isBytes, notBytes, requireInteger } from "../core/arguments.js";
import { applyFailed } from "./errors.js";
import type { ApplyResults } from "./state-machine.js";

/**
 * @returns the results, with undefined for null
 * @throws RaftHostError `RAFT_HOST_APPLY_FAILED`
 */
export function checkApplyResults(results: unknown, commands: number): ApplyResults {
  if (!Array.isArray(results) || results.length !== commands) {
    const found = Array.isArray(results) ? `${results.length} results` : describe(results);
    throw applyFailed(
      `stateMachine.apply() returned ${found} for ${commands} commands: return an array with a ` +
        "Uint8Array or undefined for each command",
    );
  }
  let hasNull = false;
  for (const result of results as unknown[]) {
    if (result === undefined || isBytes(result)) continue;
    if (result === null) hasNull = true;
    else throw applyFailed(notBytes("each result of stateMachine.apply()", result).message);
  }
  return hasNull ? results.map((result: Uint8Array | null) => result ?? undefined) : results;
}

/** Checks the log index that `open` or `sync` has returned. */
export function checkIndex(method: "open" | "sync", index: number): number {
  const name = `the result of stateMachine.${method}(), the index of its last command or 0,`;
  requireInteger(name, index, 0);
  return index;
}
