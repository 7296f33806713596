/**
 * Implements the linearizable reads of one group with ReadIndex (Raft thesis §6.4). A *round* is one
 * ReadIndex request, to the Raft core or in a shared probe (see `shared-probes.ts`). Its reads may be
 * served once this member has applied the resulting index.
 *
 * All reads that arrive between two *passes* (the host's batches of work) share a round. Each round
 * gets a new number, its `context`. The numbers start at a random value, so that a response cannot be
 * mistaken for that of another round, even after a restart (etcd issue 20418).
 *
 * A retry keeps the number, so a response counts however late it is. That is safe, because no read
 * joins a round after its first request. One retry serves all earlier rounds too, whose reads are older.
 *
 * At most `maxPendingReads` reads may wait.
 */

import { ChurnMap } from "@titan/platform";
import { isRaftError } from "../../core/errors.js";
import type { LogIndex } from "../../core/ids.js";
import type { Random } from "../../wal/ports.js";
import { RaftHostError } from "../errors.js";
import { ignore } from "../log-writer.js";
import type { HostedGroup } from "./hosted-group.js";
import { explained } from "./no-leader.js";

/** Consecutive reads with the same timeout. They share one promise and the last read's deadline. */
interface Waiter {
  readonly timeoutMs: number;
  deadlineMs: number;
  count: number;
  readonly answer: Promise<LogIndex>;
  readonly resolve: (index: LogIndex) => void;
  readonly reject: (error: Error) => void;
}

interface Round {
  readonly askedMs: number;
  /** When the round, or a later one in its place, was last retried. */
  retriedMs?: number;
  /** Its retry stands for all earlier rounds too. */
  coversEarlier?: boolean;
  waiters: readonly Waiter[];
}

/** A round that may be served once `index` is applied. */
interface Confirmed extends Round {
  readonly index: LogIndex;
}

/** Draws the start of a counter. It is below 2^51, which leaves ample room in the safe integers. */
export function firstContext(random: Random): number {
  return random.nextInt(2 ** 31) * 2 ** 20 + random.nextInt(2 ** 20);
}

export class Reads {
  readonly #group: HostedGroup;
  #gathering: Waiter[] = [];
  /** The unanswered rounds, oldest first. */
  readonly #rounds = new ChurnMap<number, Round>();
  #confirmed: Confirmed[] = [];
  #count = 0;
  #nextContext: number;

  constructor(group: HostedGroup) {
    this.#group = group;
    this.#nextContext = firstContext(group.host.ports.random);
  }

  get count(): number {
    return this.#count;
  }

  get hasGathered(): boolean {
    return this.#gathering.length > 0;
  }

  enqueue(timeoutMs: number): Promise<LogIndex> {
    if (this.#count >= this.#group.host.options.maxPendingReads) {
      const message = `${this.#count} reads are already in flight: await some, or raise the host's maxPendingReads`;
      return Promise.reject(new RaftHostError({ code: "RAFT_HOST_OVERLOADED", message }));
    }
    this.#count += 1;
    let waiter = this.#gathering.at(-1);
    if (waiter?.timeoutMs !== timeoutMs) {
      waiter = createWaiter(timeoutMs);
      this.#gathering.push(waiter);
    }
    waiter.count += 1;
    waiter.deadlineMs = this.#group.host.ports.clock.monotonicMs() + timeoutMs;
    return waiter.answer;
  }

