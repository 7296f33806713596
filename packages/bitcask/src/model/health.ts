/**
 * Tracks whether the store may still be used. After a failed write or fsync, the state of the
 * pending bytes is unknown, and a later successful fsync proves nothing (fsyncgate; Rebello et al.,
 * ATC 2020). The store is then *poisoned*: it refuses all calls until it is reopened, which reads
 * back what is really on disk.
 */
import { reasonOf } from "@titan/platform";
import { BitcaskError, type WriteOutcome } from "./errors.js";

export class Health {
  #failure: BitcaskError | undefined;
  onPoisoned: ((failure: BitcaskError) => void) | undefined;

  get isPoisoned(): boolean {
    return this.#failure !== undefined;
  }

  /** Stops the store. Only the first failure is kept and reported. */
  poison(failure: BitcaskError): BitcaskError {
    this.#failure ??= failure;
    this.onPoisoned?.(this.#failure);
    return this.#failure;
  }

  /** Stops the store after a write or sync that failed in the operating system. */
  poisonByIo(
    code: "BITCASK_SYNC_FAILED" | "BITCASK_WRITE_FAILED",
    action: string,
    file: string,
    cause: unknown,
  ): BitcaskError {
    const message = `cannot ${action} ${file}: ${reasonOf(cause)}`;
    return this.poison(new BitcaskError({ code, message, file, cause, outcome: "unknown" }));
  }

  /** Stops the store after an unexpected error, since nothing is known of its state. */
  poisonUnexpected(error: unknown): BitcaskError {
    const reason = reasonOf(error);
    const message = `a write failed with an unexpected error: ${reason}`;
    const code = "BITCASK_WRITE_FAILED";
    return this.poison(new BitcaskError({ code, message, cause: error, outcome: "unknown" }));
  }

  /** @throws BitcaskError with the code of the first failure, when there was one */
  assertSound(): void {
    if (this.#failure !== undefined) throw this.refusal("not-applied");
  }

  /** Creates the error for a call on a poisoned store. */
  refusal(outcome: WriteOutcome): BitcaskError {
    const failure = this.#failure;
    if (failure === undefined) throw new Error("assertion: the store has not failed");
    return new BitcaskError({
      code: failure.code,
      message: `the store has stopped and must be reopened: ${failure.message}`,
      outcome,
      file: failure.file,
      cause: failure,
    });
  }
}
