/**
 * Retries a transaction that has failed in a race for quota. Prepared parts reserve quota, so
 * transactions that compete for the last of it could otherwise all fail.
 */

import { equalJitterMs, type Random } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import type { Deadline } from "../../model/request-scope.js";

const RETRY = { rounds: 10, baseMs: 20, maxMs: 500 };

export function isOverQuota(error: unknown): error is KvError {
  return (
    error instanceof KvError && error.outcome === "not-applied" && error.code === "QUOTA_EXCEEDED"
  );
}

/**
 * Waits before the next attempt.
 * @param failed the number of the failed attempt, from 0, and the time that was left at its start
 * @throws `error`, unless it is such a race and another attempt is worthwhile
 */
export async function pauseForQuota(
  error: unknown,
  failed: { readonly round: number; readonly leftMs: number },
  deadline: Deadline,
  random: Random,
): Promise<void> {
  const isContended = isOverQuota(error) && error.metadata["contended"] === "true";
  if (!isContended || failed.round >= RETRY.rounds) throw error;
  const pauseMs = equalJitterMs(random, failed.round + 1, RETRY);
  // An attempt just before the deadline would replace this error with a timeout.
  const attemptMs = failed.leftMs - deadline.leftMs;
  if (deadline.leftMs < pauseMs + RETRY.maxMs + 2 * attemptMs) throw error;
  await deadline.pause(pauseMs);
}
