/**
 * The writes that wait for admission while the backlog is full, or behind a call that waits for a
 * slow disk or at a fence, in the order of the calls.
 * `maxBytes` bounds them, though a single write of any size may wait; the write queue bounds their
 * number. Adjacent syncs share one entry.
 *
 * A **fence** is the part of its range that a `deleteRange` has yet to delete. A later write with a
 * key in it waits until the deletion has passed that key.
 */

import type { TextSpan } from "@titan/kv-common";
import { EXPIRY_BYTES, RECORD_HEADER_BYTES } from "../../files/format/record-format.js";
import { toBytes } from "../../model/bytes.js";
import { notApplied } from "../../model/errors.js";
import type { SyncMode } from "../../model/options.js";
import { mostBytes } from "./record-buffer.js";
import type { CohortKind, OnDecided, QueuedRecord, WriteBacklog } from "./write-backlog.js";

/** Upper bounds of a call's bytes, of the fresh keys that it may add, and of their bytes. */
export interface WriteSize {
  readonly bytes: number;
  readonly keys: number;
  readonly keyBytes: number;
}

/** The keys of a call, or its range. */
type Scope = readonly Pick<QueuedRecord, "key">[] | TextSpan;

/** What a step may have to wait for. Later writes then wait too. */
export interface StepNeeds {
  /** If it is itself a fence, the step continues that deletion, ahead of the waiting calls. */
  readonly scope: Scope;
  /** They bring data from a slow disk into the caches, and never reject. */
  readonly reads?: Promise<void> | undefined;
}

/** A call that waits outside, its strings encoded. */
export interface WaitingCall {
  readonly kind: CohortKind;
  readonly sync: SyncMode;
  readonly records: readonly QueuedRecord[];
  readonly size: WriteSize;
  /** The work of a call that reads before it writes. On admission it queues its own records. */
  readonly step?: () => unknown;
  readonly scope?: Scope;
  readonly onDecided: OnDecided | undefined;
  readonly answer: Promise<unknown>;
  readonly resolve: (answer: unknown) => void;
  readonly reject: (error: unknown) => void;
}

export class WaitingCalls {
  readonly #maxBytes: number;
  readonly #backlog: WriteBacklog;
  readonly #fences: ReadonlySet<TextSpan>;
  #calls: WaitingCall[] = [];
  /** The steps that wait for their reads. */
  readonly #blocked = new Set<WaitingCall>();
  /** Whether calls may be here only because a step was blocked. */
  #wasBlocked = false;
  #isAdmitting = false;
  /** Bytes that the records of all calls take up. */
  bytes = 0;

  constructor(maxBytes: number, backlog: WriteBacklog, fences: ReadonlySet<TextSpan>) {
    this.#fences = fences;
    this.#backlog = backlog;
    this.#maxBytes = maxBytes;
  }

  get count(): number {
    return this.#calls.length;
  }

  /** Whether the first call waits only for room. */
  get isNextReady(): boolean {
    const next = this.#calls[0];
    return next !== undefined && !this.#isBlocked(next);
  }

  /** Whether a new call has to wait even if the backlog has room. */
  mustWait(scope: Scope): boolean {
    return this.#calls.length > 0 || this.#isFenced(scope);
  }

  #isBlocked(call: WaitingCall): boolean {
    return this.#blocked.has(call) || this.#isFenced(call.scope ?? call.records);
  }

  #isFenced(scope: Scope): boolean {
    if (this.#fences.size === 0) return false;
    const fences = [...this.#fences];
    if ("from" in scope) return fences.some(({ from, to }) => from < scope.to && scope.from < to);
    return scope.some(({ key }) => {
      const text = Buffer.from(key).toString("latin1");
      return fences.some(({ from, to }) => from <= text && text < to);
    });
  }

  /** Whether a call of this size would be refused. */
  isFullFor(bytes: number): boolean {
    return bytes > 0 && this.bytes > 0 && this.bytes + bytes > this.#maxBytes;
  }

  /** Keeps the last call from being admitted. @returns what ends that */
  blockLast(): () => void {
    const call = this.#calls.at(-1) as WaitingCall;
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
   * Takes a call behind the others.
   * @returns its answer
   * @throws BitcaskError `BITCASK_INVALID_STRING`, `BITCASK_OVERLOADED`; nothing has changed
   */
  add(
    kind: CohortKind,
    records: readonly QueuedRecord[],
    size: WriteSize,
    sync: SyncMode,
  ): Promise<unknown> {
    const last = this.#calls.at(-1);
    if (kind === "sync" && last?.kind === "sync") return last.answer;
    const encoded = records.map(toEncoded);
    const { bytes } = sizeOf(encoded);
    return this.#push({ kind, sync, records: encoded, size: { ...size, bytes } });
  }

  /** As {@link WaitingCalls.add}, for a call whose records are not known until it is admitted. */
  addStep(bytes: number, step: () => unknown, scope: Scope): Promise<unknown> {
    const size = { bytes, keys: 0, keyBytes: 0 };
    return this.#push({ kind: "write", sync: "never", records: [], size, step, scope });
  }

  #push(call: Omit<WaitingCall, "onDecided" | "answer" | "resolve" | "reject">): Promise<unknown> {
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
    this.#calls.push({ ...call, onDecided: this.#backlog.onDecided, answer, resolve, reject });
    this.bytes += bytes;
    return answer;
  }

  /** Hands calls to `admit`, in order, for as long as their bytes fit. */
  admitWhile(fits: (bytes: number) => boolean, admit: (call: WaitingCall) => void): void {
    let admitted = 0;
    this.#isAdmitting = true;
    for (const call of this.#calls) {
      if (this.#isBlocked(call) || !fits(call.size.bytes)) break;
      this.#backlog.observed(call.onDecided, () => admit(call));
      this.bytes -= call.size.bytes;
      admitted += 1;
    }
    this.#isAdmitting = false;
    if (admitted > 0) this.#calls.splice(0, admitted);
  }

  /** Removes and returns all calls. */
  drain(): WaitingCall[] {
    const calls = this.#calls;
    this.#calls = [];
    this.#blocked.clear();
    this.bytes = 0;
    return calls;
  }
}

export function sizeOf(records: readonly QueuedRecord[]): WriteSize {
  const size = { bytes: 0, keys: 0, keyBytes: 0 };
  for (const { key, value } of records) {
    const keyBytes = mostBytes(key);
    size.bytes += mostRecordBytes(keyBytes, value);
    if (value === undefined) continue;
    size.keys += 1;
    size.keyBytes += keyBytes;
  }
  return size;
}

/** What a record may take up at most, with a key of so many bytes. */
export function mostRecordBytes(keyBytes: number, value: Uint8Array | string | undefined): number {
  return RECORD_HEADER_BYTES + EXPIRY_BYTES + keyBytes + mostBytes(value);
}

/** Encodes strings at the call, so that a bad one is refused at once although the write waits. */
function toEncoded({ key, value, expiresAt }: QueuedRecord): QueuedRecord {
  return {
    key: toBytes(key, "key"),
    value: value === undefined ? undefined : toBytes(value, "value"),
    expiresAt,
  };
}
