/** One `ScanAndFetch`. It is admitted as a read-only transaction, but has no snapshot or callback. */

import type { Admission } from "../admission.js";
import type { CallOptions } from "../api/requests.js";
import type { FetchedPage, FetchOutcome } from "../scan-and-fetch.js";
import { AdmittedCall } from "./admitted-call.js";
import type { TransactionCall } from "./backend.js";
import type { Readers } from "./read-only.js";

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
  readonly #running: Readers["running"];

  constructor(readers: Readers, admission: Admission, backend: FetchBackend, options: CallOptions) {
    super(readers, admission, options);
    this.#running = readers.running;
    this.#backend = backend;
  }

  run(): Promise<FetchOutcome> {
    this.#running.add(this);
    return this.whenAdmitted(() => this.#read());
  }

  async #read(): Promise<FetchOutcome> {
    for (;;) {
      this.check();
      try {
        const page = await this.#backend.read(this);
        this.#running.delete(this);
        this.leave();
        return { page, leftMs: Math.max(1, Math.floor(this.remainingMs())) };
      } catch (error) {
        if (!this.isEarlyTimeout(error)) this.end(error as Error);
      }
    }
  }

  end(error: Error): void {
    if (this.ended !== undefined) return;
    this.ended = { error };
    this.#running.delete(this);
    this.#backend.release?.();
    this.reject?.(error);
    this.leave(error);
  }

  protected timeoutError(): Error {
    const late = `the read-only transaction did not finish within ${this.timeoutMs} ms; raise timeoutMs`;
    return this.error("TIMEOUT", late);
  }
}
