/**
 * A fast path for `putMany`. A *run* is a group of its puts that start at the same time
 * (docs/internals/design.md#runs-of-puts). Their first attempts share one `CallScope`, and so one
 * deadline timer. Each put still counts toward the concurrency limit and is routed separately. If its
 * first attempt fails, it continues as an ordinary call.
 */

import type { PutRequest } from "@titan/proto";
import { type CallScope, type FinishTry, takesScopes } from "../model/call-scope.js";
import type { CallOptions } from "../model/requests.js";
import type { Route } from "../routing/endpoint-pool.js";
import type { RetryPolicy } from "../transport/failure-mapping.js";
import { Attempts } from "./attempts.js";
import type { Caller } from "./caller.js";
import { Sending } from "./sending.js";
import { SlotClaim } from "./slot-claim.js";

interface FirstTry {
  readonly put: PutRequest;
  readonly slot: SlotClaim;
  readonly attempts: Attempts;
  readonly route: Route;
}

export class PutRun {
  readonly options: CallOptions;
  readonly #caller: Caller;
  readonly #policy: RetryPolicy;
  /** The shared scope, which exists while any first attempt is in flight. */
  #scope: CallScope | undefined;
  #cancels: ((reason: Error) => void)[] = [];
  #inFlight = 0;

  constructor(caller: Caller, options: CallOptions, policy: RetryPolicy) {
    this.options = options;
    this.#caller = caller;
    this.#policy = policy;
  }

  /** Sends a put. If the fast path cannot send it immediately, it falls back to `Caller.call`. */
  send(put: PutRequest): Promise<unknown> {
    const caller = this.#caller;
    const sent = this.#isPlain(put) ? this.#sendAtOnce(put) : undefined;
    return sent ?? caller.call("put", put, this.options, this.#policy);
  }

  /** Whether a put needs no interceptor, session or lookup, and goes to a leader in a pipeline. */
  #isPlain({ keyspace, quorum }: PutRequest): boolean {
    const caller = this.#caller;
    const { pipelining, interceptors, exactlyOnce } = caller.options;
    if (!pipelining || interceptors.length > 0 || exactlyOnce || caller.isClosed) return false;
    return quorum === undefined && caller.isKnownAsRaft(keyspace);
  }

  #sendAtOnce(put: PutRequest): Promise<void> | undefined {
    const { context, slots, options } = this.#caller;
    const scope = this.#enter();
    const slot = new SlotClaim(slots, options, put.keyspace, put.key);
    const attempts = new Attempts(context, scope, this.#policy, { key: put.key });
    const mayStart = scope.end === undefined && scope.remainingMs() > 0 && slot.tryAcquire();
    const route = mayStart ? attempts.routeAtOnce() : undefined;
    const sent = route && this.#begin({ put, slot, attempts, route }, scope);
    if (sent === undefined) {
      slot.release(false);
      this.#leave();
    }
    return sent;
  }

  #begin(first: FirstTry, scope: CallScope): Promise<void> | undefined {
    const { put, slot, attempts, route } = first;
    if (!takesScopes(route.connection)) return undefined;
    let settle: (finishTry?: FinishTry) => void;
    const cancel = route.connection.beginPut?.(put, scope.timeoutMs, (finishTry) =>
      settle(finishTry),
    );
    if (cancel === undefined) return undefined;
    this.#cancels.push(cancel);
    // A retry thus runs outside of the transport, and in the asynchronous context of its caller.
    return new Promise<FinishTry | undefined>((resolve) => {
      settle = resolve;
    }).then((finishTry) => {
      this.#leave();
      if (finishTry !== undefined) return this.#continueAlone(first, scope, finishTry);
      attempts.succeeded(route);
      return slot.release(true);
    });
  }

  async #continueAlone(
    { put, slot, attempts, route }: FirstTry,
    shared: CallScope,
    finishTry: FinishTry,
  ): Promise<void> {
    // If the shared scope has ended, it is kept, since it prevents further tries and determines the
    // put's error.
    const scope = shared.end === undefined ? this.#caller.openScope(this.options) : shared;
    if (scope !== shared) scope.endWith(shared);
    scope.slot = slot;
    attempts.moveTo(scope);
    let isAnswered = false;
    try {
      try {
        await finishTry(scope);
        attempts.succeeded(route);
      } catch (error) {
        await attempts.recover(error, route);
        await new Sending("put", put, scope, attempts).send();
      }
      isAnswered = true;
    } finally {
      slot.release(isAnswered);
      scope.finish();
    }
  }

  #enter(): CallScope {
    if (this.#scope === undefined) {
      this.#scope = this.#caller.openScope(this.options);
      this.#scope.onEnd = (reason) => {
        for (const cancel of this.#cancels) cancel(reason);
      };
    }
    this.#inFlight += 1;
    return this.#scope;
  }

  #leave(): void {
    this.#inFlight -= 1;
    if (this.#inFlight > 0) return;
    this.#scope?.finish();
    this.#scope = undefined;
    this.#cancels = [];
  }
}
