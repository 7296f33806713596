/** `transaction(fn, { readOnly: true })`: a run on a snapshot, with nothing to validate. */

import { type ChurnSet, runCallback, type Settled, sleep } from "@titan/platform";
import { classifyError } from "../api/errors.js";
import type { Key, TransactionCallback } from "../api/transaction.js";
import { COLLECTION, ONLY_PREFIX, type RunOptions } from "../calls/collections-contract.js";
import type { Admission } from "../scheduling/admission.js";
import { AdmittedCall } from "./admitted-call.js";
import { Attempt, type AttemptOwner } from "./attempt.js";
import type { KeyRead, SnapshotBackend, TransactionCoding, TransactionHost } from "./backend.js";

/** The pause before a call asks again for a snapshot, when too many are open. */
const REOPEN_MS = 50;
/** The most runs of a callback whose collections keep meeting outdated records. */
const MAX_RUNS = 3;

export interface Readers extends TransactionHost {
  /** Identifies the store or client, whose transactions cannot be nested. */
  readonly owner: object;
  readonly running: ChurnSet<{ end(error: Error): void }>;
  /** The number of calls that have a snapshot, or are taking one. */
  snapshots: number;
  /** The number of calls that were refused a snapshot, and are waiting to ask again. */
  lacking: number;
}

export class ReadOnlyCall<V, K extends Key, W, Read extends KeyRead>
  extends AdmittedCall
  implements AttemptOwner<V, K, W, Read>
{
  readonly backend: SnapshotBackend<Read>;
  readonly coding: TransactionCoding<V, K, W>;
  readonly attempt: number;
  readonly limits = undefined;
  readonly isReadOnly = true;
  readonly isQuery: boolean;
  readonly onlyPrefix: string | undefined;
  readonly writesRecords = false;
  onEndInCommit: undefined;
  readonly #readers: Readers;
  readonly #mayRepeat: boolean;
  #wantsRepeat = false;
  #hasSnapshot = false;
  #current: Attempt<V, K, W, Read> | undefined;

  constructor(
    readers: Readers,
    line: Admission,
    backend: SnapshotBackend<Read>,
    coding: TransactionCoding<V, K, W>,
    { options, attempt }: { readonly options: RunOptions; readonly attempt: number },
  ) {
    super(readers, line, options);
    this.attempt = attempt;
    this.#mayRepeat = attempt < Math.min(MAX_RUNS, options.maxAttempts ?? MAX_RUNS);
    this.#readers = readers;
    this.backend = backend;
    this.coding = coding;
    this.isQuery = options[COLLECTION] !== undefined;
    this.onlyPrefix = options[ONLY_PREFIX];
  }

  protected get idleReason(): "callback" | undefined {
    return this.#current?.isIdle === true ? "callback" : undefined;
  }

  /** @param again starts the next run, if this one has asked for it */
  run<T>(
    callback: TransactionCallback<T, V, K, W>,
    again: (timeoutMs: number) => Promise<T>,
  ): Promise<T> {
    this.#readers.running.add(this);
    return this.whenAdmitted(() => this.#runOnce(callback, again));
  }

  repeat(): boolean {
    return (this.#wantsRepeat = this.#mayRepeat);
  }

  async #runOnce<T>(
    callback: TransactionCallback<T, V, K, W>,
    again: (timeoutMs: number) => Promise<T>,
  ): Promise<T> {
    let leftMs: number;
    let settled: Settled<T>;
    let failure: unknown;
    try {
      this.check();
      for (;;) {
        this.#count(true);
        try {
          await this.backend.open?.(this);
          break;
        } catch (error) {
          await this.#beforeReopening(error);
        }
      }
      this.onAnswer();
      this.endWait();
      this.check();
      const attempt = new Attempt(this);
      this.#current = attempt;
      settled = await runCallback(this.#readers.owner, () => callback(attempt.tx), attempt);
      if (attempt.failure !== undefined) throw attempt.failure.error;
      leftMs = this.#wantsRepeat ? Math.max(1, Math.floor(this.remainingMs())) : 0;
    } catch (error) {
      failure = error;
      throw error;
    } finally {
      if (this.ended === undefined) this.#release(failure);
    }
    if (this.#wantsRepeat && this.ended === undefined) return again(leftMs);
    if ("error" in settled) throw settled.error;
    return settled.value;
  }

  /**
   * Pauses before the call asks for a snapshot again, or rethrows `error` if that would not help.
   * Slow callbacks can hold all snapshots that the store allows, and one of them may end meanwhile.
   */
  async #beforeReopening(error: unknown): Promise<void> {
    this.#count(false);
    this.beginWait();
    const isFull = classifyError(error).kind === "overloaded" && this.#readers.snapshots > 0;
    const mayWait = isFull && this.remainingMs() > 2 * REOPEN_MS;
    if (!mayWait && !this.isEarlyTimeout(error)) throw error;
    this.#readers.lacking += 1;
    await sleep(this.clock, REOPEN_MS);
    this.#readers.lacking -= 1;
    this.check();
  }

  #count(hasSnapshot: boolean): void {
    this.#readers.snapshots += Number(hasSnapshot) - Number(this.#hasSnapshot);
    this.#hasSnapshot = hasSnapshot;
  }

  /**
   * While other calls are waiting for a snapshot, this call gets a slot at once. Otherwise those
   * calls could hold all slots while they wait for this one to release its snapshot.
   */
  override resume(): Promise<void> | undefined {
    return super.resume(this.#readers.lacking > 0);
  }

  beforeRead(): Promise<void> | undefined {
    return this.resume();
  }

  end(error: Error): void {
    if (this.ended !== undefined) return;
    this.ended = { error };
    this.reject?.(error);
    this.#release(error);
  }

  #release(error: unknown): void {
    this.#readers.running.delete(this);
    this.#count(false);
    this.#current?.close(false);
    this.#current = undefined;
    this.backend.release();
    this.leave(error);
  }

  protected timeoutError(): Error {
    const late = `the read-only transaction did not finish within ${this.statedTimeoutMs} ms; raise timeoutMs`;
    return this.error("TIMEOUT", late);
  }
}
