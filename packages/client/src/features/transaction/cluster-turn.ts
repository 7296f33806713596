/**
 * Requests a *turn* for one attempt of a transaction. A shard's leader queues the transactions that
 * conflict on a hot key, and lets them proceed one at a time; a turn is the time at the head of that
 * queue.
 *
 * The client asks for the turn in a get of the key, whose response the leader delays until the turn
 * begins. The commit ends it.
 */
import {
  PART_OF,
  type RemoteTurn,
  type TransactionCall,
  type TurnAnswer,
  type TurnTerms,
} from "@titan/kv-common";
import type { GetRequest, HeldTurn } from "@titan/proto";
import type { Caller } from "../../call/caller.js";
import { POLL } from "../../call/retry-policies.js";
import { nothing, wholeMs } from "../../model/call-scope.js";
import { toLatin1 } from "../../model/keys.js";
import { freshness } from "../../model/messages.js";
import { type Read, toRead } from "./reads.js";

const MAX_IN_PIPELINE = { requests: 64, waitMs: Number.POSITIVE_INFINITY };
/**
 * The limits without a pipeline. Each request may occupy one of a browser's six connections, and a
 * longer wait would make the fetch client probe the connection before its other calls.
 */
const MAX_SEPARATE = { requests: 3, waitMs: 200 };
/** The share of the remaining time that a request may take beyond its wait. */
const ANSWER_SHARE = 0.25;
/**
 * The value that came with the turn is used only for this long, since plain writes bypass the
 * queue.
 */
const FRESH_MS = 20;
const LEAVE: TurnTerms = { waitMs: 0, holdMs: 0, seniorityMs: 0 };
/** The timeout for giving up a turn. It is short, because the turn soon expires anyway. */
const LEAVE_TIMEOUT_MS = 1_000;

export interface TurnDeps {
  readonly caller: Caller;
  /** Counts the client's requests for turns that are in flight. */
  readonly turns: { requests: number };
}

export class ClusterTurn implements RemoteTurn {
  /** Set while the leader may have this turn in its table. The commit names it. */
  held: HeldTurn | undefined;
  readonly #deps: TurnDeps;
  readonly #call: TransactionCall;
  readonly #keyspace: string;
  readonly #name: HeldTurn;
  readonly #reused = new Map<string, Read>();
  #answered: { readonly read: Read; readonly atMs: number } | undefined;
  #hasEnded = false;

  constructor(deps: TurnDeps, call: TransactionCall, keyspace: string, key: Uint8Array) {
    this.#deps = deps;
    this.#call = call;
    this.#keyspace = keyspace;
    this.#name = { key, id: deps.caller.context.random.nextInt(2 ** 32) };
  }

  /** Keeps the reads of an earlier attempt, since each read during a turn delays the whole queue. */
  reuse(reads: readonly Read[]): void {
    // Reads with a TTL are not reused, because the commit does not validate the remaining time.
    for (const read of reads)
      if (read.ttlMs === undefined) this.#reused.set(toLatin1(read.key), read);
  }

  /** @returns undefined if the attempt has to read that key */
  known(name: string): Read | undefined {
    const answered = this.#answered;
    if (answered === undefined || name !== toLatin1(answered.read.key))
      return this.#reused.get(name);
    const ageMs = this.#deps.caller.context.clock.monotonicMs() - answered.atMs;
    return ageMs <= FRESH_MS ? answered.read : undefined;
  }

  async ask(terms: TurnTerms): Promise<TurnAnswer | undefined> {
    const { caller, turns } = this.#deps;
    const call = this.#call;
    const { key } = this.#name;
    const most = caller.options.pipelining ? MAX_IN_PIPELINE : MAX_SEPARATE;
    if (this.#hasEnded || turns.requests >= most.requests) return undefined;
    const request = this.#request({ ...terms, waitMs: Math.min(terms.waitMs, most.waitMs) });
    const timeoutMs = wholeMs(terms.waitMs + terms.holdMs + ANSWER_SHARE * call.remainingMs());
    const bounds = { timeoutMs, signal: call.signal, [PART_OF]: call };
    this.held = this.#name;
    turns.requests += 1;
    try {
      const { answer } = await caller.call("get", request, bounds, POLL);
      const atMs = caller.context.clock.monotonicMs();
      this.#answered = { read: toRead(key, answer), atMs };
      if (answer.turn?.granted !== true) this.held = undefined;
      return this.#hasEnded ? undefined : answer.turn;
    } catch {
      // The attempt reads the key in the usual way, which reports any error that lasts.
      this.held = undefined;
      return undefined;
    } finally {
      turns.requests -= 1;
    }
  }

  end(): void {
    this.#hasEnded = true;
    if (this.held === undefined) return;
    this.held = undefined;
    const { caller } = this.#deps;
    if (caller.isClosed) return;
    caller.call("get", this.#request(LEAVE), { timeoutMs: LEAVE_TIMEOUT_MS }).catch(nothing);
  }

  #request(terms: TurnTerms): GetRequest {
    const { key, id } = this.#name;
    const read = freshness({ consistency: "linearizable" }, this.#keyspace);
    return { key, keyspace: this.#keyspace, read, turn: { ...terms, id } };
  }
}
