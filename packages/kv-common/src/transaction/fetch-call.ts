/** One `ScanAndFetch`. It is admitted as a read-only transaction, but has no snapshot or callback. */

import type { Admission } from "../admission.js";
import type { CallOptions } from "../api/requests.js";
import type { FetchedPage, FetchOutcome } from "../scan-and-fetch.js";
import { AdmittedCall } from "./admitted-call.js";
import type { TransactionCall, TransactionHost } from "./backend.js";

export interface FetchBackend {
  /** @returns undefined if the caller has to read in a transaction instead */
  readonly read: (call: TransactionCall) => Promise<FetchedPage | undefined>;
  /** Called if the call fails, which may be before or during `read`. */
  readonly release?: () => void;
}

export class FetchCall extends AdmittedCall implements TransactionCall {
  readonly attempt = 1;
  readonly isIdle = false;
  onEndInCommit: undefined;
  readonly #backend: FetchBackend;
  #reject: ((error: Error) => void) | undefined;

  constructor(
    host: TransactionHost,
    admission: Admission,
    backend: FetchBackend,
    options: CallOptions,
  ) {
    super(host, admission, options);
    this.#backend = backend;
  }

  run(): Promise<FetchOutcome> {
    return new Promise((resolve, reject) => {
      this.#reject = reject;
      this.#read().then(resolve, (error: unknown) => this.end(error as Error));
    });
  }

  async #read(): Promise<FetchOutcome> {
    const slot = this.enter();
    if (slot !== undefined) await slot;
    for (;;) {
      this.check();
      try {
        const page = await this.#backend.read(this);
        this.leave();
        return { page, leftMs: Math.max(1, Math.floor(this.remainingMs())) };
      } catch (error) {
        if (!this.isEarlyTimeout(error)) throw error;
      }
    }
  }

  end(error: Error): void {
    if (this.ended !== undefined) return;
    this.ended = { error };
    this.#backend.release?.();
    this.leave(error);
    this.#reject?.(error);
  }

  protected timeoutError(): Error {
    const late = `the read-only transaction did not finish within ${this.timeoutMs} ms; raise timeoutMs`;
    return this.error("TIMEOUT", late);
  }
}
