/**
 * Makes a read wait until this replica is fresh enough.
 *
 * A linearizable read uses Raft's ReadIndex: it waits until the leader's commit index is applied here.
 * A stale read needs only a bound on the state's age. The last successful ReadIndex is the *proof* of
 * that age, since every write that was acknowledged before it began has been applied here.
 */

import type { Clock } from "@titan/platform";
import type { RaftGroup } from "@titan/raft";
import { KvError } from "../model/kv/kv-error.js";
import { checkScope, type RequestScope, unlessCancelled } from "../model/request-scope.js";
import type { Meanwhile } from "./early-read.js";
import { forkedReplica, toShardError } from "./replica-errors.js";
import type { ShardMachine } from "./shard-machine.js";
import type { Freshness } from "./shard-replica.js";

/**
 * The longest time for which a stale read asks the leader to announce commits at once. That costs each
 * write two messages, and the read of a checksum audit may have a timeout of minutes.
 */
const MAX_EXPECTING_MS = 2_000;
const RESOLVED = Promise.resolve();

/** Both clocks are read, since the monotonic one may stop while the machine sleeps. */
interface Moment {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/** A ReadIndex in flight, which stale reads may share. It proves freshness as of `began`. */
interface Proof {
  readonly began: Moment;
  /** The leader that was asked. If the leader changes, the answer may never come. */
  readonly leader: number | undefined;
  readonly done: Promise<unknown>;
}

export class ReadBarrier {
  readonly isForked: () => boolean;
  readonly #group: RaftGroup;
  readonly #machine: ShardMachine;
  readonly #clock: Clock;
  /** The state includes every write that was acknowledged before this moment. */
  #proven: Moment | undefined;
  #proof: Proof | undefined;
  #proofsInFlight = 0;

  constructor(
    group: RaftGroup,
    machine: ShardMachine,
    clock: Clock,
    isForked = (): boolean => false,
  ) {
    this.isForked = isForked;
    this.#group = group;
    this.#machine = machine;
    this.#clock = clock;
  }

  /** An upper bound on the age of this replica's state, or Infinity if nothing is known. */
  get stalenessMs(): number {
    return this.#msSince(this.#proven);
  }

  /**
   * Resolves when a read that follows without an `await` is as fresh as requested.
   * @param meanwhile is begun while the ReadIndex travels, unless other reads are waiting
   * @throws KvError `NO_LEADER`, `TIMED_OUT`, `OVERLOADED`, …; `TOO_STALE` for a stale read
   */
  async pass(freshness: Freshness, scope: RequestScope, meanwhile?: Meanwhile): Promise<void> {
    checkScope(scope);
    if (this.isForked()) throw forkedReplica();
    if (freshness.type === "linearizable") {
      const proving = this.#prove(scope.timeoutMs);
      // An idle host sends the request in a microtask, which is ahead of this one.
      if (meanwhile && this.#proofsInFlight === 1) void RESOLVED.then(() => meanwhile.begin());
      await unlessCancelled(proving, scope, "not-applied");
      return;
    }
    this.#group.expectCommits(Math.min(scope.timeoutMs, MAX_EXPECTING_MS));
    const { maxStalenessMs, atLeast } = freshness;
    if (maxStalenessMs > 0 && this.stalenessMs > maxStalenessMs) {
      await this.#refresh(maxStalenessMs, scope);
    }
    if (this.#machine.revision < atLeast) await this.#reach(atLeast, scope);
  }

  async #prove(timeoutMs: number): Promise<void> {
    const began = this.#now();
    this.#proofsInFlight += 1;
    try {
      await this.#group.readIndex({ timeoutMs });
    } catch (error) {
      throw toShardError(error, this.#group.leader);
    } finally {
      this.#proofsInFlight -= 1;
    }
    if (began.monotonicMs > (this.#proven?.monotonicMs ?? -Infinity)) this.#proven = began;
  }

  #now(): Moment {
    return { monotonicMs: this.#clock.monotonicMs(), wallMs: this.#clock.wallMs() };
  }

  /**
   * Returns the time since `moment`, by whichever clock shows more. A clock jump costs at most one
   * extra proof.
   */
  #msSince(moment: Moment | undefined): number {
    if (moment === undefined) return Infinity;
    const now = this.#now();
    return Math.max(now.monotonicMs - moment.monotonicMs, now.wallMs - moment.wallMs);
  }

  /** Renews the proof of freshness. It shares the ReadIndex in flight if that began recently enough. */
  async #refresh(maxStalenessMs: number, scope: RequestScope): Promise<void> {
    try {
      const proof = this.#proof?.leader === this.#group.leader ? this.#proof : undefined;
      const isEnough = proof !== undefined && this.#msSince(proof.began) <= maxStalenessMs;
      const { done } = isEnough ? proof : this.#begin(scope);
      await unlessCancelled(done, scope, "not-applied");
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      throw tooStale(`could not confirm that it is at most ${maxStalenessMs} ms old`, error);
    }
    if (this.stalenessMs <= maxStalenessMs) return;
    throw tooStale(`confirming its age took longer than the ${maxStalenessMs} ms allowed`);
  }

  #begin(scope: RequestScope): Proof {
    const done = this.#prove(scope.timeoutMs);
    const proof = { began: this.#now(), leader: this.#group.leader, done };
    this.#proof = proof;
    const end = (): void => {
      if (this.#proof === proof) this.#proof = undefined;
    };
    done.then(end, end);
    return proof;
  }

  async #reach(index: number, { timeoutMs, signal }: RequestScope): Promise<void> {
    const machine = this.#machine;
    // Stop waiting if the replica can apply no more. A checksum audit would otherwise wait for minutes,
    // and delay the replacement of this replica.
    const isOver = (): boolean => machine.revision >= index || machine.refusal !== undefined;
    if (!isOver()) await machine.waitUntil(isOver, timeoutMs, signal);
    if (machine.revision >= index) return;
    if (machine.refusal !== undefined) throw machine.refusal;
    throw tooStale(`it is at revision ${machine.revision}, but the read requires ${index}`);
  }
}

function tooStale(why: string, cause?: KvError): KvError {
  const message = `the state of this replica is too old: ${why}`;
  const metadata = cause?.code === "NO_LEADER" ? { leaderless: "true" } : undefined;
  return new KvError({ code: "TOO_STALE", message, ...(metadata && { metadata }) }, { cause });
}
