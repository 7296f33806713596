/**
 * `transaction()`, by optimistic concurrency control: run the callback, then commit its writes if
 * all that it read is unchanged, or else run it again. It may have read values of different moments,
 * so its exception is validated like its result. Only a definite conflict is retried.
 */

import {
  backoffMs,
  ChurnSet,
  checkOptions,
  counted,
  Deadline,
  isAbortSignal,
  isInsideCallback,
  type OptionNames,
  onTimeoutOrAbort,
  runCallback,
  type Settled,
} from "@titan/platform";
import { isWithin, toLatin1 } from "../key-span.js";
import { KeyTurns, type Turn } from "../key-turns.js";
import type { ActiveTransactionCallback, Key, TransactionOptions } from "./api.js";
import { Attempt, type AttemptOwner, checkPositive } from "./attempt.js";
import type {
  CommitRequest,
  CommitResult,
  KeyRead,
  SnapshotBackend,
  TransactionBackend,
  TransactionCoding,
  TransactionErrorFactory,
  TransactionHost,
  TransactionLimits,
} from "./backend.js";
import { Priority } from "./priority.js";
import { ReadOnlyCall } from "./read-only.js";
import { type QueuePlace, RunQueue } from "./run-queue.js";

const OPTIONS: OptionNames<TransactionOptions> = {
  timeoutMs: true,
  signal: true,
  maxAttempts: true,
  readOnly: true,
  independent: true,
};
/** Turns resolve conflicts within a process. Those that persist come from outside, and back off. */
const ATTEMPTS_WITHOUT_BACKOFF = 4;
const ATTEMPTS_WITHOUT_PRIORITY = 2;
const BACKOFF = { baseMs: 2, maxMs: 128 };
const MAX_TURN_KEYS = 1024;
const MAX_TURN_RANGES = 64;
/** The share of its remaining time that a transaction waits for any one other. */
const PATIENCE = 0.25;
const KEYS_IN_MESSAGE = 3;

interface Shared extends TransactionHost {
  readonly owner: object;
  readonly turns: KeyTurns;
  readonly queue: RunQueue;
  readonly priority: Priority;
  readonly running: ChurnSet<{ end(error: Error): void }>;
}

/** Runs the transactions of one store or client, including those of its views. */
export class TransactionRunner {
  readonly #shared: Shared;
  readonly #readers = new ChurnSet<{ end(error: Error): void }>();

