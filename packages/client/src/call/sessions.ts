/**
 * Sends writes in sessions, so that the cluster applies each once. Opens and closes the sessions.
 *
 * A *session* is a client's registration on the cluster. Each write takes a *ticket* from it, with the
 * write ID by which the cluster recognizes a retry (see `session-pool.ts`).
 */
import type { OpenSessionResponse, SessionShard } from "@titan/proto";
import type { CallScope } from "../model/call-scope.js";
import { isClientError, withOutcome } from "../model/errors.js";
import { Attempts, type CallContext } from "./attempts.js";
import { isWithheld, RECOGNISED_WRITE, REPEATABLE_WRITE } from "./retry-policies.js";
import { type Method, type Result, Sending } from "./sending.js";
import { SessionPool, type WriteTicket } from "./session-pool.js";

/** The cluster forgets a session that was not used on a shard for this long. */
const SESSION_IDLE_MS = 300_000;
/** How often a write takes a new session because the cluster has forgotten the last one. */
const MAX_RENEWALS = 3;

export class Sessions {
  readonly #context: CallContext;
  readonly #pool: SessionPool;
  #failovers = 0;

  constructor(context: CallContext, isolatesCalls: boolean) {
    this.#pool = new SessionPool((scope, extend) => this.#open(scope, extend), isolatesCalls);
    this.#context = context;
  }

  /**
   * Sends a write with a write id, which makes it safe to retry after an unknown outcome.
   * @returns undefined if the session `isOptional` and is refused, so that nothing was sent
   */
  async sendOnce<M extends Method>(
    sending: Sending<M>,
    isOptional: boolean,
  ): Promise<Result<M> | undefined> {
    for (let renewals = 0; ; renewals += 1) {
      const ticket =
        this.#pool.tryTake(sending.request) ?? (await this.#takeTicket(sending, isOptional));
      if (ticket === undefined) return undefined;
      try {
        sending.request = { ...sending.request, writeId: ticket.writeId };
        return await sending.send();
      } catch (error) {
        if (!isClientError(error) || error.reason !== "SESSION_EXPIRED") throw error;
        // A write that was certainly not applied can be sent again in a new session.
        ticket.lose();
        if (error.outcome === "unknown" || renewals >= MAX_RENEWALS) throw error;
        sending.attempts.restart();
      } finally {
        ticket.settle();
      }
    }
  }

  /** Closes each session in a scope of its own, bypassing the limit on concurrent calls. */
  async close(openScope: () => CallScope): Promise<void> {
    const ids = this.#pool.end();
    // Without a connection the sessions are left to expire.
    if (this.#context.pool.current() === undefined) return;
    await Promise.all(ids.map((sessionId) => this.#closeOne(sessionId, openScope())));
  }

  async #takeTicket(
    { scope, attempts, request }: Sending<Method>,
    isOptional: boolean,
  ): Promise<WriteTicket | undefined> {
    // The sessions of a former primary must not be extended to the shards of its standby.
    const failovers = this.#context.pool.current()?.connection.failovers ?? this.#failovers;
    if (failovers > this.#failovers) this.#pool.end();
    this.#failovers = failovers;
    try {
      return await this.#pool.take(scope, request);
    } catch (error) {
      if (!isClientError(error)) throw scope.end === undefined ? error : attempts.ended("opening");
      // A gateway that passes only some methods, or a full disk, may still allow the write itself.
      if (isOptional && (isWithheld(error) || error.code === "CLIENT_RESOURCE_EXHAUSTED")) {
        // An earlier attempt may have set this hedging callback, which is unsafe without a session.
        scope.onSlow = undefined;
        return undefined;
      }
      throw withOutcome(error, "not-applied", `no session for the write: ${error.message}`);
    }
  }

  /** Opens or extends a session within the deadline of the write that needs it. */
  async #open(write: CallScope, extend?: SessionShard): Promise<OpenSessionResponse> {
    const scope = write.inner();
    const attempts = new Attempts(this.#context, scope, RECOGNISED_WRITE);
    const request = {
      idleTimeoutMs: SESSION_IDLE_MS,
      allowPartial: true,
      ...(extend && { extend }),
    };
    try {
      const { answer } = await new Sending("openSession", request, scope, attempts).send();
      return answer;
    } catch (error) {
      write.ranOut ||= scope.ranOut;
      throw error;
    } finally {
      scope.finish();
    }
  }

  async #closeOne(sessionId: Uint8Array, scope: CallScope): Promise<void> {
    const attempts = new Attempts(this.#context, scope, REPEATABLE_WRITE);
    try {
      await new Sending("closeSession", { sessionId }, scope, attempts).send();
    } catch {
      // The cluster forgets an idle session by itself.
    } finally {
      scope.finish();
    }
  }
}
