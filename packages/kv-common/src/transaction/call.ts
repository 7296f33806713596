/**
 * `transaction()`, by optimistic concurrency control: run the callback, then commit its writes if
 * all that it read is unchanged, or else run it again. It may have read values of different moments,
 * so its exception is validated like its result. Only a definite conflict is retried.
 */

import { backoffMs, type ChurnSet, counted, runCallback, type Settled } from "@titan/platform";
import type { Admission } from "../admission.js";
import { classifyError } from "../api/errors.js";
import { isWithin, toLatin1 } from "../key-span.js";
import type { KeyTurns, Turn } from "../key-turns.js";
import { AdmittedCall } from "./admitted-call.js";
import type { ActiveTransactionCallback, Key } from "./api.js";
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
import type { Priority } from "./priority.js";
import type { RecordOrder } from "./record-order.js";
import { RECORD_WRITE, type RecordWrite, type RunOptions } from "./record-write.js";
import type { QueuePlace, RunQueue } from "./run-queue.js";

/** Turns resolve conflicts within a process. Those that persist come from outside, and back off. */
const ATTEMPTS_WITHOUT_BACKOFF = 4;
const ATTEMPTS_WITHOUT_PRIORITY = 2;
const BACKOFF = { baseMs: 2, maxMs: 128 };
const MAX_TURN_KEYS = 1024;
const MAX_TURN_RANGES = 64;
/** The share of its remaining time that a transaction waits for any one other. */
const PATIENCE = 0.25;
/** After so many failed writes of a record in a row, those that have waited for long fail too. */
const MAX_FAILURES_AHEAD = 2;
/** A large write takes one slot for so many records, and one for so many bytes. */
const PER_SLOT = { records: 32, bytes: 64 * 1024 };
const MAX_WEIGHT = 16;
const KEYS_IN_MESSAGE = 3;

/** What the read-write transactions of one store or client share. */
export interface Writers extends TransactionHost {
  readonly owner: object;
  readonly turns: KeyTurns;
  readonly queue: RunQueue;
  readonly priority: Priority;
  readonly running: ChurnSet<{ end(error: Error): void }>;
  /** The size of the records that those calls hold. */
  recordBytes: number;
}

/** Where calls wait before their first attempt. */
export interface Lane {
  readonly admission: Admission;
  readonly records: RecordOrder;
}

