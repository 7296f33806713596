/**
 * `putMany` and `insertMany`. One such call is a *load*: it reads records from any iterable, its
 * *source*, and writes them in *steps*, which are transactions of bounded size. If it fails midway,
 * its error says which records remain.
 *
 * For example, 1,200 records take steps of 500, 500 and 200. A step that is too large is halved. If
 * the second step finds a duplicate, the first stays stored, and `error.remaining` has 700 records.
 */
import { classifyError } from "@titan/kv-common";
import type { RecordOptions } from "../../model/api.js";
import { CollectionError, messageOf } from "../../model/errors.js";
import type { EncodedRecord } from "../codec/record-codec.js";
import {
  BoundedReader,
  LARGEST_STEP,
  RECORD_OVERHEAD,
  STEP_BYTES,
} from "../context/bounded-reads.js";
import { yieldToEventLoop } from "../context/context.js";
import { checkCall, type Scope } from "../context/scopes.js";
import type { RecordWriter } from "./record-writer.js";
import type { Release, Transact } from "./write-order.js";

/**
 * Sources that are encoded completely at the call. They are in memory already, and the caller may
 * change them as soon as the call has returned.
 */
const IN_MEMORY = /^\[object (Array|Set|Map)( Iterator)?\]$/;
/** For other synchronous sources, this many bytes are validated before the first write. */
const READ_AHEAD = 32 * 2 ** 20;
/** The generators that a failed call has closed. They would look empty, so they are refused. */
const closed = new WeakSet<object>();

interface Bulk {
  readonly scope: Scope;
  readonly writer: RecordWriter;
  readonly encode: (record: unknown) => EncodedRecord;
}

/** @returns the stored records, for `insertMany` */
export async function writeMany(
  bulk: Bulk,
  call: "putMany()" | "insertMany()",
  records: Iterable<unknown> | AsyncIterable<unknown>,
  options: RecordOptions | undefined,
): Promise<unknown[]> {
  checkCall(options, call);
  const isObject = typeof records === "object" && records !== null;
  if (!isObject || !(Symbol.iterator in records || Symbol.asyncIterator in records)) {
    throw new TypeError(`${call} requires an array or another iterable of records`);
  }
  if (closed.has(records))
    throw new TypeError(
      `${call} was given a generator that a failed call has closed; create a new one`,
    );
  const isInMemory = IN_MEMORY.test(Object.prototype.toString.call(records));
  const readsAllFirst = bulk.scope.isShared || isInMemory;
  const load = new Load(bulk, call === "insertMany()", options);
  try {
    if (Symbol.iterator in records) {
      // This loop awaits nothing before the first write, so that write is ordered before later calls.
      for (const record of records)
        if (load.add(record) && !readsAllFirst && !load.isReadingAhead) await load.flush(false);
    } else {
      for await (const record of records)
        if (load.add(record) && !readsAllFirst) await load.flush(false);
    }
    await load.flush(true);
    return load.stored;
  } catch (cause) {
    if ("next" in records && "return" in records) closed.add(records);
    throw load.failure(call, cause, isInMemory);
  }
}

class Load {
  readonly stored: unknown[] = [];
  readonly #bulk: Bulk;
  readonly #mode: { readonly mustBeNew: boolean; readonly options: RecordOptions | undefined };
  readonly #reader = new BoundedReader();
  /** The records that have been read. The first `#done` of them are written. */
  #batch: EncodedRecord[] = [];
  #done = 0;
  #bytes = 0;
  #written = 0;
  #stepSize = LARGEST_STEP;
  /** How many records a failed step may have stored, unless that step was the whole call. */
  #inDoubt = 0;
  #invalid: unknown[] = [];
  #hasReadAll = false;

  constructor(bulk: Bulk, mustBeNew: boolean, options: RecordOptions | undefined) {
    this.#bulk = bulk;
    this.#mode = { mustBeNew, options };
  }

  get isReadingAhead(): boolean {
    return this.#written === 0 && this.#bytes + this.#batch.length * RECORD_OVERHEAD <= READ_AHEAD;
  }

  /** Encodes a record into the batch. @returns whether the batch now holds more than one step */
  add(record: unknown): boolean {
    try {
      const encoded = this.#bulk.encode(record);
      this.#batch.push(encoded);
      this.#bytes += encoded.text.length;
    } catch (error) {
      const at = this.#written + this.#batch.length;
      this.#invalid = [record];
      if (error instanceof Error) error.message = `records[${at}]: ${error.message}`;
      throw error;
    }
    return this.#batch.length > LARGEST_STEP || this.#bytes > STEP_BYTES;
  }

