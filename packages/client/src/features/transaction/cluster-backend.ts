/**
 * The requests of one `transaction()`. Reads go to each key's leader, and the commit validates
 * their revisions. A shard never reuses a revision, so a keyspace that was dropped and created again
 * is an ordinary conflict.
 */
import type {
  BufferedWrite,
  CommitRequest,
  CommitResult,
  PageRequest,
  RangePage,
  TransactionBackend,
  TransactionCall,
  TransactionLimits,
} from "@titan/kv-common";
import type { WriteOperation } from "@titan/proto";
import { Attempts } from "../../call/attempts.js";
import type { CallLimiter } from "../../call/call-limiter.js";
import type { Caller } from "../../call/caller.js";
import { forMany } from "../../call/many.js";
import { READ } from "../../call/retry-policies.js";
import type { Scanner } from "../../call/scanner.js";
import type { UnaryCalls } from "../../gen/unary-calls.js";
import { wholeMs } from "../../model/call-scope.js";
import { notApplied } from "../../model/errors.js";
import type { Answered } from "../../model/interceptors.js";
import { NO_BYTES } from "../../model/keys.js";
import { freshness } from "../../model/messages.js";
import type { CallOptions } from "../../model/requests.js";
import { transactionFailure } from "../../model/transaction-refusals.js";
import { readConsistently } from "./consistent-read.js";
import { isSizeError, ReadSnapshot } from "./read-snapshot.js";
import { type Read, toRange, toRead } from "./reads.js";

/** These only bound the client's memory. The server's batch limits are lower by default. */
const LIMITS: TransactionLimits = {
  maxReads: 100_000,
  maxReadBytes: 128 * 2 ** 20,
  maxWrites: 100_000,
  maxWriteBytes: 32 * 2 ** 20,
};
const PAGE_BYTES = 2 ** 20;
/** Up to so many gets start at once, without the cost of `forMany`. */
const FEW_KEYS = 8;
/** Reads end this much before the transaction, so that their more specific errors come first. */
const MARGIN_MS = 10;
/** The last part of the deadline, in which a request may time out through no fault of its server. */
const LATE_SHARE = 0.2;
const LINEARIZABLE = { consistency: "linearizable" } as const;

/** What all transactions of a client share. */
export interface BackendDeps {
  readonly caller: Caller;
  readonly scanner: Scanner;
  readonly scanSlots: CallLimiter;
  /** The duration of the slowest recent commit, which fades with each faster one. */
  commitMs: number;
}

export class ClusterBackend implements TransactionBackend<Read> {
  readonly limits: TransactionLimits = LIMITS;
  readonly #deps: BackendDeps;
  readonly #lateMs: number;
  /** Set for the attempt that follows a conflict without writes. */
  #snapshot: ReadSnapshot | undefined;

  constructor(
    deps: BackendDeps,
    readonly keyspace: string,
    timeoutMs: number,
  ) {
    this.#deps = deps;
    this.#lateMs = LATE_SHARE * timeoutMs;
  }

