/**
 * One attempt of a job: claim it, renew its lease while the handler runs, and store the outcome.
 * Each of these writes is a *move*, which replaces the job's key (see `moves.ts`). A lease is only
 * a later due time in that key, so if a worker dies or gives up, its job becomes due again by
 * itself.
 *
 * Invariant: a move begins only after the outcome of the previous one is known.
 */
import { classifyError, type Key, type StoredEntry } from "@titan/kv-common";
import { waitFor } from "@titan/platform";
import type { JobContext, JobHandler } from "./api.js";
import { type AttemptPlan, planAttempt, refuse } from "./attempts.js";
import { recordLateFailure, recordLateSuccess } from "./dead-letters.js";
import {
  describeFailure,
  isFatal,
  isOversized,
  lacksRoom,
  retryPauseMs,
  shorten,
} from "./failures.js";
import type { IsolatedRun } from "./isolation.js";
import type { KeyHold } from "./key-hold.js";
import type { Move } from "./moves.js";
import type { QueueContext } from "./queue-context.js";
import { ERROR_SUFFIX, type JobStatus, occurrenceOf, toBytes, toText } from "./queue-keys.js";

const RENEWALS_PER_LEASE = 3;
/**
 * The longest reservation (see `reserve`). It is short, because it delays the job if the worker
 * stops.
 */
const MAX_RESERVATION_MS = 6_000;
const SHORT_ERROR_LENGTH = 60;

/** What a run needs of its worker. */
export interface RunOwner {
  readonly handler: JobHandler<unknown>;
  readonly stopping: AbortSignal;
  report(error: unknown, job?: Omit<JobContext, "signal">): void;
}

export class JobRun implements IsolatedRun {
  readonly id: string;
  readonly isolationMs: number;
  readonly #context: QueueContext;
  readonly #owner: RunOwner;
  #value: Uint8Array;
  readonly #attempt: number;
  readonly #plan: AttemptPlan;
  /** The job's status before this attempt. `reserve` keeps it in the key of an interrupted job. */
  readonly #interrupted: JobStatus;
  readonly #lost = new AbortController();
  #key: Key;
  /** It is undefined for a job that has no key. */
  readonly #hold: KeyHold | undefined;
  #isClaimed = false;
  /** The key of a claim or renewal whose outcome may not be known yet. */
  #nextKey: string | undefined;
  /** The monotonic time from which the lease counts. */
  #leasedAtMs = 0;
  #reservedAtMs = Number.NEGATIVE_INFINITY;
  #isStoredAsAlone = false;
  /** Whether another job waits until the key no longer says that this one is alone. */
  #mustShare = false;
  #isHandling = false;
  #hasHandled = false;
  #wakeRenewals: (() => void) | undefined;

