/**
 * Tracks whether the write-ahead log is writable. A failed write or sync *poisons* it, and it then
 * rejects all writes until it is reopened.
 */

import { findDisplacement, reasonOf } from "@titan/platform";
import { RaftWalError } from "./errors.js";
import type { WalObserver } from "./options.js";

export class WalHealth {
  readonly #observer: WalObserver;
  #failure: RaftWalError | undefined;

  constructor(observer: WalObserver) {
    this.#observer = observer;
  }

  get isPoisoned(): boolean {
    return this.#failure !== undefined;
  }

  /** The error for any write to a poisoned log; `undefined` while the log is healthy. */
  refusal(): RaftWalError | undefined {
    const failure = this.#failure;
    if (failure === undefined) return undefined;
    const message = `the log is unusable after an earlier failure: ${failure.message}`;
    return new RaftWalError({ code: "RAFT_WAL_POISONED", message }, { cause: failure });
  }

  /**
   * Poisons the log. The outcome of any write in progress is then unknown.
   * @returns the failure as a `RaftWalError`
   */
  poison(action: "write" | "sync", file: string, cause: unknown): RaftWalError {
    // A missing file is always reported as `RAFT_WAL_SYNC_FAILED`, even if a write noticed it.
    const isNotDurable = action === "sync" || findDisplacement(cause) !== undefined;
    const failure = new RaftWalError(
      {
        code: isNotDurable ? "RAFT_WAL_SYNC_FAILED" : "RAFT_WAL_WRITE_FAILED",
        message: `cannot ${action} ${file}: ${reasonOf(cause)}`,
        outcome: "unknown",
      },
      { cause },
    );
    if (this.#failure === undefined) {
      this.#failure = failure;
      this.#observer.onPoisoned?.(failure);
    }
    return failure;
  }
}
