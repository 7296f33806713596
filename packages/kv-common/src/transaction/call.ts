/**
 * A read-write `transaction()`, by optimistic concurrency control: run the callback, then commit
 * its writes if all that it read is unchanged, or else run it again. Each run is an *attempt*. Only
 * a definite conflict is retried, and never a commit whose outcome is unknown.
 *
 * A callback may throw only because it has read values of different moments. So its reads are
 * validated in that case too, and its exception reaches the caller only if they still hold.
 *
 * `admitted-call.ts` has the deadline, and `contention.ts` the waits that avoid conflicts.
 */

import { type ChurnSet, counted, runCallback, type Settled } from "@titan/platform";
import { classifyError } from "../api/errors.js";
import type { Key, TransactionCallback } from "../api/transaction.js";
import {
  AFTER,
  type EarlierCalls,
  RECORD_WRITE,
  type RecordWrite,
  type RunOptions,
} from "../calls/collections-contract.js";
import type { Admission } from "../scheduling/admission.js";
import type { RecordOrder, RecordTurn } from "../scheduling/record-order.js";
import { AdmittedCall } from "./admitted-call.js";
import { Attempt, type AttemptOwner } from "./attempt.js";
import type {
  CommitRequest,
  CommitResult,
  KeyRead,
  TransactionBackend,
  TransactionCoding,
  TransactionHost,
  TransactionLimits,
} from "./backend.js";
import { type Contenders, Contention } from "./contention.js";

/**
 * After this many writes of a record have failed in a row, any write behind them that has already
 * waited for a whole deadline fails at once. Otherwise each would use up another full deadline
 * before failing.
 */
const MAX_FAILURES_AHEAD = 2;
/** The kinds of error that count toward `MAX_FAILURES_AHEAD`. */
const STUCK = ["timeout", "unavailable"];
/** A large write takes several slots: one per this many records, plus one per this many bytes. */
const PER_SLOT = { records: 32, bytes: 64 * 1024 };
const MAX_WEIGHT = 16;
const KEYS_IN_MESSAGE = 3;

/** What the read-write transactions of one store or client share. */
export interface Writers extends TransactionHost, Contenders {
  readonly owner: object;
  readonly running: ChurnSet<{ end(error: Error): void }>;
  /** The total size of the records that the unfinished writes of collections hold in memory. */
  recordBytes: number;
}

/** Where a call waits before its first attempt. */
export interface Lane {
  readonly line: Admission;
  readonly records: RecordOrder;
  /**
   * Whether the call was made from a callback that may count toward `maxConcurrentTransactions`.
   */
  readonly isUrgent?: boolean;
}