  /** Starts a round for the reads that have come since the last pass. */
  submit(nowMs: number): void {
    if (this.#gathering.length > 0) this.ask(this.beginRound(nowMs));
  }

  /** Like `submit`, but leaves it to the caller to confirm the round. @returns its context */
  beginRound(nowMs: number): number {
    const context = this.#nextContext;
    this.#nextContext += 1;
    this.#rounds.set(context, { askedMs: nowMs, waiters: this.#gathering });
    this.#gathering = [];
    return context;
  }

  /** Passes a round to the core, unless it has ended. */
  ask(context: number): void {
    if (!this.#rounds.has(context)) return;
    try {
      this.#group.core.readIndex(context);
    } catch (error) {
      if (!isRaftError(error) || error.code === "RAFT_INVARIANT") throw error;
      const waiters = this.#take(context).flatMap((round) => round.waiters);
      this.#count -= countOf(waiters);
      const refusal = explained(this.#group, error);
      for (const { reject } of waiters) reject(refusal);
    }
  }

  /** Records the read index of a round. */
  confirm(context: number, index: LogIndex, applied: LogIndex): void {
    const rounds = this.#take(context);
    // The round has timed out, or has already been answered.
    if (rounds.length === 0) return;
    for (const { askedMs, waiters } of rounds) this.#confirmed.push({ index, askedMs, waiters });
    this.release(applied);
  }

  /** Resolves the confirmed reads whose index has been applied. */
  release(applied: LogIndex): void {
    if (this.#confirmed.length === 0) return;
    const ready = this.#confirmed.filter(({ index }) => index <= applied);
    if (ready.length === 0) return;
    this.#confirmed = this.#confirmed.filter(({ index }) => index > applied);
    const { id, host } = this.#group;
    for (const { index, askedMs, waiters } of ready) {
      const count = countOf(waiters);
      this.#count -= count;
      host.observer.onReads?.(id, count, host.ports.clock.monotonicMs() - askedMs);
      for (const { resolve } of waiters) resolve(index);
    }
  }

  /** Rejects reads whose time is up, and asks again after an election timeout without an answer. */
  tick(nowMs: number): void {
    if (this.#count === 0) return;
    this.#gathering = this.#withoutExpired(this.#gathering, nowMs);
    this.#confirmed = this.#confirmed
      .map((read) => ({ ...read, waiters: this.#withoutExpired(read.waiters, nowMs) }))
      .filter(({ waiters }) => waiters.length > 0);
    const { electionTicks, tickMs } = this.#group.host.options;
    let newestOverdue: [number, Round] | undefined;
    for (const [context, round] of this.#rounds.entries()) {
      round.waiters = this.#withoutExpired(round.waiters, nowMs);
      if (round.waiters.length === 0) this.#rounds.delete(context);
      else if (nowMs - (round.retriedMs ?? round.askedMs) >= electionTicks * tickMs) {
        round.retriedMs = nowMs;
        newestOverdue = [context, round];
      }
    }
    if (newestOverdue === undefined) return;
    const [context, round] = newestOverdue;
    round.coversEarlier = true;
    this.ask(context);
  }

  rejectAll(error: Error): void {
    const rounds = [...this.#rounds.values(), ...this.#confirmed];
    const waiters = [...this.#gathering, ...rounds.flatMap((round) => round.waiters)];
    this.#gathering = [];
    this.#rounds.clear();
    this.#confirmed = [];
    this.#count = 0;
    for (const { reject } of waiters) reject(error);
  }

  /** Removes the rounds that a response settles: its own, and after a retry all earlier ones. */
  #take(context: number): Round[] {
    const round = this.#rounds.get(context);
    if (round === undefined) return [];
    this.#rounds.delete(context);
    if (round.coversEarlier !== true) return [round];
    const earlier = [...this.#rounds.entries()].filter(([other]) => other < context);
    for (const [other] of earlier) this.#rounds.delete(other);
    return [...earlier.map(([, one]) => one), round];
  }

  #withoutExpired(waiters: readonly Waiter[], nowMs: number): Waiter[] {
    const left: Waiter[] = [];
    for (const waiter of waiters) {
      if (waiter.deadlineMs > nowMs) {
        left.push(waiter);
        continue;
      }
      this.#count -= waiter.count;
      const message = "timed out waiting for a leader to confirm the read";
      waiter.reject(new RaftHostError({ code: "RAFT_HOST_TIMEOUT", message }));
    }
    return left;
  }
}

function createWaiter(timeoutMs: number): Waiter {
  let resolve: Waiter["resolve"] = ignore;
  let reject: Waiter["reject"] = ignore;
  const answer = new Promise<LogIndex>((onAnswer, onFailure) => {
    resolve = onAnswer;
    reject = onFailure;
  });
  return { timeoutMs, deadlineMs: 0, count: 0, answer, resolve, reject };
}

function countOf(waiters: readonly Waiter[]): number {
  return waiters.reduce((sum, { count }) => sum + count, 0);
}
