/** `transaction(fn, { readOnly: true })`: one run on a snapshot, with nothing to validate. */

import { Deadline, onTimeoutOrAbort, runCallback } from "@titan/platform";
import type { ActiveTransactionCallback, Key, TransactionOptions } from "./api.js";
import { Attempt, type AttemptOwner } from "./attempt.js";
import type {
  KeyRead,
  SnapshotBackend,
  TransactionCoding,
  TransactionErrorFactory,
  TransactionHost,
} from "./backend.js";

export class ReadOnlyCall<V, K extends Key, W, Read extends KeyRead>
  extends Deadline
  implements AttemptOwner<V, K, W, Read>
{
  readonly backend: SnapshotBackend<Read>;
  readonly coding: TransactionCoding<V, K, W>;
  readonly error: TransactionErrorFactory;
  readonly signal: AbortSignal | undefined;
  readonly attempt = 1;
  readonly limits = undefined;
  readonly isReadOnly = true;
  onEndInCommit: undefined;
  #current: Attempt<V, K, W, Read> | undefined;
  #ended: Error | undefined;
  #reject: ((error: Error) => void) | undefined;

  constructor(
    host: TransactionHost,
    backend: SnapshotBackend<Read>,
    coding: TransactionCoding<V, K, W>,
    { timeoutMs = host.timeoutMs, signal }: TransactionOptions,
  ) {
    super(host.clock, timeoutMs, signal);
    this.backend = backend;
    this.coding = coding;
    this.error = host.error;
    this.signal = signal;
  }

  /** @param owner transactions of one owner cannot be nested */
  async run<T>(owner: object, callback: ActiveTransactionCallback<T, V, K, W>): Promise<T> {
    const ended = new Promise<never>((_, reject) => {
      this.#reject = reject;
    });
    const cancel = onTimeoutOrAbort(this.clock, this.timeoutMs, this.signal, this.#expire, true);
    try {
      return await Promise.race([ended, this.#runOnce(owner, callback)]);
    } finally {
      cancel();
      this.backend.release();
    }
  }

  async #runOnce<T>(owner: object, callback: ActiveTransactionCallback<T, V, K, W>): Promise<T> {
    this.check();
    await this.backend.open?.(this);
    this.check();
    const attempt = new Attempt(this);
    this.#current = attempt;
    const settled = await runCallback(owner, () => callback(attempt.tx), attempt);
    if (attempt.failure !== undefined) throw attempt.failure.error;
    if ("error" in settled) throw settled.error;
    return settled.value;
  }

  check(): void {
    if (this.remainingMs() === 0) this.#expire();
    if (this.#ended !== undefined) throw this.#ended;
  }

  beforeRead(): undefined {}

  end(error: Error): void {
    this.#ended ??= error;
    this.#current?.close(false);
    this.#reject?.(error);
  }

  readonly #expire = (): void => {
    const late = `the read-only transaction did not finish within ${this.timeoutMs} ms; raise timeoutMs`;
    this.end(
      this.isAborted
        ? this.error("ABORTED", "the transaction was aborted", { cause: this.signal?.reason })
        : this.error("TIMEOUT", late),
    );
  };
}
