/**
 * Lets a lone read use the time in which its ReadIndex travels. It reads *early*, and the result stands
 * if the replica has applied nothing since, because a new read would then find the same. The barrier and
 * all checks of locks, expiries and splits come afterwards, as for any read.
 */

import { ALL_SHARDS } from "../model/call-trace.js";
import type { RequestScope } from "../model/request-scope.js";
import { isDamage } from "./replica-errors.js";
import { isStoreError } from "./store/store-errors.js";

/** Work for the time in which a read barrier waits. */
export interface Meanwhile {
  /** Never throws. */
  begin(): void;
}

export class EarlyRead<Result> implements Meanwhile {
  readonly #state: { readonly revision: number };
  readonly #scope: RequestScope;
  readonly #read: () => Result;
  #early: Result | undefined;
  /** A failed read of the disk, which must be reported even if another would succeed. */
  #failure: Error | undefined;
  #revision = 0;

  /** @param read reads `state` at once, and may be called any number of times */
  constructor(state: { readonly revision: number }, scope: RequestScope, read: () => Result) {
    this.#state = state;
    this.#scope = scope;
    this.#read = read;
  }

  begin(): void {
    const step = this.#scope.trace?.begin("store.early", ALL_SHARDS);
    this.#revision = this.#state.revision;
    try {
      this.#early = this.#read();
    } catch (error) {
      // After any other error, `current` reads again, and meets it if it has lasted.
      if (isStoreError(error) || isDamage(error)) this.#failure = error as Error;
    }
    step?.end();
  }

  /** Returns what the state holds now. Only the first call can use the early result. */
  current(): Result {
    if (this.#failure !== undefined && this.#revision === this.#state.revision) throw this.#failure;
    const early = this.#early;
    if (early === undefined) return this.#read();
    this.#early = undefined;
    if (this.#revision === this.#state.revision) return early;
    this.#scope.memory?.reuse?.();
    return this.#read();
  }
}
