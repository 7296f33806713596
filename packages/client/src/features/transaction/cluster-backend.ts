/**
 * Sends the requests of one optimistic `transaction()` to a cluster. Reads go to each key's leader, and
 * the commit validates their revisions. A shard never reuses a revision, so a keyspace that was dropped
 * and recreated causes an ordinary conflict.
 *
 * To save round trips, the first attempt *guesses*, that is, it reads speculatively. It skips the reads
 * whose result was predicted through `expect`, and the leader serves the others without confirming its
 * leadership. The attempt's result or error is reported only after its reads have been validated.
 *
 * After a conflict, a retry may wait for its *turn* in the leader's queue for the contended key. Such
 * an attempt also guesses, by reusing the previous attempt's reads of the other keys.
 */
import {
  type BufferedWrite,
  type CommitRequest,
  type CommitResult,
  classifyError,
  type Expectation,
  PART_OF,
  type PageRequest,
  type PartOptions,
  type RangePage,
  type RemoteTurn,
  type TransactionBackend,
  type TransactionCall,
  type TransactionLimits,
} from "@titan/kv-common";
import type { WriteOperation } from "@titan/proto";
import { forMany } from "../../call/many.js";
import { isWithheld, READ } from "../../call/retry-policies.js";
import type { Scanner } from "../../call/scanner.js";
import { wholeMs } from "../../model/call-scope.js";
import { type ClientError, isClientError } from "../../model/errors.js";
import { NO_BYTES, toLatin1 } from "../../model/keys.js";
import { freshness } from "../../model/messages.js";
import { mayDependOnReads, transactionFailure } from "../../model/transaction-refusals.js";
import { ClusterTurn, type TurnDeps } from "./cluster-turn.js";
import type { CommitQueue, CommitSender } from "./commit-queue.js";
import { readConsistently } from "./consistent-read.js";
import { isSizeError, ReadSnapshot } from "./read-snapshot.js";
import { type Read, SMALL_VALUE_BYTES, toRange, toRead } from "./reads.js";
import type { RecentReads } from "./recent-reads.js";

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
/**
 * Options for a recent read. With a staleness bound, the read waits for locks, and a leader that is
 * cut off soon stops answering.
 */
const RECENT = { consistency: "stale", maxStalenessMs: 1_000 } as const;
const AT_LEADER = { ...READ, isForLeader: true };
/** The share of the remaining time after which a read at the leader is repeated as a linearizable one. */
const RECENT_SHARE = 0.25;
/**
 * An earlier attempt's reads are not reused beyond these numbers of reads or failed attempts, since
 * one is then likely to be outdated.
 */
const MAX_REUSED = { reads: 32, attempts: 3 };

/** What all transactions of a client share. */
export interface BackendDeps extends TurnDeps {
  readonly scanner: Scanner;
  readonly commits: CommitQueue;
  readonly recent: RecentReads;
}

export class ClusterBackend implements TransactionBackend<Read>, CommitSender {
  readonly limits: TransactionLimits = LIMITS;
  readonly lateMs: number;
  guessingAttempt = 0;
  readonly #deps: BackendDeps;
  #expected: Map<string, Expectation> | undefined;
  #small: Set<string> | undefined;
  /** Set for the attempt that follows a conflict without writes. */
  #snapshot: ReadSnapshot | undefined;
  /** The turn of the attempt with the number `#turnAttempt`. */
  #turn: ClusterTurn | undefined;
  #turnAttempt = 0;

  constructor(
    deps: BackendDeps,
    readonly keyspace: string,
    timeoutMs: number,
  ) {
    this.#deps = deps;
    this.lateMs = LATE_SHARE * timeoutMs;
  }

