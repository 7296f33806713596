/**
 * Asks for the cluster's time before the fetch client names a session. Its runtime may duplicate a
 * request, so a refused stamp would leave a write's outcome unknown (docs/internals/sessions.md). The
 * answer also tells the connection to which cluster the write will go.
 */
import type { CallScope } from "../model/call-scope.js";
import { isClientError, withOutcome } from "../model/errors.js";
import { WITHOUT_WAITING } from "../routing/cluster-identity.js";
import { Attempts, type CallContext } from "./attempts.js";
import type { NamedSessions } from "./named-sessions.js";
import { isWithheld, READ } from "./retry-policies.js";
import { Sending } from "./sending.js";

/** Clocks drift apart, so an answer is used only for this long. */
const VALID_MS = 300_000;
/** The wall clock has jumped, or the machine has slept, if it leaves the monotonic clock by this much. */
const JUMP_MS = 10_000;
/** With `isolatesCalls`, a write polls for another call's answer, which may never come. */
const POLL_MS = 10;
const MAX_POLLING_MS = 1_000;

/** The state of the client when it had an answer. */
interface Moment {
  readonly monotonicMs: number;
  readonly wallAheadMs: number;
  readonly failovers: number | undefined;
}

interface Question {
  readonly sinceMs: number;
  readonly ended: Promise<void>;
  /** Why it has failed, unless the write that asked has ended first. */
  failure?: { readonly error: unknown };
}

export class ClusterTime {
  readonly #context: CallContext;
  readonly #sessions: NamedSessions;
  readonly #isolatesCalls: boolean;
  #answered: Moment | undefined;
  #question: Question | undefined;

  constructor(context: CallContext, sessions: NamedSessions, isolatesCalls: boolean) {
    this.#context = context;
    this.#sessions = sessions;
    this.#isolatesCalls = isolatesCalls;
  }

  get isKnown(): boolean {
    const [then, now] = [this.#answered, this.#now()];
    return (
      then !== undefined &&
      now.failovers === then.failovers &&
      now.monotonicMs - then.monotonicMs < VALID_MS &&
      Math.abs(now.wallAheadMs - then.wallAheadMs) < JUMP_MS
    );
  }

  /**
   * Shares the answer or the failure of another write's question. If that write ends first, one of
   * those that wait asks in its place.
   * @throws ClientError the error of the write, which has not been sent
   */
  async learn(write: CallScope, attempts: Attempts): Promise<void> {
    try {
      while (!this.isKnown) {
        const question = this.#question;
        if (question === undefined || this.#mayHaveVanished(question))
          return await this.#begin(write);
        await (this.#isolatesCalls ? write.sleep(POLL_MS) : write.race(question.ended));
        if (question.failure !== undefined) throw question.failure.error;
      }
    } catch (error) {
      if (!isClientError(error)) throw write.end === undefined ? error : attempts.ended("opening");
      throw withOutcome(error, "not-applied", `no session for the write: ${error.message}`);
    }
  }

  #mayHaveVanished({ sinceMs }: Question): boolean {
    return this.#isolatesCalls && this.#context.clock.monotonicMs() - sinceMs >= MAX_POLLING_MS;
  }

  #begin(write: CallScope): Promise<void> {
    const asking = this.#ask(write);
    const ended = asking
      .catch((error: unknown) => {
        const isOverdue = isClientError(error) && error.code === "CLIENT_TIMEOUT";
        if (write.end === undefined && !isOverdue) question.failure = { error };
      })
      .then(() => {
        if (this.#question === question) this.#question = undefined;
      });
    const question: Question = { sinceMs: this.#context.clock.monotonicMs(), ended };
    this.#question = question;
    return asking;
  }

  async #ask(write: CallScope): Promise<void> {
    const scope = write.inner();
    const request = { ...WITHOUT_WAITING, site: true };
    const attempts = new Attempts(this.#context, scope, READ);
    try {
      const { answer } = await new Sending("getClusterMap", request, scope, attempts).send();
      this.#sessions.startAt(answer.site?.clusterTimeMs);
    } catch (error) {
      // Behind a gateway that passes only some methods, the client's own clock has to do.
      if (!isClientError(error) || error.reason !== undefined || !isWithheld(error)) throw error;
      this.#sessions.startAt(undefined);
    } finally {
      scope.finish();
    }
    this.#answered = this.#now();
  }

  #now(): Moment {
    const { clock, pool } = this.#context;
    const monotonicMs = clock.monotonicMs();
    const wallAheadMs = (clock.wallMs?.() ?? monotonicMs) - monotonicMs;
    return { monotonicMs, wallAheadMs, failovers: pool.current()?.connection.failovers };
  }
}