  async read(keys: readonly Uint8Array[], call: TransactionCall): Promise<Read[]> {
    const { caller } = this.#deps;
    const { keyspace } = this;
    const read = freshness(LINEARIZABLE, keyspace);
    const get = async (key: Uint8Array, options: CallOptions): Promise<Read> =>
      toRead(
        key,
        (await caller.call("get", { key, keyspace, read, quorum: undefined }, options)).answer,
      );
    try {
      const known = this.#snapshot && (await this.#snapshot.read(keys, this.#readBounds(call)));
      if (known !== undefined) return known;
      const bounds = this.#readBounds(call);
      if (keys.length <= FEW_KEYS) return await Promise.all(keys.map((key) => get(key, bounds)));
      const together = caller.options.pipelining
        ? undefined
        : await this.#readTogether(keys, bounds);
      return together ?? (await forMany(caller, keys, get, this.#readBounds(call)));
    } catch (error) {
      throw transactionFailure(error);
    }
  }

  /**
   * Without a pipeline, as in the fetch client, each get would be a request of its own.
   * @returns `undefined` if the keys or their values do not fit one request
   */
  async #readTogether(
    keys: readonly Uint8Array[],
    bounds: CallOptions,
  ): Promise<Read[] | undefined> {
    const view = { caller: this.#deps.caller, keyspace: this.keyspace };
    try {
      const results = await readConsistently(view, keys, bounds);
      return results.map((result, at) => toRead(keys[at] as Uint8Array, result));
    } catch (error) {
      if (isSizeError(error)) return undefined;
      throw error;
    }
  }

  async scan(page: PageRequest, call: TransactionCall): Promise<RangePage<Read>> {
    const { scanner, scanSlots } = this.#deps;
    const { keyspace } = this;
    const { reverse, limit } = page;
    const read = freshness(LINEARIZABLE, keyspace);
    const request = {
      range: toRange(page),
      keyspace,
      reverse,
      limit,
      read,
      keysOnly: false,
      cursor: NO_BYTES,
      pageSize: 0,
    };
    if (!scanSlots.tryAcquire()) await this.#waitForScanSlot(call);
    try {
      const known = this.#snapshot && (await this.#snapshot.scan(page, this.#readBounds(call)));
      if (known !== undefined) return known;
      const entries: Read[] = [];
      let bytes = 0;
      for await (const found of scanner.pages(request, this.#readBounds(call))) {
        entries.push(...found);
        for (const { key, value } of found) bytes += key.length + value.length;
        if (bytes >= PAGE_BYTES) return { entries, hasMore: true };
      }
      return { entries, hasMore: entries.length === limit };
    } catch (error) {
      throw transactionFailure(error);
    } finally {
      scanSlots.release();
    }
  }

  async commit(attempt: CommitRequest<Read>, call: TransactionCall): Promise<CommitResult> {
    const { caller } = this.#deps;
    const isReadOnly = attempt.writes.length === 0;
    if (isReadOnly && this.#snapshot?.isSufficient === true) return { committed: true };
    const request = {
      operations: attempt.writes.map(toOperation),
      reads: [...attempt.reads],
      ranges: attempt.ranges.map((one) => ({ range: toRange(one), entries: [...one.entries] })),
      keyspace: this.keyspace,
      writeId: undefined,
    };
    try {
      const { answer } = await (isReadOnly
        ? caller.call("commit", request, this.#readBounds(call), READ)
        : this.#write(request, call));
      if (answer.committed) return { committed: true };
      this.#snapshot = isReadOnly
        ? new ReadSnapshot(caller, this.keyspace, attempt, this.#snapshot)
        : undefined;
      return { committed: false, keys: answer.conflicts };
    } catch (error) {
      throw transactionFailure(error);
    }
  }

  async #write(
    request: UnaryCalls["commit"][0],
    call: TransactionCall,
  ): Promise<Answered<UnaryCalls["commit"][1]>> {
    const deps = this.#deps;
    const leftMs = call.remainingMs();
    // A commit that the deadline cuts off has an unknown outcome. One that is never sent has not.
    if (leftMs < Math.min(this.#lateMs, 2 * deps.commitMs + MARGIN_MS)) {
      return new Promise((_, reject) => {
        call.onEndInCommit = reject;
      });
    }
    const bounds = { timeoutMs: wholeMs(leftMs), signal: call.signal };
    const answered = await deps.caller.call("commit", request, bounds);
    deps.commitMs = Math.max(0.9 * deps.commitMs, leftMs - call.remainingMs());
    return answered;
  }

  async #waitForScanSlot(call: TransactionCall): Promise<void> {
    const { caller, scanSlots } = this.#deps;
    if (!scanSlots.hasRoom()) {
      throw notApplied("CLIENT_OVERLOADED", "too many range reads are queued (maxQueuedCalls)");
    }
    const scope = caller.openScope(this.#readBounds(call));
    try {
      await scanSlots.wait(scope);
    } catch {
      throw new Attempts(caller.context, scope, READ).ended("queued");
    } finally {
      scope.finish();
    }
  }

  /** A late read outlasts the transaction, whose own error says what took the time. */
  #readBounds(call: TransactionCall): CallOptions {
    const leftMs = call.remainingMs();
    const isLate = leftMs < Math.max(this.#lateMs, 2 * MARGIN_MS);
    const timeoutMs = wholeMs(isLate ? leftMs + this.#lateMs : leftMs - MARGIN_MS);
    return { timeoutMs, signal: call.signal };
  }
}

function toOperation({ key, value, ttlMs = 0, keepTtl }: BufferedWrite): WriteOperation {
  if (value === undefined) return { operation: { $case: "delete", value: { key } } };
  if (keepTtl) return { operation: undefined, putKeepingTtl: { key, value, ttlMs } };
  return { operation: { $case: "put", value: { key, value, ttlMs } } };
}