  expect(name: string, expected: Expectation): void {
    if (expected === "small") (this.#small ??= new Set()).add(name);
    else (this.#expected ??= new Map()).set(name, expected);
  }

  planTurn(
    key: Uint8Array,
    stable: readonly Read[],
    call: TransactionCall,
  ): RemoteTurn | undefined {
    // A conflict that results from a wrong guess does not indicate contention.
    if (mayGuess(call) && this.#expected?.has(toLatin1(key)) === true) return undefined;
    const turn = new ClusterTurn(this.#deps, call, this.keyspace, key);
    this.#turn = turn;
    this.#turnAttempt = call.attempt + 1;
    const isLikely = stable.length <= MAX_REUSED.reads && call.attempt <= MAX_REUSED.attempts;
    if (isLikely && call.mayGiveWay === true) turn.reuse(stable);
    return turn;
  }

  async read(
    keys: readonly Uint8Array[],
    call: TransactionCall,
    names: readonly string[],
  ): Promise<Read[]> {
    const { recent } = this.#deps;
    const expected = this.#expected;
    const turn = call.attempt === this.#turnAttempt ? this.#turn : undefined;
    if (expected === undefined && turn === undefined) return this.#fetch(keys, call);
    const guesses = keys.map((key, at): Read | undefined => {
      const name = names[at] as string;
      const entry = expected?.get(name);
      // A scanned entry is about as recent as a read, so it also serves a call with `maxAttempts`.
      if (typeof entry === "object" && call.attempt === 1) return { key, ...entry };
      if (!mayGuess(call) || expected?.has(name) !== true) return turn?.known(name);
      const isAbsent = expected.get(name) === "absent";
      return isAbsent ? { key, value: undefined, revision: 0 } : recent.get(this.keyspace, name);
    });
    const missing = keys.filter((_, at) => guesses[at] === undefined);
    if (missing.length < keys.length) this.guessingAttempt = call.attempt;
    const found = missing.length === 0 ? [] : await this.#fetch(missing, call);
    let next = 0;
    return names.map((name, at) => {
      const guess = guesses[at];
      if (guess !== undefined) return guess;
      const read = found[next++] as Read;
      if (expected?.get(name) === "unchanged") recent.keep(this.keyspace, name, read);
      return read;
    });
  }

  async #fetch(keys: readonly Uint8Array[], call: TransactionCall): Promise<Read[]> {
    const { caller } = this.#deps;
    const get = (key: Uint8Array, options: PartOptions): Promise<Read> =>
      this.#get(key, call, options);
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

  async #get(key: Uint8Array, call: TransactionCall, options: PartOptions): Promise<Read> {
    const { caller } = this.#deps;
    const { keyspace } = this;
    const isSmall = mayGuess(call) && this.#small?.has(toLatin1(key)) === true;
    const maxValueBytes = isSmall ? SMALL_VALUE_BYTES : undefined;
    const request = {
      key,
      keyspace,
      read: freshness(LINEARIZABLE, keyspace),
      quorum: undefined,
      maxValueBytes,
    };
    const isInTurn = this.#turn?.held !== undefined && call.mayGiveWay === true;
    if (!mayGuess(call) && !isInTurn)
      return toRead(key, (await caller.call("get", request, options)).answer);
    // The node may be a follower, which often lacks the caller's last write. So the node decides
    // whether it can skip the confirmation.
    if (!caller.context.routes.reachesLeader(key)) {
      const { answer } = await caller.call("get", { ...request, allowUnconfirmed: true }, options);
      if (isSmall || answer.unconfirmed === true) this.guessingAttempt = call.attempt;
      return toRead(key, answer);
    }
    this.guessingAttempt = call.attempt;
    try {
      const recent = { ...request, read: freshness(RECENT, keyspace) };
      const bounds = { ...options, timeoutMs: wholeMs(RECENT_SHARE * call.remainingMs()) };
      return toRead(key, (await caller.call("get", recent, bounds, AT_LEADER)).answer);
    } catch (error) {
      const isLate = ["timeout", "unavailable"].includes(classifyError(error).kind);
      if (!isLate && (error as ClientError).reason !== "TOO_STALE") throw error;
      const bounds = { ...options, timeoutMs: this.#readBounds(call).timeoutMs };
      return toRead(key, (await caller.call("get", request, bounds)).answer);
    }
  }

  /**
   * Reads the keys in one request. Without a pipeline, as in the fetch client, each get would be a
   * request of its own.
   * @returns `undefined` if the keys or their values do not fit one request, or a gateway refuses
   *   it
   */
  async #readTogether(
    keys: readonly Uint8Array[],
    bounds: PartOptions,
  ): Promise<Read[] | undefined> {
    const view = { caller: this.#deps.caller, keyspace: this.keyspace };
    try {
      const results = await readConsistently(view, keys, bounds);
      return results.map((result, at) => toRead(keys[at] as Uint8Array, result));
    } catch (error) {
      if (isSizeError(error) || (isClientError(error) && isWithheld(error))) return undefined;
      throw error;
    }
  }

  async scan(page: PageRequest, call: TransactionCall): Promise<RangePage<Read>> {
    const { scanner } = this.#deps;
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
    }
  }

  async commit(attempt: CommitRequest<Read>, call: TransactionCall): Promise<CommitResult> {
    const { caller, commits } = this.#deps;
    if (attempt.writes.length > 0) {
      this.#snapshot = undefined;
      const answer = commits.commit(this, attempt, call);
      if (this.guessingAttempt !== call.attempt) return answer;
      return answer.catch(async (error: unknown) => {
        if (!mayDependOnReads(error)) throw error;
        const reads = { ...attempt, writes: [] };
        const result = await this.#call(reads, this.#readBounds(call)).catch(() => undefined);
        if (result?.committed === false) return result;
        throw error;
      });
    }
    if (this.#snapshot?.isSufficient === true) return { committed: true };
    const result = await this.#call(attempt, this.#readBounds(call));
    if (!result.committed)
      this.#snapshot = new ReadSnapshot(caller, this.keyspace, attempt, this.#snapshot);
    return result;
  }

  send(attempt: CommitRequest<Read>, call: TransactionCall): Promise<CommitResult> {
    return this.#call(attempt, {
      timeoutMs: wholeMs(call.remainingMs()),
      signal: call.signal,
      [PART_OF]: call,
    });
  }

  async #call(attempt: CommitRequest<Read>, bounds: PartOptions): Promise<CommitResult> {
    const request = {
      operations: attempt.writes.map(toOperation),
      reads: [...attempt.reads],
      ranges: attempt.ranges.map((one) => ({ range: toRange(one), entries: [...one.entries] })),
      keyspace: this.keyspace,
      writeId: undefined,
      turn: this.#turn?.held,
    };
    const policy = attempt.writes.length === 0 ? READ : undefined;
    try {
      const { answer } = await this.#deps.caller.call("commit", request, bounds, policy);
      if (answer.endedTurn === true && this.#turn !== undefined) this.#turn.held = undefined;
      return answer.committed ? { committed: true } : { committed: false, keys: answer.conflicts };
    } catch (error) {
      throw transactionFailure(error);
    }
  }

  /**
   * Returns the deadline for a read. Near the transaction's deadline the read gets a later one, so that
   * the transaction times out first, with an error that says where the time went.
   */
  #readBounds(call: TransactionCall): PartOptions {
    const leftMs = call.remainingMs();
    const isLate = leftMs < Math.max(this.lateMs, 2 * MARGIN_MS);
    const timeoutMs = wholeMs(isLate ? leftMs + this.lateMs : leftMs - MARGIN_MS);
    return { timeoutMs, signal: call.signal, [PART_OF]: call };
  }
}

/**
 * Whether this attempt may guess. A wrong guess costs an attempt, so a call with `maxAttempts` never
 * does.
 */
function mayGuess({ attempt, mayGiveWay }: TransactionCall): boolean {
  return attempt === 1 && mayGiveWay === true;
}

function toOperation(write: BufferedWrite): WriteOperation {
  const { key, value, ttlMs = 0, keepTtl, skipDefaultTtl } = write;
  if (value === undefined) return { operation: { $case: "delete", value: { key } } };
  const put = { key, value, ttlMs, skipDefaultTtl };
  if (keepTtl) return { operation: undefined, putKeepingTtl: put };
  return { operation: { $case: "put", value: put } };
}
