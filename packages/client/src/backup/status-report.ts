/** Tells the cluster about its backups, for metrics and `doctor`. A failed report fails no backup. */

import type { ReportBackupRequest } from "@titan/proto";
import type { ClusterCalls } from "./cluster-calls.js";

const TIMEOUT_MS = 3_000;
const INTERVAL_MS = 30_000;
const RETRY_MS = 5_000;
const MAX_TARGET_LENGTH = 200;

/** @param momentMs when the backup began, by this client's clock */
export async function reportBackup(calls: ClusterCalls, momentMs: number): Promise<void> {
  await send(calls, { backupAgeMs: Math.max(0, calls.wallMs() - momentMs) });
}

export interface FeedState {
  readonly lagMs: number;
  readonly gaps: number;
  /** When the last gap ended, by this client's clock. */
  readonly lastGapAtMs: number | undefined;
}

/** Reports a follower's state every 30 s, and at once after a gap. */
export class FeedReporter {
  readonly #calls: ClusterCalls;
  readonly #target: string;
  #dueMs = Number.NEGATIVE_INFINITY;
  #gaps = 0;

  constructor(calls: ClusterCalls, target: string) {
    this.#calls = calls;
    this.#target = target.slice(-MAX_TARGET_LENGTH);
  }

  /** Never rejects. */
  async update({ lagMs, gaps, lastGapAtMs }: FeedState): Promise<void> {
    const calls = this.#calls;
    const nowMs = calls.clock.monotonicMs();
    if (nowMs < this.#dueMs && gaps <= this.#gaps) return;
    this.#dueMs = nowMs + INTERVAL_MS;
    this.#gaps = gaps;
    const lastGapAgeMs =
      lastGapAtMs === undefined ? undefined : Math.max(0, Math.round(calls.wallMs() - lastGapAtMs));
    const feed = {
      target: this.#target,
      lagMs: Math.max(0, Math.round(lagMs)),
      gaps,
      lastGapAgeMs,
    };
    if (!(await send(calls, { feed }))) this.#dueMs = nowMs + RETRY_MS;
  }
}

function send(calls: ClusterCalls, request: ReportBackupRequest): Promise<boolean> {
  return calls.read("reportBackup", request, { ...calls.options, timeoutMs: TIMEOUT_MS }).then(
    () => true,
    () => false,
  );
}