  async flush(isLast: boolean): Promise<void> {
    this.#hasReadAll = isLast;
    await this.#bulk.writer.order.inOrder(this.#batch, this.#mode.options, (transact, _, release) =>
      this.#writeBatch(transact, release, isLast),
    );
    this.#batch = this.#batch.slice(this.#done);
    this.#done = 0;
    this.#bytes = this.#batch[0]?.text.length ?? 0;
    // An embedded store without syncs may never yield to the event loop, and neither may the
    // source.
    if (!isLast) await yieldToEventLoop();
  }

  async #writeBatch(transact: Transact, release: Release, isLast: boolean): Promise<void> {
    const { scope, writer } = this.#bulk;
    const batch = this.#batch;
    if (scope.isShared) this.#stepSize = batch.length;
    let isAtomic = isLast && this.#written === 0 && batch.length <= this.#stepSize;
    // The last record made the batch exceed one step, so keep it for the next batch, unless it is
    // the only record or the source has ended.
    const end = isLast || batch.length === 1 ? batch.length : batch.length - 1;
    while (this.#done < end) {
      let bytes = 0;
      const step = batch
        .slice(this.#done, Math.min(this.#done + this.#stepSize, end))
        .filter(({ text }, at) => (bytes += text.length) <= STEP_BYTES || at === 0 || isAtomic);
      try {
        const reader = isAtomic || step.length === 1 ? undefined : this.#reader;
        await writer.writeStep(step, this.#mode.mustBeNew, transact, reader);
      } catch (error) {
        const { kind, outcome } = classifyError(error);
        if (kind !== "too-large" || step.length === 1 || scope.isShared) {
          if (!isAtomic && outcome !== "not-applied") this.#inDoubt = step.length;
          throw error;
        }
        this.#stepSize = step.length >> 1;
        isAtomic = false;
        continue;
      }
      this.#done += step.length;
      this.#written += step.length;
      if (this.#done < end) release(this.#done);
      this.#stepSize = Math.min(this.#stepSize + (this.#stepSize >> 2) + 1, LARGEST_STEP);
      if (this.#mode.mustBeNew) for (const { output } of step) this.stored.push(output);
    }
  }

  /**
   * Builds the error for the whole call. A step's own error is passed on only if no other step has
   * stored records, since its `outcome` would otherwise be misleading.
   */
  failure(call: string, cause: unknown, isInMemory: boolean): unknown {
    const [written, inDoubt, { mustBeNew }] = [this.#written, this.#inDoubt, this.#mode];
    const remaining = [
      ...this.#batch.slice(this.#done).map(({ output }) => output),
      ...this.#invalid,
    ];
    const read = written + remaining.length;
    const isUnwritten = written + inDoubt === 0;
    if (isUnwritten && (isInMemory || read === 0)) return cause;
    const state =
      inDoubt === 0
        ? "Correct the cause, or remove the record that it names from error.remaining, and"
        : `The next ${inDoubt} may be stored too, so${mustBeNew ? " leave out those that getMany() finds, and" : ""}`;
    const rest = this.#hasReadAll
      ? ""
      : `. The source is closed, so then create it again, and pass what follows its first ${read} records`;
    const advice = `${state} continue with ${call.slice(0, -1)}error.remaining)${rest}`;
    // These are not enumerable, so that a log of the error does not hold the records.
    const details = {
      remaining: { value: remaining },
      stored: { value: mustBeNew ? this.stored : undefined },
    };
    // If nothing was written, the details are added to the original error, which keeps its code. If
    // that error already has another call's details, as the reason of a shared abort signal can, it
    // is wrapped instead.
    if (
      isUnwritten &&
      cause instanceof Error &&
      Object.isExtensible(cause) &&
      !("remaining" in cause)
    ) {
      if (cause instanceof CollectionError || this.#invalid.length > 0)
        cause.message += `. ${advice}`;
      return Object.defineProperties(cause, details);
    }
    const total = this.#hasReadAll ? ` of ${read}` : "";
    const message = `${call} failed after it had stored ${written}${total} records: ${messageOf(cause)}. ${advice}`;
    const error = new CollectionError("COLLECTION_PARTLY_WRITTEN", message, { written, cause });
    return Object.defineProperties(error, details);
  }
}
