/** Tells the user why a follower saves nothing, and decides when it gives up. */

import { reasonOf, type Timers } from "@titan/platform";
import { hasReason } from "../model/cluster-calls.js";
import { isClientError } from "../model/connection.js";
import { Denials } from "../model/denials.js";
import { isBackupError, isWaiting, kindOf, mismatch } from "../model/errors.js";

/** The minimum time between two warnings, even if the reason for the outage keeps changing. */
const REWARN_MS = 5_000;
/** A node that has lost its disk may serve another cluster for a few seconds. */
const OTHER_CLUSTER_MS = 15_000;
const FATAL = new Set([
  "BACKUP_MISMATCH",
  "BACKUP_NOT_EMPTY",
  "CLIENT_CLOSED",
  "CLIENT_PERMISSION_DENIED",
]);

/** An outage lasts from the first round that fails to save a cut until a round succeeds. */
export class Outage {
  /** When it began, by the monotonic clock. */
  readonly sinceMs: number;
  /** The reason that the user was last given. */
  reason: string | undefined;
  readonly #clock: Timers;
  readonly #denials: Denials;
  #warnedMs = -Infinity;
  #otherClusterMs: number | undefined;

  constructor(clock: Timers, sinceMs: number) {
    this.#clock = clock;
    this.sinceMs = sinceMs;
    this.#denials = new Denials(clock);
  }

  /** Notes the failure of a round. @returns whether further retries are useless */
  isFinal(error: unknown): boolean {
    const nowMs = this.#clock.monotonicMs();
    const isOther = hasReason((error as Error | undefined)?.cause, "WRONG_CLUSTER");
    this.#otherClusterMs = isOther ? (this.#otherClusterMs ?? nowMs) : undefined;
    if (this.#otherClusterMs !== undefined) return nowMs - this.#otherClusterMs >= OTHER_CLUSTER_MS;
    if (this.#denials.isFinal(error)) return true;
    if (isWaiting(error)) return false;
    return (isBackupError(error) || isClientError(error)) && FATAL.has(error.code);
  }

  /**
   * @returns a warning if one is due, which is at the first failure and whenever the reason changes
   */
  warningFor(error: unknown): string | undefined {
    const [reason, nowMs] = [reasonOf(error), this.#clock.monotonicMs()];
    if (this.reason !== undefined && kindOf(reason) === kindOf(this.reason)) return undefined;
    if (nowMs < this.#warnedMs + REWARN_MS) return undefined;
    this.reason = reason;
    this.#warnedMs = nowMs;
    return `no cut is being saved; retrying: ${reason}`;
  }
}

/** Replaces the client's advice about another cluster, which does not help a follower. */
export function explainWrongCluster(error: unknown, location: string): unknown {
  if (!isClientError(error) || error.reason !== "WRONG_CLUSTER") return error;
  const { cluster_id: found, expected } = error.metadata;
  const message = `the endpoints now lead to another cluster, ${found}, and ${location} is the backup of ${expected}: if the cluster was recreated, start the follower with a new target`;
  return Object.assign(mismatch(message), { cause: error });
}