export class Call<V, K extends Key, W, Read extends KeyRead>
  extends AdmittedCall
  implements AttemptOwner<V, K, W, Read>
{
  readonly backend: TransactionBackend<Read>;
  readonly coding: TransactionCoding<V, K, W>;
  readonly isReadOnly: boolean;
  readonly group: string | undefined;
  readonly mayGiveWay: boolean;
  readonly writesRecords: boolean;
  readonly weight: number;
  attempt = 0;
  onEndInCommit: ((error: Error) => void) | undefined;
  readonly #shared: Writers;
  readonly #records: RecordOrder;
  readonly #write: RecordWrite | undefined;
  readonly #maxAttempts: number;
  #attemptStartMs = 0;
  #current: Attempt<V, K, W, Read> | undefined;
  #place: QueuePlace | undefined;
  #turn: Turn | undefined;
  /** Set while the attempt's reads have to wait for the turn. */
  #turnWait: Promise<void> | undefined;
  /** Set while it waits for earlier writes of its records. */
  #recordWait: Promise<void> | undefined;
  #isQueuedForKeys = false;
  #conflicts: readonly Uint8Array[] | undefined;
  #isCommitting = false;
  #cancelPause: (() => void) | undefined;

  constructor(
    shared: Writers,
    lane: Lane,
    backend: TransactionBackend<Read>,
    coding: TransactionCoding<V, K, W>,
    options: RunOptions,
  ) {
    super(shared, lane.admission, options);
    this.backend = backend;
    this.coding = coding;
    this.isReadOnly = options.readOnly === true;
    this.#shared = shared;
    this.#maxAttempts = options.maxAttempts ?? Number.POSITIVE_INFINITY;
    this.mayGiveWay = options.maxAttempts === undefined;
    this.#records = lane.records;
    this.#write = options[RECORD_WRITE];
    this.group = this.#write?.group;
    this.writesRecords = this.#write !== undefined;
    const { keys, bytes = 0 } = this.#write ?? {};
    const size = (keys?.length ?? 1) / PER_SLOT.records + bytes / PER_SLOT.bytes;
    this.weight = Math.min(Math.ceil(size), MAX_WEIGHT);
  }

  get isIdle(): boolean {
    return this.#isQueuedForKeys || this.#current?.isIdle === true;
  }

  get limits(): TransactionLimits {
    return this.backend.limits;
  }

  run<T>(callback: ActiveTransactionCallback<T, V, K, W>): Promise<T> {
    this.#shared.running.add(this);
    this.#shared.recordBytes += this.#write?.bytes ?? 0;
    // A later step of a write already has its records, which others wait for.
    const isLaterStep = this.#write?.turn !== undefined;
    if (this.#write && !isLaterStep) this.#records.add(this.#write, this.backend.keyspace);
    return this.whenAdmitted(() => this.#runAttempts(callback), isLaterStep);
  }

  async #runAttempts<T>(callback: ActiveTransactionCallback<T, V, K, W>): Promise<T> {
    let settled: Settled<T>;
    let result: CommitResult;
    let failure: unknown;
    try {
      if (this.ended === undefined && this.#recordWait !== undefined) await this.#recordWait;
      this.#attemptStartMs = this.clock.monotonicMs();
      for (;;) {
        if (this.ended !== undefined) throw this.ended.error;
        this.attempt += 1;
        const attempt = new Attempt(this);
        this.#current = attempt;
        settled = await runCallback(this.#shared.owner, () => callback(attempt.tx), attempt);
        if (attempt.failure !== undefined) {
          if (this.#mayBeSpurious(attempt.failure.error)) continue;
          throw attempt.failure.error;
        }
        const again = this.resume();
        if (again !== undefined) await again;
        const request = attempt.request("value" in settled);
        const delay = this.#shared.priority.delay(
          this.#turn,
          this.backend.keyspace,
          request.writes,
        );
        if (delay !== undefined) await this.#pause(this.#patienceMs(), delay);
        this.check();
        const answer = this.#commit(request);
        if (!("committed" in answer && answer.committed)) this.#shared.queue.leave(this.#place);
        result = "committed" in answer ? answer : await answer;
        if (result.committed) break;
        this.#isCommitting = false;
        await this.#prepareRetry(request, result.keys);
      }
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

  /** Whether an error that ended an attempt before its commit may not recur in the next. */
  #mayBeSpurious(error: unknown): boolean {
    const isGuessed = this.attempt === 1 && this.backend.hasGuessed === true;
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

  /** Others wait for the holder of a turn, so it does not wait for a slot. */
  override resume(): Promise<void> | undefined {
    const write = this.#write;
    const hasRecords = write !== undefined && (!write.isOneStep || write.turn?.hasFollowers);
    return super.resume(hasRecords || this.#turn?.hasEnded === false);
  }

  protected override onAdmitted(): void {
    const turn = this.#write && this.#records.turnOf(this.#write);
    if (turn === undefined || turn.hasBegun) return;
    const dueMs = this.clock.monotonicMs() + this.timeoutMs;
    this.#recordWait = this.#waitFor(turn).then(() => {
      const isStuck = turn.failures >= MAX_FAILURES_AHEAD && this.clock.monotonicMs() >= dueMs;
      if (isStuck) this.end(this.timeoutError());
      this.#recordWait = undefined;
    });
  }

  beforeRead(names: readonly string[], isFirst: boolean): Promise<void> | undefined {
    // A callback that polls a known key stays idle.
    const slot = this.#turnWait ?? (names.length > 0 ? this.resume() : undefined);
    return slot ?? this.#queueForKeys(names, isFirst);
  }

  /** A transaction that starts with a contended key queues at once, which saves it an attempt. */
  #queueForKeys(names: readonly string[], isFirst: boolean): Promise<void> | undefined {
    const { turns, running, queue } = this.#shared;
    if (this.#place !== undefined && this.attempt === 1) {
      // Reading a known key again may be polling for a transaction that is behind this one.
      if (names.length > 0) queue.noteRead(this.#place);
      return this.#place.wait;
    }
    if (!isFirst || this.#turn !== undefined) return undefined;
    const keys = turns.isIdle
      ? []
      : names.slice(0, MAX_TURN_KEYS).map((name) => this.#turnKey(name));
    if (!keys.some((key) => turns.isContended(key))) {
      if (queue.isNeeded && this.attempt === 1) this.#place = queue.join();
      return this.#place?.wait;
    }
    if (!running.has(this)) return undefined;
    this.#turn = turns.join(keys);
    this.#turn.isSpeculative = true;
    this.#turn.limitWait(this.#patienceMs());
    this.#turnWait = this.#waitFor(this.#turn).then(() => this.#onTurn());
    return this.#turnWait;
  }

  async #waitFor(turn: Turn): Promise<void> {
    const isForRecords = turn === this.#write?.turn;
    if (isForRecords || this.isInBurst) this.beginWait(isForRecords);
    this.#isQueuedForKeys = true;
    await turn.begun;
    this.#isQueuedForKeys = false;
    this.endWait();
    const slot = this.resume();
    if (slot !== undefined) await slot;
  }

  #onTurn(): void {
    this.#turnWait = undefined;
    this.#attemptStartMs = this.clock.monotonicMs();
    this.check();
  }

  #release(error: unknown): void {
    const write = this.#write;
    if (this.#shared.running.delete(this) && write !== undefined) {
      this.#shared.recordBytes -= write.bytes;
      this.#records.finish(write, error, this.ownTimeoutMs === undefined);
    }
    this.#current?.close(false);
    this.#current = undefined;
    this.#shared.queue.leave(this.#place);
    this.#turn?.end();
    this.#cancelPause?.();
    this.backend.release?.();
    this.leave(error);
  }

  #commit(request: CommitRequest<Read>): CommitResult | Promise<CommitResult> {
    const { reads, ranges, writes } = request;
    if (this.#turn?.isSpeculative) {
      this.#turn.dismissReaders(new Set(writes.map(({ key }) => this.#turnKey(toLatin1(key)))));
    }
    const hasRead = reads.length + ranges.length > 0;
    if (!hasRead && writes.length === 0) return { committed: true };
    const keys = hasRead ? this.#keysOfOthers(writes) : [];
    if (keys.length > 0) return { committed: false, keys };
    this.#isCommitting = writes.length > 0;
    return this.backend.commit(request, this);
  }

  /** The written keys that others are queued for. Overtaking them could starve them. */
  #keysOfOthers(writes: readonly KeyRead[]): Uint8Array[] {
    const { turns } = this.#shared;
    if (turns.isIdle || this.attempt > 1 || this.#maxAttempts === 1) return [];
    const isOfOthers = (key: string): boolean => turns.isContended(key) && !this.#turn?.covers(key);
    return writes.map(({ key }) => key).filter((key) => isOfOthers(this.#turnKey(toLatin1(key))));
  }

  async #prepareRetry(request: CommitRequest<Read>, changed: readonly Uint8Array[]): Promise<void> {
    const { clock, random, turns } = this.#shared;
    this.#conflicts = changed;
    if (this.backend.isImmediate === true) this.#shared.queue.isNeeded = true;
    if (this.attempt >= this.#maxAttempts) {
      const message = `the transaction gave up after ${this.#describeConflicts(changed)}`;
      throw this.error("CONFLICT", message, { key: changed[0] });
    }
    this.check();
    const tookMs = clock.monotonicMs() - this.#attemptStartMs;
    const keys = contendedNames(request, changed, this.attempt > 1).map((name) =>
      this.#turnKey(name),
    );
    const turn = this.#turn;
    const excess = this.attempt - ATTEMPTS_WITHOUT_BACKOFF;
    if (
      excess < 0 &&
      turn?.hasEnded === false &&
      !this.#turnWait &&
      keys.length > 0 &&
      keys.every((key) => turn.covers(key))
    ) {
      turn.renew();
    } else {
      turn?.end();
      if (excess >= 0) {
        const delayMs = 1 + random.nextInt(backoffMs(excess + 1, BACKOFF));
        await this.#pause(delayMs);
        this.check();
      }
      this.#turn = turns.join(keys, tookMs);
      this.#turn.limitWait(this.#patienceMs());
      await this.#waitFor(this.#turn);
    }
    this.#onTurn();
    if (this.attempt >= ATTEMPTS_WITHOUT_PRIORITY && this.#turn !== undefined) {
      this.#shared.priority.claim(this.#turn, this.backend.keyspace, request);
    }
  }

  #patienceMs(): number {
    return Math.ceil(PATIENCE * this.remainingMs()) + 1;
  }

  async #pause(delayMs: number, until?: Promise<void>): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#cancelPause = this.clock.schedule(delayMs, resolve);
      void until?.then(resolve);
    });
    this.#cancelPause?.();
  }

  #turnKey(name: string): string {
    const { keyspace } = this.backend;
    return keyspace === "" ? name : `${keyspace}\u0100${name}`;
  }

  protected timeoutError(): Error {
    const conflicts = this.#conflicts;
    const busy = this.isInBurst ? ", and the program has too many calls in flight" : "";
    let reason = "its callback or a read did not finish";
    if (this.#recordWait !== undefined)
      reason = `it waited for earlier writes of its record${busy}`;
    else if (this.#turnWait !== undefined) reason = `it waited for others on the same keys${busy}`;
    else if (conflicts !== undefined) reason = this.#describeConflicts(conflicts, busy);
    else if (this.#isCommitting) reason = `its commit could not start in time${busy}`;
    else if (this.#write?.turn?.hasFollowers === true)
      reason += ". Later writes of its record wait for it, so it must not wait for them";
    else reason += busy;
    const message = `the transaction did not commit within ${this.timeoutMs} ms: ${reason}`;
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

/** What a retry queues for. Keys that it only reads count once it has lost repeatedly. */
function contendedNames(
  { reads, ranges, writes }: CommitRequest<KeyRead>,
  changed: readonly Uint8Array[],
  hasLostBefore: boolean,
): string[] {
  if (writes.length === 0) return [];
  const written = writes.slice(0, MAX_TURN_KEYS).map(({ key }) => key);
  // A range is named by both ends, since a limit moves one of them.
  const ends = ranges
    .slice(0, MAX_TURN_RANGES)
    .filter((range) => hasLostBefore || written.some((key) => isWithin(range, key)))
    .flatMap(({ from, to }) => [from, to]);
  const suspects = changed.length > 0 ? changed : reads.map(({ key }) => key);
  const read = hasLostBefore ? [...ends, ...suspects.slice(0, MAX_TURN_KEYS)] : ends;
  // No key has this prefix, so new transactions never join the queues for reads.
  return [...written.map(toLatin1), ...read.map((key) => `\u0101${toLatin1(key)}`)];
}