  /** @param holds the result of `readHolds` */
  constructor(
    context: QueueContext,
    owner: RunOwner,
    entry: StoredEntry<Uint8Array, Uint8Array>,
    holds: ReadonlyMap<string, KeyHold> | undefined,
  ) {
    const text = toText(entry.key);
    this.#hold = holds?.get(text);
    const fields = context.keys.parseJob(text);
    this.id = fields?.id ?? context.keys.newId();
    this.#context = context;
    this.#owner = owner;
    this.#value = entry.value;
    this.#attempt = (fields?.attempts ?? 0) + 1;
    this.#plan =
      fields === undefined
        ? refuse(`${text} is not the key of a job`)
        : planAttempt(context, fields);
    this.#key = fields === undefined ? entry.key : text;
    this.#interrupted = {
      state: fields?.state ?? "shared",
      interruptions: fields?.interruptions ?? 0,
      extras: fields?.extras ?? 0,
    };
    const { isIsolated, extras } = this.#plan;
    this.isolationMs = isIsolated ? context.isolation.durationMs(extras) : 0;
  }

  get reserveEveryMs(): number {
    return Math.floor(Math.min(this.#context.leaseMs, MAX_RESERVATION_MS) / RENEWALS_PER_LEASE);
  }

  /**
   * Postpones the job's due time while the run waits to run alone. This does not use up an attempt.
   * A job that need not run alone is not reserved, so any worker may take it.
   */
  async reserve(): Promise<boolean> {
    const { clock, keys } = this.#context;
    const nowMs = clock.monotonicMs();
    if (this.isolationMs === 0 || nowMs - this.#reservedAtMs < this.reserveEveryMs / 2) return true;
    const delayMs = this.reserveEveryMs * RENEWALS_PER_LEASE;
    const key = keys.newJobKey(this.id, this.#attempt - 1, delayMs, this.#interrupted);
    if (!(await this.#move(() => [{ key, value: this.#value }]))) return false;
    this.#key = key;
    this.#reservedAtMs = nowMs;
    return true;
  }

  share(): void {
    this.#mustShare = true;
    this.#wakeRenewals?.();
  }

  /** Whether `key` is a key that this run holds or is about to write for its job. */
  owns(key: Key): boolean {
    return [this.#key, this.#nextKey].includes(toText(key));
  }

  abort(reason: unknown): void {
    this.#context.isolation.stopWaitingFor(this);
    if (!this.#hasHandled) this.#lost.abort(reason);
  }

  /**
   * Runs the attempt. If a store error prevents finishing it, the promise rejects with that error
   * and the job is left for a later attempt.
   */
  async run(): Promise<void> {
    await this.#runAttempt();
    const hold = this.#hold;
    if (hold !== undefined) await this.#repeat(() => hold.wakeSuccessor(), lacksRoom);
  }

  async #runAttempt(): Promise<void> {
    const { backoffMs, leaseMs } = this.#context;
    if (this.#plan.refusal !== undefined) return this.#reject(this.#plan.refusal);
    if (!(await this.#lease())) return;
    if (!(await this.#storeDefaults())) return;
    // If an outage delayed the claim, little or none of the lease is left, so renew it first.
    if (this.#leaseAgeMs() > leaseMs / 2 && !(await this.#lease())) return;

    this.#isHandling = true;
    const [renewals, outcome] = await Promise.allSettled([this.#keepLease(), this.#handle()]);
    if (renewals.status === "rejected") throw renewals.reason;
    if (renewals.value && (await this.#storeOutcome(outcome))) return;

    // Another worker has taken the job, and may have made it a dead letter.
    if (outcome.status === "fulfilled") {
      // The handler may have returned only because of its signal. The dead letter is then the last
      // copy of an unfinished job.
      if (this.#lost.signal.aborted) return;
      await this.#repeat(() => recordLateSuccess(this.#context, this.id), isOversized);
    } else if (this.#attempt > backoffMs.length) {
      const error = describeFailure(outcome.reason);
      await this.#repeat(() => recordLateFailure(this.#context, this.id, error), lacksRoom);
    }
  }

  /**
   * Stores the defaults that the job lacks, so that a generated one is the same in every attempt. If
   * there is no room for them, a job runs as it is, unless they are generated: then the attempt fails.
   * @returns false if the handler must not run
   */
  async #storeDefaults(): Promise<boolean> {
    const given = this.#value;
    const complete = (): Uint8Array => this.#context.codec.withDefaults(given) ?? given;
    this.#value = complete();
    try {
      return this.#value === given || (await this.#lease(lacksRoom));
    } catch (cause) {
      if (!lacksRoom(cause)) throw cause;
      const areConstant = toText(this.#value) === toText(complete());
      this.#value = given;
      if (areConstant) return true;
      const reason = new Error("the store has no room for the job's generated defaults", { cause });
      this.#owner.report(reason, this.#describe(this.#attempt));
      await this.#storeOutcome({ status: "rejected", reason });
      return false;
    }
  }

  /** @returns false if the job's key was gone */
  #storeOutcome(outcome: PromiseSettledResult<void>): Promise<boolean> {
    if (outcome.status === "fulfilled") return this.#move(() => []);
    const { interruptions, extras, pauseMs } = this.#plan;
    if (pauseMs === undefined) return this.#bury(describeFailure(outcome.reason), this.#attempt);
    const status = { state: "waiting", interruptions, extras } as const;
    const key = this.#context.keys.newJobKey(this.id, this.#attempt, pauseMs, status);
    return this.#move(() => [{ key, value: this.#value }]);
  }

  async #handle(): Promise<void> {
    const { handler } = this.#owner;
    const job = this.#describe(this.#attempt);
    try {
      await handler(this.#context.codec.decode(this.#value), { ...job, signal: this.#lost.signal });
    } catch (error) {
      this.#owner.report(error, job);
      throw error;
    } finally {
      this.#isHandling = false;
      this.#hasHandled = true;
      this.#wakeRenewals?.();
    }
  }

  /**
   * Renewals continue after the lease has expired, because the job may not have been taken yet.
   * @returns false if another worker has taken the job
   */
  async #keepLease(): Promise<boolean> {
    const { clock, leaseMs } = this.#context;
    const untilAge = (ageMs: number): number => Math.max(1, Math.ceil(ageMs - this.#leaseAgeMs()));
    const listen = (wake: () => void): void => {
      this.#wakeRenewals = wake;
    };
    while (this.#isHandling) {
      if (!this.#mustShare) {
        await waitFor(clock, untilAge(leaseMs / RENEWALS_PER_LEASE), undefined, listen, true);
      }
      if (!this.#isHandling) break;
      const cancelExpiry = clock.schedule(untilAge(leaseMs), () => this.#onLeaseLost(), true);
      try {
        if (await this.#lease()) continue;
        this.#onLeaseLost();
        return false;
      } catch (error) {
        this.abort(error);
        throw error;
      } finally {
        cancelExpiry();
      }
    }
    return true;
  }

  #onLeaseLost(): void {
    if (this.#lost.signal.aborted) return;
    const error = new Error(
      `the job's lease of ${this.#context.leaseMs} ms (leaseMs) was not renewed in time, so another worker may run it`,
    );
    this.abort(error);
    this.#owner.report(error, this.#describe(this.#attempt));
  }

  #describe(attempt: number): Omit<JobContext, "signal"> {
    const { id } = this;
    const occurrence = occurrenceOf(id);
    return occurrence === undefined ? { id, attempt } : { id, attempt, occurrence };
  }

  #leaseAgeMs(): number {
    return this.#context.clock.monotonicMs() - this.#leasedAtMs;
  }

  /** Claims the job or renews its lease. @returns false if another worker has taken the job */
  async #lease(isFinal = isOversized): Promise<boolean> {
    const { clock, isolation, keys, leaseMs } = this.#context;
    const { interruptions, extras, recordsAlone } = this.#plan;
    let startedMs = 0;
    let key = "";
    const leaseFromNow = (): Move["to"] => {
      startedMs = clock.monotonicMs();
      this.#isStoredAsAlone = recordsAlone && !this.#mustShare && isolation.markAlone(this);
      const state = this.#isStoredAsAlone ? "alone" : recordsAlone ? "shared" : "running";
      key = keys.newJobKey(this.id, this.#attempt, leaseMs, { state, interruptions, extras });
      this.#nextKey = key;
      return [{ key, value: this.#value }];
    };
    if (!(await this.#move(leaseFromNow, isFinal, this.#isClaimed))) return false;
    this.#isClaimed = true;
    this.#key = key;
    this.#leasedAtMs = startedMs;
    if (!this.#isStoredAsAlone) {
      this.#mustShare = false;
      isolation.markShared(this);
    }
    return true;
  }

  /** Makes the job a dead letter without running it. */
  async #reject(reason: string): Promise<void> {
    const attempt = this.#attempt - 1;
    if (await this.#bury(describeFailure(reason), attempt)) {
      this.#owner.report(new Error(reason), this.#describe(attempt));
    }
  }

  /**
   * Makes the job a dead letter. If a size limit or a quota leaves no room for the error text, the
   * text is shortened, and omitted if it still does not fit.
   */
  async #bury(error: string, attempts: number): Promise<boolean> {
    // Extra attempts only replace interrupted ones, so a dead letter does not count them.
    const key = this.#context.keys.newDeadKey(this.id, attempts - this.#plan.extras);
    const letter = { key, value: this.#value };
    for (const text of [error, shorten(error, SHORT_ERROR_LENGTH)]) {
      const note = { key: letter.key + ERROR_SUFFIX, value: toBytes(text) };
      try {
        return await this.#move(() => [letter, note], lacksRoom);
      } catch (refusal) {
        if (!lacksRoom(refusal)) throw refusal;
      }
    }
    return this.#move(() => [letter]);
  }

  /**
   * Repeats a move until its outcome is known.
   * @param destination computes the new entries. It is called again for each try, until a try may
   *   have been applied. So a lease that was refused during an outage counts from the end of that
   *   outage.
   */
  #move(destination: () => Move["to"], isFinal = isOversized, isRenewal = false): Promise<boolean> {
    let inDoubt: Move["to"] | undefined;
    return this.#repeat(async () => {
      const to = inDoubt ?? destination();
      try {
        const move = { from: this.#key, to, isInDoubt: to === inDoubt };
        return await (this.#hold?.apply(move, isRenewal) ?? this.#context.mover.apply(move));
      } catch (error) {
        if (classifyError(error).outcome !== "not-applied") inDoubt = to;
        throw error;
      }
    }, isFinal);
  }

  /**
   * Retries a call until it succeeds or fails with a fatal or `isFinal` error. If the worker is
   * stopping and the handler is not running, the next try is the last.
   */
  async #repeat<R>(call: () => Promise<R>, isFinal: (error: unknown) => boolean): Promise<R> {
    const { clock, leaseMs } = this.#context;
    const { stopping } = this.#owner;
    for (let failures = 1; ; failures++) {
      const isLastTry = stopping.aborted && !this.#isHandling;
      try {
        return await call();
      } catch (error) {
        if (isLastTry || isFatal(error) || isFinal(error)) throw error;
        this.#owner.report(error);
      }
      const interruption = this.#isHandling ? undefined : stopping;
      await waitFor(clock, retryPauseMs(failures, leaseMs), interruption, undefined, true);
    }
  }
}
