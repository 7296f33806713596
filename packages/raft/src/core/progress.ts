/**
 * What a leader knows of one member, and how fast it may send to it.
 *
 *   probe ── acknowledged ──▶ replicate ── rejected, unreachable ──▶ probe
 *     │                                                               ▲
 *     └── needs entries that are compacted ──▶ snapshot ── reported ──┘
 *                                                 └── acknowledged ──▶ replicate
 *
 * - `probe`: where the logs meet is unknown; one append per heartbeat interval.
 * - `replicate`: appends are sent ahead of acknowledgements, inside a window.
 * - `snapshot`: nothing is sent until the snapshot has arrived or failed.
 *
 * Invariants: match < next. sentCommit < next.
 */

import { earlierIndex, INDEX_ZERO, type LogIndex, laterIndex, shiftIndex } from "./ids.js";
import { Inflights } from "./inflights.js";

export type ProgressState = "probe" | "replicate" | "snapshot";

export interface ProgressInit {
  readonly next: LogIndex;
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  readonly isLearner: boolean;
  readonly recentActive: boolean;
}

export class Progress {
  state: ProgressState = "probe";
  /** The member's log is known to equal the leader's up to here. */
  match: LogIndex = INDEX_ZERO;
  /** Index of the next entry to send. */
  next: LogIndex;
  /** Index of the snapshot in flight; 0 outside state `snapshot`. */
  pendingSnapshot: LogIndex = INDEX_ZERO;
  /** Highest commit index that a message in flight tells the member. */
  sentCommit: LogIndex = INDEX_ZERO;
  /** A message came from the member since the last check of the quorum. */
  recentActive: boolean;
  /** Sending is paused until the member answers something. */
  isFlowPaused = false;
  isLearner: boolean;
  readonly inflights: Inflights;

  constructor(init: ProgressInit, inflights?: Inflights) {
    this.next = init.next;
    this.isLearner = init.isLearner;
    this.recentActive = init.recentActive;
    this.inflights = inflights ?? new Inflights(init.maxInflightMessages, init.maxInflightBytes);
  }

  becomeProbe(): void {
    // Probing continues after a snapshot that was sent; otherwise only `match` is certain.
    const afterSnapshot = this.state === "snapshot" ? this.pendingSnapshot : INDEX_ZERO;
    this.#resetTo("probe");
    this.next = shiftIndex(laterIndex(this.match, afterSnapshot), 1);
    this.#boundSentCommit();
  }

  becomeReplicate(): void {
    this.#resetTo("replicate");
    this.next = shiftIndex(this.match, 1);
  }

  becomeSnapshot(index: LogIndex): void {
    this.#resetTo("snapshot");
    this.pendingSnapshot = index;
    this.next = shiftIndex(index, 1);
    this.sentCommit = index;
  }

  /** Accounts for an append with `count` entries of `bytes` payload, sent from `next` on. */
  sentEntries(count: number, bytes: number): void {
    if (this.state === "replicate") {
      if (count > 0) {
        this.next = shiftIndex(this.next, count);
        this.inflights.add(shiftIndex(this.next, -1), bytes);
      }
      // If the window is full, this message acts as a probe, and sending pauses until the member
      // responds.
      this.isFlowPaused = this.inflights.isFull;
    } else if (count > 0) {
      this.isFlowPaused = true;
    }
  }

  sentCommitIndex(commit: LogIndex): void {
    this.sentCommit = commit;
  }

  /** Whether sending this commit index could let the member commit more. */
  canBumpCommit(commit: LogIndex): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1;
  }

  /** Records an acknowledgement up to `index`. Returns false if that was already known. */
  maybeUpdate(index: LogIndex): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = laterIndex(this.next, shiftIndex(index, 1));
    this.isFlowPaused = false;
    return true;
  }

  /**
   * Handles the rejection of the append after `rejected`, where `hint` is the index at which the
   * logs may match. Returns false if the rejection is stale, since messages may be delayed,
   * repeated and reordered.
   */
  maybeDecrease(rejected: LogIndex, hint: LogIndex): boolean {
    if (this.state === "replicate") {
      if (rejected <= this.match) return false;
      this.next = shiftIndex(this.match, 1);
      this.#boundSentCommit();
      return true;
    }
    // Outside the `replicate` state only one append is in flight, so a current rejection must be
    // for next - 1.
    if (this.next - 1 !== rejected) return false;
    const below = earlierIndex(rejected, shiftIndex(hint, 1));
    this.next = laterIndex(below, shiftIndex(this.match, 1));
    this.#boundSentCommit();
    this.isFlowPaused = false;
    return true;
  }

  get isPaused(): boolean {
    return this.state === "snapshot" || this.isFlowPaused;
  }

  /** A copy to change while a configuration is worked out. It shares the window. */
  clone(): Progress {
    const copy = new Progress(
      {
        next: this.next,
        isLearner: this.isLearner,
        recentActive: this.recentActive,
        maxInflightMessages: 0,
        maxInflightBytes: 0,
      },
      this.inflights,
    );
    copy.state = this.state;
    copy.match = this.match;
    copy.pendingSnapshot = this.pendingSnapshot;
    copy.sentCommit = this.sentCommit;
    copy.isFlowPaused = this.isFlowPaused;
    return copy;
  }

  #resetTo(state: ProgressState): void {
    this.isFlowPaused = false;
    this.pendingSnapshot = INDEX_ZERO;
    this.state = state;
    this.inflights.clear();
  }

  #boundSentCommit(): void {
    this.sentCommit = earlierIndex(this.sentCommit, shiftIndex(this.next, -1));
  }
}
