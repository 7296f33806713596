/**
 * The calls that cannot enter the backlog yet. They wait in a *line*, in call order.
 *
 * Suppose that the backlog has room for 1 MiB. A put of 2 MiB waits here, and so does a small put
 * after it, which must not overtake. When a round has made room, both are *admitted* to the backlog.
 * A call also waits for a range deletion, or for reads from a slow disk if it is a *step*: a
 * function that reads before it writes, such as `increment`.
 *
 * `maxWaitingBytes` bounds the line, though a single write of any size may wait. The write queue
 * bounds the number of calls. Adjacent syncs share one entry, so a sync is never refused.
 *
 * If a fence allows overtaking, a call that it stops leaves the line when it reaches the front, and
 * returns to the front later. Held calls are therefore older than all calls in the line. The bounds
 * count both.
 */

import { type Clock, captureContext, type InContext } from "@titan/platform";
import { warnOnce } from "@titan/platform/portable-checks";
import { EXPIRY_BYTES, RECORD_HEADER_BYTES } from "../../files/format/record-format.js";
import { toOwnBytes } from "../../model/bytes.js";
import { notApplied } from "../../model/errors.js";
import type { ResolvedOptions, SyncMode } from "../../model/options.js";
import { AFTER_HELD_CALLS, type Fences, type Scope } from "./fences.js";
import { maxEncodedBytes } from "./record-buffer.js";
import type { GroupKind, OnDecided, QueuedRecord, WriteBacklog } from "./write-backlog.js";

/** A range deletion that delays the writes of other keys for this long causes a warning. */
const LONG_DELAY_MS = 100;

/** Upper bounds of a call's bytes, of the new keys that it may add, and of their bytes. */
export interface WriteSize {
  readonly bytes: number;
  readonly keys: number;
  readonly keyBytes: number;
}

/** What a step may have to wait for. */
export interface StepNeeds {
  /**
   * The keys or the range that the step changes. If this is an active fence, the step is that
   * deletion's next batch, and runs ahead of the waiting calls.
   */
  readonly scope: Scope;
  /**
   * The keys or ranges that the step only validates. A fence on them makes the step wait, but later
   * calls on them are not held back.
   */
  readonly validated?: Scope | undefined;
  /** Resolves when the step's data is cached, and never rejects. Later writes wait for it too. */
  readonly reads?: Promise<void> | undefined;
}

/** A call that has not entered the backlog yet. Its keys and values are already bytes. */
export interface WaitingCall {
  readonly kind: GroupKind;
  readonly sync: SyncMode;
  readonly records: readonly QueuedRecord[];
  readonly size: WriteSize;
  /** The work of a call that reads before it writes. On admission it queues its own records. */
  readonly step?: () => unknown;
  readonly scope: Scope;
  readonly validated?: Scope | undefined;
  /** Whether the call was made after a round had found the disk full, and before its retry ended. */
  readonly followsFailure: boolean;
  readonly onDecided: OnDecided | undefined;
  /** The caller's async context, if admitting the call may run its schema or a codec. */
  readonly inContext?: InContext;
  readonly answer: Promise<unknown>;
  readonly resolve: (answer: unknown) => void;
  readonly reject: (error: unknown) => void;
}

export class WaitingCalls {
  readonly #maxBytes: number;
  readonly #isCompressing: boolean;
  readonly #backlog: WriteBacklog;
  readonly #fences: Fences<WaitingCall>;
  readonly #clock: Clock;
  /**
   * The time at which a fence stopped the line. The duration is added to `stoppedMs` only at the
   * next admission, so a hung disk does not extend any deadline.
   */
  #stoppedSinceMs: number | undefined;
  /** Since when the stopped line has had a write that `allowOvertaking` would let pass. */
  #delaysOthersSinceMs: number | undefined;
  #calls: WaitingCall[] = [];
  /** The steps that wait for their reads. */
  readonly #blocked = new Set<WaitingCall>();
  /** Whether calls may be here only because a step was blocked. */
  #wasBlocked = false;
  #isAdmitting = false;
  /** Bytes that the records of all calls take up. */
  bytes = 0;

  constructor(options: ResolvedOptions, backlog: WriteBacklog, fences: Fences<WaitingCall>) {
    this.#fences = fences;
    this.#clock = options.clock;
    this.#backlog = backlog;
    this.#maxBytes = options.maxWaitingBytes;
    this.#isCompressing = options.encoding.packer !== undefined;
  }

