/**
 * Sends one unary call. It retries failed attempts in sequence, and *hedges* a slow attempt by sending
 * the same request to another node in parallel. `Attempts` makes the routing and retry decisions.
 */

import { isThenable } from "@titan/kv-common";
import type { UnaryCalls } from "../gen/unary-calls.js";
import { type CallScope, takesScopes } from "../model/call-scope.js";
import { isClientError, withOutcome } from "../model/errors.js";
import type { Answered } from "../model/interceptors.js";
import type { Clock, Connection } from "../model/ports.js";
import { bytesOfWrite } from "../model/request-size.js";
import type { Attempts } from "./attempts.js";
import type { CLEANUP, CleanupOptions } from "./cleanup.js";

export type Method = keyof UnaryCalls;
export type Result<M extends Method> = Answered<UnaryCalls[M][1]>;

/**
 * The state of a call while it is being sent. This is a class, because after a burst of long-lived
 * calls V8 would pretenure an object literal: it would allocate all later ones in the old generation,
 * where they keep their calls' data alive.
 */
export class Sending<M extends Method> {
  constructor(
    readonly method: M,
    public request: UnaryCalls[M][0],
    readonly scope: CallScope,
    readonly attempts: Attempts,
    readonly cleanup?: CleanupOptions[typeof CLEANUP],
  ) {}

  /** Sends the call until it is answered, or must not or cannot be sent again. */
  async send(): Promise<Result<M>> {
    const { request, scope, attempts } = this;
    const hasId = "writeId" in request && request.writeId !== undefined;
    const bytes = hasId ? bytesOfWrite(this.method, request) : 0;
    let hedge: Promise<void> | undefined;
    if (attempts.mayOverlap || attempts.isQuorum) {
      scope.onSlow = () => {
        if (!scope.hasCompanion) hedge = this.#hedge("slow");
      };
    }
    try {
      for (;;) {
        const routing = attempts.route();
        const route = isThenable(routing) ? await routing : routing;
        attempts.uploads(route, bytes);
        try {
          const answer = await this.#sendOver(route.connection, request);
          attempts.uploads(route, -bytes);
          attempts.succeeded(route);
          return { answer, endpoint: route.link.endpoint.address, attempts: attempts.tries };
        } catch (error) {
          attempts.uploads(route, -bytes);
          await attempts.recover(error, route);
        }
      }
    } catch (error) {
      if (!attempts.dependsOnCopy || !isClientError(error)) return answerOr<M>(scope, error);
      // A refusal is certain once the parallel try has been refused too.
      await hedge;
      const outcome = attempts.dependsOnCopy ? "unknown" : "not-applied";
      return answerOr<M>(scope, withOutcome(error, outcome, error.message));
    }
  }

  #sendOver(connection: Connection, request: UnaryCalls[M][0]): Promise<UnaryCalls[M][1]> {
    const { method, scope, cleanup } = this;
    const leftMs = scope.remainingMs();
    if (cleanup !== undefined) {
      return cleanup.send(scope, (signal) => connection.call(method, request, signal, leftMs));
    }
    return takesScopes(connection)
      ? connection.call(method, request, scope, leftMs)
      : connection.call(method, request, scope.signal, leftMs);
  }

  /** As {@link send}, but hedges after `afterMs` even if the server shows no sign of failure. */
  async sendHedged(afterMs: number, clock: Clock): Promise<Result<M>> {
    let hedge: Promise<void> | undefined;
    const cancel = clock.schedule(afterMs, () => {
      hedge = this.#hedge("requested");
    });
    try {
      return await this.send().finally(cancel);
    } catch (error) {
      // The second node may still answer.
      await hedge;
      return answerOr<M>(this.scope, error);
    }
  }

  /**
   * Sends the call to another node too, unless such a try is in flight (Dean, Barroso: The Tail at
   * Scale). The first answer ends the other try. Never rejects.
   */
  async #hedge(why: "slow" | "requested"): Promise<void> {
    const { method, request, scope, attempts } = this;
    if (scope.hasCompanion) return;
    let target: string | undefined;
    if (why === "requested") {
      target = attempts.takeHedge();
      if (target === undefined) return;
    } else {
      const hasLeft = attempts.isQuorum ? attempts.leaveSlowReplica() : attempts.leaveSilent();
      if (!hasLeft && !attempts.leaveOverdue()) return;
    }
    const companion = scope.openCompanion(attempts.backsOff);
    try {
      const others = attempts.beside(companion, target);
      const beside = new Sending(method, request, companion, others, this.cleanup);
      scope.answer(await beside.send());
    } catch (error) {
      // A hedge's error never becomes the call's error. It only affects the call's outcome.
      if (isClientError(error) && error.outcome === "not-applied") attempts.copyWasRefused();
    } finally {
      companion.finish();
    }
  }
}

/** Returns the answer of a parallel try, if that is what ended the call. @throws `error` if not */
export function answerOr<M extends Method>(scope: CallScope, error: unknown): Result<M> {
  if (scope.end?.kind === "answered") return scope.end.cause as Result<M>;
  throw error;
}