  constructor(host: TransactionHost) {
    this.#shared = {
      ...host,
      owner: host.owner ?? this,
      turns: new KeyTurns(host.clock),
      queue: new RunQueue(),
      priority: new Priority(),
      running: new ChurnSet(),
    };
  }

  /** The number of read-write transactions that have neither committed nor failed. */
  get size(): number {
    return this.#shared.running.size;
  }

  run<T, V, K extends Key, W, Read extends KeyRead>(
    backend: TransactionBackend<Read>,
    coding: TransactionCoding<V, K, W>,
    callback: ActiveTransactionCallback<T, V, K, W>,
    options?: TransactionOptions,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#checkCall(callback, options ?? {});
      new Call(this.#shared, backend, coding, options ?? {}, reject)
        .run(callback)
        .then(resolve, reject);
    });
  }

  async runReadOnly<T, V, K extends Key, W, Read extends KeyRead>(
    backend: SnapshotBackend<Read>,
    coding: TransactionCoding<V, K, W>,
    callback: ActiveTransactionCallback<T, V, K, W>,
    options?: TransactionOptions,
  ): Promise<T> {
    this.#checkCall(callback, options ?? {});
    const call = new ReadOnlyCall(this.#shared, backend, coding, options ?? {});
    this.#readers.add(call);
    try {
      return await call.run(this.#shared.owner, callback);
    } finally {
      this.#readers.delete(call);
    }
  }

  #checkCall(callback: unknown, options: TransactionOptions): void {
    if (typeof callback !== "function") {
      throw new TypeError("transaction() requires a function: async (tx) => result");
    }
    const { independent = false } = options;
    if (typeof independent !== "boolean") throw new TypeError("independent must be true or false");
    if (!independent && isInsideCallback(this.#shared.owner)) {
      const message =
        "transactions cannot be nested; pass tx to the inner function, " +
        "or call it after the outer transaction. " +
        "If it should commit by itself, give it the option { independent: true }";
      throw this.#shared.error("TRANSACTION_MISUSED", message);
    }
    checkOptions(options, OPTIONS, "transaction()");
    const { timeoutMs, signal, maxAttempts, readOnly = false } = options;
    checkPositive(timeoutMs, "timeoutMs");
    checkPositive(maxAttempts, "maxAttempts");
    if (signal !== undefined && !isAbortSignal(signal))
      throw new TypeError("signal must be an AbortSignal");
    if (typeof readOnly !== "boolean") throw new TypeError("readOnly must be true or false");
  }

  /** Fails all transactions, except those whose commit is in progress and succeeds. */
  stop(error: Error): void {
    for (const call of this.#shared.running.values()) call.end(error);
    for (const call of this.#readers.values()) call.end(error);
  }
}

class Call<V, K extends Key, W, Read extends KeyRead>
  extends Deadline
  implements AttemptOwner<V, K, W, Read>
{
  readonly backend: TransactionBackend<Read>;
  readonly coding: TransactionCoding<V, K, W>;
  readonly error: TransactionErrorFactory;
  readonly signal: AbortSignal | undefined;
  readonly isReadOnly: boolean;
  attempt = 0;
  onEndInCommit: ((error: Error) => void) | undefined;
  readonly #shared: Shared;
  readonly #reject: (error: unknown) => void;
  readonly #maxAttempts: number;
  #attemptStartMs: number;
  #current: Attempt<V, K, W, Read> | undefined;
  #place: QueuePlace | undefined;
  #turn: Turn | undefined;
  /** Set while the attempt's reads have to wait for the turn. */
  #turnWait: Promise<void> | undefined;
  #conflicts: readonly Uint8Array[] | undefined;
  #isCommitting = false;
  #ended: { readonly error: unknown } | undefined;
  #cancelDeadline: (() => void) | undefined;
  #cancelPause: (() => void) | undefined;

  constructor(
    shared: Shared,
    backend: TransactionBackend<Read>,
    coding: TransactionCoding<V, K, W>,
    options: TransactionOptions,
    reject: (error: unknown) => void,
  ) {
    const { timeoutMs, signal, maxAttempts } = options;
    const startedMs = shared.clock.monotonicMs();
    super(shared.clock, timeoutMs ?? shared.timeoutMs, signal, startedMs);
    this.backend = backend;
    this.coding = coding;
    this.error = shared.error;
    this.signal = signal;
    this.isReadOnly = options.readOnly === true;
    this.#shared = shared;
    this.#reject = reject;
    this.#maxAttempts = maxAttempts ?? Number.POSITIVE_INFINITY;
    this.#attemptStartMs = startedMs;
  }

  get limits(): TransactionLimits {
    return this.backend.limits;
  }

  async run<T>(callback: ActiveTransactionCallback<T, V, K, W>): Promise<T> {
    let settled: Settled<T>;
    let result: CommitResult;
    try {
      this.#start();
      for (;;) {
        if (this.#ended !== undefined) throw this.#ended.error;
        this.attempt += 1;
        const attempt = new Attempt(this);
        this.#current = attempt;
        settled = await runCallback(this.#shared.owner, () => callback(attempt.tx), attempt);
        if (attempt.failure !== undefined) throw attempt.failure.error;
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
    } finally {
      this.#release();
    }
    if (result.durable !== undefined) await result.durable;
    if ("error" in settled) throw settled.error;
    return settled.value;
  }

  check(): void {
    if (this.remainingMs() === 0) this.#timeOut();
    if (this.#ended !== undefined) throw this.#ended.error;
  }

  end(error: Error): void {
    if (this.#ended !== undefined) return;
    this.#ended = { error };
    this.#release();
    if (this.#isCommitting) this.onEndInCommit?.(error);
    else this.#reject(error);
  }

  /** A transaction that starts with a contended key queues at once, which saves it an attempt. */
  beforeRead(names: readonly string[], isFirst: boolean): Promise<void> | undefined {
    const { turns, running, queue } = this.#shared;
    if (this.#place !== undefined && this.attempt === 1) {
      // Reading a known key again may be polling for a transaction that is behind this one.
      if (names.length > 0) queue.noteRead(this.#place);
      return this.#place.wait;
    }
    if (!isFirst || this.#turn !== undefined) return this.#turnWait;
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
    this.#turnWait = this.#turn.begun.then(() => this.#onTurn());
    return this.#turnWait;
  }

  #onTurn(): void {
    this.#turnWait = undefined;
    this.#attemptStartMs = this.clock.monotonicMs();
    this.check();
  }

  #start(): void {
    const { clock, timeoutMs, signal } = this;
    const end = (): void => {
      if (!this.isAborted) return this.#timeOut();
      this.end(this.error("ABORTED", "the transaction was aborted", { cause: signal?.reason }));
    };
    this.#shared.running.add(this);
    this.#cancelDeadline = onTimeoutOrAbort(clock, timeoutMs, signal, end, true);
  }

  #release(): void {
    this.#shared.running.delete(this);
    this.#current?.close(false);
    this.#shared.queue.leave(this.#place);
    this.#turn?.end();
    this.#cancelDeadline?.();
    this.#cancelPause?.();
    this.backend.release?.();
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
      await this.#turn.begun;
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

  #timeOut(): void {
    const conflicts = this.#conflicts;
    let reason = "its callback or a read did not finish";
    if (this.#turnWait !== undefined) reason = "it waited for others on the same keys";
    else if (conflicts !== undefined) reason = this.#describeConflicts(conflicts);
    else if (this.#isCommitting) reason = "its commit could not start";
    const message = `the transaction did not commit within ${this.timeoutMs} ms: ${reason}`;
    this.end(this.error("TIMEOUT", message, { key: conflicts?.[0] }));
  }

  #describeConflicts(keys: readonly Uint8Array[]): string {
    const shown = keys
      .slice(0, KEYS_IN_MESSAGE)
      .map((key) => JSON.stringify(Buffer.from(key.subarray(0, 64)).toString()));
    return (
      `${counted(this.attempt, "attempt")}, with conflicts on ${shown.join(", ") || "keys that it read"}. ` +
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