  get count(): number {
    return this.#calls.length + this.#fences.heldCount;
  }

  /** Whether the first call waits only for room. */
  get isNextReady(): boolean {
    const next = this.#calls[0];
    return next !== undefined && !this.#blocked.has(next) && !this.#stopsLine(next);
  }

  /** Whether a new call has to wait even if the backlog has room. */
  mustWait(scope: Scope, validated?: Scope): boolean {
    return this.#calls.length > 0 || this.#isFenced(scope, validated);
  }

  #isFenced(scope: Scope, validated: Scope | undefined): boolean {
    return this.#fences.stops(scope) || this.#fences.stops(validated);
  }

  /** Whether the first call waits at a fence that keeps the order. Notes when that began. */
  #stopsLine({ scope, validated }: WaitingCall): boolean {
    const isStopped = this.#fences.stopsLine(scope) || this.#fences.stopsLine(validated);
    if (isStopped) this.#stoppedSinceMs ??= this.#clock.monotonicMs();
    return isStopped;
  }

  #countStop(): void {
    if (this.#stoppedSinceMs === undefined) return;
    this.#fences.stoppedMs += this.#clock.monotonicMs() - this.#stoppedSinceMs;
    this.#stoppedSinceMs = undefined;
  }

  /** Notes if a new call waits only because an earlier one has stopped the line. */
  #noteDelay({ kind, scope, validated }: WaitingCall): void {
    if (this.#stoppedSinceMs === undefined || this.#delaysOthersSinceMs !== undefined) return;
    if (kind === "sync" || this.#isFenced(scope, validated)) return;
    this.#delaysOthersSinceMs = this.#clock.monotonicMs();
  }

  #warnOfLongDelay(): void {
    if (this.#delaysOthersSinceMs === undefined) return;
    if (this.#clock.monotonicMs() - this.#delaysOthersSinceMs < LONG_DELAY_MS) return;
    warnOnce(
      `deleteRange() has delayed the writes of other keys for ${LONG_DELAY_MS} ms, because they wait behind a write to its range. ` +
        "With maxWaitMs or timeoutMs, they can fail. If they need not keep their order, pass allowOvertaking: true to deleteRange()",
    );
  }

  /** @returns whether the call is now held at a fence */
  #holdIfFenced(call: WaitingCall): boolean {
    const isFenced = this.#isFenced(call.scope, call.validated);
    if (isFenced) this.#fences.hold(call, call.scope);
    return isFenced;
  }

  /** Returns calls that were held at a fence to the front of the line. */
  putBack(calls: readonly WaitingCall[]): void {
    this.#calls = calls.concat(this.#calls);
  }

  /** Whether a call of this size would be refused. */
  isFullFor(bytes: number): boolean {
    return bytes > 0 && this.bytes > 0 && this.bytes + bytes > this.#maxBytes;
  }

  /** Keeps a call from being admitted, until the returned function is called. */
  block(call: WaitingCall): () => void {
    this.#blocked.add(call);
    this.#wasBlocked = true;
    return () => void this.#blocked.delete(call);
  }

  /** Unblocks all calls. @returns whether calls may now be admitted */
  releaseAll(): boolean {
    if (!this.#wasBlocked || this.#isAdmitting) return false;
    this.#wasBlocked = false;
    this.#blocked.clear();
    return true;
  }

  /**
   * Adds a call to the end of the line.
   * @returns its answer
   * @throws BitcaskError `BITCASK_INVALID_STRING`, `BITCASK_OVERLOADED`; nothing has changed
   */
  add(
    kind: GroupKind,
    records: readonly QueuedRecord[],
    size: WriteSize,
    sync: SyncMode,
  ): Promise<unknown> {
    const last = this.#calls.at(-1) ?? this.#fences.lastHeld;
    if (kind === "sync" && last?.kind === "sync") return last.answer;
    const encoded = records.map(toEncoded);
    const { bytes } = sizeOf(encoded);
    const scope = scopeOf(kind, encoded);
    const call = { kind, sync, records: encoded, scope, size: { ...size, bytes } };
    const kept = this.#isCompressing ? { ...call, inContext: captureContext() } : call;
    return this.#push(kept).answer;
  }

  /** As {@link WaitingCalls.add}, for a call whose records are not known until it is admitted. */
  addStep(bytes: number, step: () => unknown, { scope, validated }: StepNeeds): WaitingCall {
    const size = { bytes, keys: 0, keyBytes: 0 };
    const inContext = captureContext();
    return this.#push({
      kind: "write",
      sync: "never",
      records: [],
      size,
      step,
      scope,
      validated,
      inContext,
    });
  }

  #push(
    call: Omit<WaitingCall, "onDecided" | "followsFailure" | "answer" | "resolve" | "reject">,
  ): WaitingCall {
    const { bytes } = call.size;
    if (this.isFullFor(bytes)) {
      const message = `${this.bytes} bytes of writes are waiting to be queued (maxWaitingBytes); await earlier ones`;
      throw notApplied("BITCASK_OVERLOADED", message);
    }
    let resolve!: WaitingCall["resolve"];
    let reject!: WaitingCall["reject"];
    const answer = new Promise<unknown>((...settlers) => {
      [resolve, reject] = settlers;
    });
    const { onDecided, isClosed: followsFailure } = this.#backlog;
    const waiting = { ...call, onDecided, followsFailure, answer, resolve, reject };
    const staysInLine = this.#calls.length > 0 || this.#stopsLine(waiting);
    if (staysInLine || !this.#holdIfFenced(waiting)) this.#calls.push(waiting);
    this.#noteDelay(waiting);
    this.bytes += bytes;
    return waiting;
  }

  /** Hands calls to `enqueue`, in order, for as long as their bytes fit. */
  admit(enqueue: (call: WaitingCall) => void): void {
    this.#countStop();
    this.#warnOfLongDelay();
    let removed = 0;
    this.#isAdmitting = true;
    for (const call of this.#calls) {
      if (this.#stopsLine(call)) break;
      if (!this.#holdIfFenced(call)) {
        if (this.#blocked.has(call) || !this.#backlog.fits(call.size.bytes)) break;
        const { onDecided, inContext } = call;
        const run = (): void => enqueue(call);
        this.#backlog.observed(onDecided, inContext ? () => inContext(run) : run);
        this.bytes -= call.size.bytes;
      }
      removed += 1;
    }
    this.#isAdmitting = false;
    if (this.#stoppedSinceMs === undefined) this.#delaysOthersSinceMs = undefined;
    if (removed > 0) this.#calls.splice(0, removed);
  }

  /** Removes and returns all calls, except those that `stay`, which keep their order. */
  drain(stay: (call: WaitingCall) => boolean): WaitingCall[] {
    const calls = this.#fences.drain().concat(this.#calls);
    this.#countStop();
    this.#delaysOthersSinceMs = undefined;
    this.#calls = calls.filter(stay);
    this.#blocked.clear();
    this.bytes = this.#calls.reduce((sum, { size }) => sum + size.bytes, 0);
    return calls.filter((call) => !stay(call));
  }
}

export function scopeOf(kind: GroupKind, records: readonly QueuedRecord[]): Scope {
  return kind === "sync" ? AFTER_HELD_CALLS : records;
}

export function sizeOf(records: readonly QueuedRecord[]): WriteSize {
  const size = { bytes: 0, keys: 0, keyBytes: 0 };
  for (const { key, value, hasAsciiKey } of records) {
    const keyBytes = hasAsciiKey ? key.length : maxEncodedBytes(key);
    size.bytes += maxRecordBytes(keyBytes, value);
    if (value === undefined) continue;
    size.keys += 1;
    size.keyBytes += keyBytes;
  }
  return size;
}

/** An upper bound of the size of a record whose key has `keyBytes` bytes. */
export function maxRecordBytes(keyBytes: number, value: Uint8Array | string | undefined): number {
  return RECORD_HEADER_BYTES + EXPIRY_BYTES + keyBytes + maxEncodedBytes(value);
}

/**
 * Encodes strings immediately, so that an invalid one is refused at the call even though the write
 * waits. Copies bytes, since the caller may reuse them meanwhile.
 */
function toEncoded({ key, value, expiresAt }: QueuedRecord): QueuedRecord {
  return {
    key: toOwnBytes(key, "key"),
    value: value === undefined ? undefined : toOwnBytes(value, "value"),
    expiresAt,
  };
}