export class Call<V, K extends Key, W, Read extends KeyRead>
  extends AdmittedCall
  implements AttemptOwner<V, K, W, Read>
{
  readonly backend: TransactionBackend<Read>;
  readonly coding: TransactionCoding<V, K, W>;
  readonly isReadOnly: boolean;
  readonly mayGiveWay: boolean;
  readonly writesRecords: boolean;
  readonly weight: number;
  attempt = 0;
  onEndInCommit: ((error: Error) => void) | undefined;
  readonly #shared: Writers;
  readonly #records: RecordOrder;
  readonly #urges: boolean;
  readonly #write: RecordWrite | undefined;
  readonly #after: EarlierCalls | undefined;
  readonly #maxAttempts: number;
  #current: Attempt<V, K, W, Read> | undefined;
  /** The waits that avoid conflicts. This is created when the first attempt begins. */
  #contention: Contention | undefined;
  #conflicts: readonly Uint8Array[] | undefined;
  #isCommitting = false;

  constructor(
    shared: Writers,
    lane: Lane,
    backend: TransactionBackend<Read>,
    coding: TransactionCoding<V, K, W>,
    options: RunOptions,
  ) {
    super(shared, lane.line, options);
    this.backend = backend;
    this.coding = coding;
    this.isReadOnly = options.readOnly === true;
    this.#shared = shared;
    this.#maxAttempts = options.maxAttempts ?? Number.POSITIVE_INFINITY;
    this.mayGiveWay = options.maxAttempts === undefined;
    this.#records = lane.records;
    this.#urges = lane.isUrgent === true;
    this.#write = options[RECORD_WRITE];
    this.#after = options[AFTER];
    this.writesRecords = this.#write !== undefined;
    const { keys, bytes = 0 } = this.#write ?? {};
    const size = (keys?.length ?? 1) / PER_SLOT.records + bytes / PER_SLOT.bytes;
    this.weight = Math.min(Math.ceil(size), MAX_WEIGHT);
  }

  protected get idleReason(): "callback" | "keys" | undefined {
    if (this.#contention?.isWaiting === true || this.backend.waitsForKeys === true) return "keys";
    return this.#current?.isIdle === true ? "callback" : undefined;
  }

  protected override get blocker(): string {
    return this.#after?.awaited ?? super.blocker;
  }

  protected override get keysMovedMs(): number {
    return this.#contention?.movedMs ?? super.keysMovedMs;
  }

  get isUrgent(): boolean {
    return this.#write?.turn?.isUrgent === true;
  }

  get limits(): TransactionLimits {
    return this.backend.limits;
  }

  run<T>(callback: TransactionCallback<T, V, K, W>): Promise<T> {
    this.#shared.running.add(this);
    const work = (): Promise<T> => this.#runAttempts(callback);
    const write = this.#write;
    void this.#after?.end.then(() => this.unblock());
    if (write === undefined) return this.whenAdmitted(work, this.#after !== undefined);
    this.#shared.recordBytes += write.bytes;
    const isFirstStep = write.turn === undefined;
    const turn = (write.turn ??= this.#records.join(
      this.backend.keyspace,
      write.keys,
    )) as RecordTurn;
    if (this.#urges) turn.urge();
    turn.waiter = this;
    if (isFirstStep || !turn.hasBegun) return this.whenAdmitted(work, !turn.hasBegun);
    // This is a further transaction of a write that has already had its turn, such as a step of
    // `putMany`. It passes the queue and ignores `maxWaitMs`, since earlier steps may be applied.
    this.maxWaitMs = undefined;
    const result = this.whenAdmitted(work, true);
    this.unblock();
    return result;
  }

  /** Called when the earlier writes of its records have ended. */
  onRecords(turn: RecordTurn): void {
    if (this.ended !== undefined) return;
    const isStuck = turn.failures >= MAX_FAILURES_AHEAD && this.ageMs >= this.timeoutMs;
    if (isStuck) this.end(this.timeoutError());
    else this.unblock();
  }

  async #runAttempts<T>(callback: TransactionCallback<T, V, K, W>): Promise<T> {
    let settled: Settled<T>;
    let result: CommitResult;
    let failure: unknown;
    const contention = new Contention(this.#shared, this, this.backend);
    this.#contention = contention;
    try {
      for (;;) {
        if (this.ended !== undefined) throw this.ended.error;
        this.attempt += 1;
        const attempt = new Attempt(this);
        this.#current = attempt;
        settled = await runCallback(this.#shared.owner, () => callback(attempt.tx), attempt);
        if (attempt.failure !== undefined) {
          if (!this.#mayBeSpurious(attempt.failure.error)) throw attempt.failure.error;
          contention.leaveLeader();
          continue;
        }
        const again = this.resume();
        if (again !== undefined) await again;
        const request = attempt.request("value" in settled);
        const delay = contention.beforeCommit(request.writes);
        if (delay !== undefined) await delay;
        this.check();
        const answer = this.#commit(request, contention);
        if (!("committed" in answer && answer.committed)) contention.leaveRunQueue();
        result = "committed" in answer ? answer : await answer;
        this.onAnswer();
        if (result.committed) break;
        this.#noteConflict(result.keys);
        await contention.beforeRetry(request, result.keys);
      }
      contention.noteCommit();
    } catch (error) {
      failure = error;
      throw error;
    } finally {
      this.#release(failure);
    }
    const turn = this.#write?.isOneStep === true ? this.#write.turn : undefined;
    if ("value" in settled && turn?.hasFollowers === true) turn.end();
    if (result.durable !== undefined) await result.durable;
    if ("error" in settled) throw settled.error;
    return settled.value;
  }

  /**
   * Whether an error before the commit deserves another attempt. That applies to a size limit that
   * was exceeded after a guessed read, and to a timeout that occurred only because the program was
   * busy making calls.
   */
  #mayBeSpurious(error: unknown): boolean {
    const isGuessed = this.mayGiveWay && this.backend.guessingAttempt === this.attempt;
    if (isGuessed && classifyError(error).kind === "too-large") return true;
    return this.mayGiveWay && this.isEarlyTimeout(error);
  }

  end(error: Error): void {
    if (this.ended !== undefined) return;
    this.ended = { error };
    if (!this.#isCommitting) this.reject?.(error);
    this.#release(error);
    if (this.#isCommitting) this.onEndInCommit?.(error);
  }

  /** A call that holds a turn gets a slot at once, because others are waiting for it. */
  override resume(): Promise<void> | undefined {
    return super.resume(this.#contention?.hasTurn);
  }

  beforeRead(names: readonly string[], isFirst: boolean): Promise<void> | undefined {
    const contention = this.#contention as Contention;
    contention.askLeaderBefore(names);
    // Rereading a key needs no request, so a callback that polls a key takes no slot.
    const slot = contention.readsWait ?? (names.length > 0 ? this.resume() : undefined);
    return slot ?? contention.beforeRead(names, isFirst);
  }

  #release(error: unknown): void {
    const write = this.#write;
    if (this.#shared.running.delete(this) && write !== undefined) {
      this.#shared.recordBytes -= write.bytes;
      const turn = write.turn as RecordTurn;
      turn.waiter = undefined;
      this.#countFailure(turn, error);
    }
    this.#current?.close(false);
    this.#current = undefined;
    this.#contention?.release();
    this.backend.release?.();
    this.leave(error);
  }

  /**
   * Updates the record's count of failures in a row. An abort or a caller's own deadline does not
   * count, since it says nothing about the record.
   */
  #countFailure(turn: RecordTurn, error: unknown): void {
    if (error === undefined) turn.failures = 0;
    else if (this.ownTimeoutMs === undefined && STUCK.includes(classifyError(error).kind))
      turn.failures += 1;
  }

  #commit(
    request: CommitRequest<Read>,
    contention: Contention,
  ): CommitResult | Promise<CommitResult> {
    const { reads, ranges, writes } = request;
    contention.dismissReaders(writes);
    const hasRead = reads.length + ranges.length > 0;
    if (!hasRead && writes.length === 0) return { committed: true };
    // A first attempt must not overtake the transactions that are queued for its keys. It reports a
    // conflict instead, and then queues behind them.
    const mayYield = hasRead && this.attempt === 1 && this.#maxAttempts > 1;
    const keys = mayYield ? contention.keysOfOthers(writes) : [];
    if (keys.length > 0) return { committed: false, keys };
    this.#isCommitting = writes.length > 0;
    return this.backend.commit(request, this);
  }

  /** @throws if there will be no further attempt */
  #noteConflict(changed: readonly Uint8Array[]): void {
    this.#isCommitting = false;
    this.#conflicts = changed;
    if (this.backend.isImmediate === true) this.#shared.queue.isNeeded = true;
    if (this.attempt >= this.#maxAttempts) {
      const message = `the transaction gave up after ${this.#describeConflicts(changed)}`;
      throw this.error("CONFLICT", message, { key: changed[0] });
    }
    this.check();
  }

  protected timeoutError(): Error {
    const conflicts = this.#conflicts;
    const busy = this.isCrowded ? ", and the program has too many calls in flight" : "";
    let reason = "its callback or a read did not finish";
    if (this.isBlocked) reason = `it waited for ${this.blocker}${busy}`;
    else if (this.#contention?.readsWait !== undefined)
      reason = `it waited for others on the same keys${busy}`;
    else if (conflicts !== undefined) reason = this.#describeConflicts(conflicts, busy);
    else if (this.#isCommitting) reason = `its commit could not start in time${busy}`;
    else if (this.#write?.turn?.hasFollowers === true)
      reason += ". Later writes of its record wait for it, so it must not wait for them";
    else reason += busy;
    const message = `the transaction did not commit within ${this.statedTimeoutMs} ms: ${reason}`;
    return this.error("TIMEOUT", message, { key: conflicts?.[0] });
  }

  #describeConflicts(keys: readonly Uint8Array[], busy = ""): string {
    const shown = keys
      .slice(0, KEYS_IN_MESSAGE)
      .map((key) => JSON.stringify(Buffer.from(key.subarray(0, 64)).toString()));
    return (
      `${counted(this.attempt, "attempt")}, with conflicts on ${shown.join(", ") || "keys that it read"}${busy}. ` +
      "Reduce contention, and check that the callback writes only through tx: " +
      "other writes are repeated by each attempt, and stay"
    );
  }
}
