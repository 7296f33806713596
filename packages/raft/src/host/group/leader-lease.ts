/**
 * Implements a leader lease (Raft thesis §6.4.1). While the lease is valid, no other member can become
 * leader, so the leader serves reads without contacting a majority. With P = `promiseMs`:
 *
 * - At time s on its own clock, the leader sends a lease request to all voters. This is one *round*.
 * - Each voter *promises* not to help elect another leader for P milliseconds after it receives the
 *   request, measured on its own clock.
 * - Once a majority has promised, the lease is valid until s + P − 2 · slack on the leader's clock,
 *   where slack = P · `maxClockDrift`.
 *
 * The slack is subtracted twice, for two separate risks. The first is clock drift: the rates of any two
 * hosts' monotonic clocks are assumed to differ by at most the fraction `maxClockDrift`. Clock offsets
 * and message delays do not matter. The second is that a suspended machine may stop its monotonic
 * clock, and would then trust its lease for too long. The leader detects this by comparing the time
 * elapsed on its monotonic and wall clocks, but that check misses a suspension shorter than the slack.
 *
 * A member that restarts has forgotten its promises, so it acts as if it had just given one. The Raft
 * core (see `LeaderLease`) withholds votes during a promise, and ends the lease at a leadership
 * transfer.
 *
 * Invariant: `#held`, the round on which the lease rests, is computed only from responses of the
 * current voters in the current term. After two configuration changes, an old majority need not overlap
 * with a current one.
 */

import type { NodeId, Term } from "../../core/ids.js";
import type { ConfigState } from "../../core/membership.js";
import type { LeaderLease } from "../../core/options.js";
import { jointAcked } from "../../core/quorum.js";
import type { RaftCore } from "../../core/raft-core.js";
import type { Clock } from "../../wal/ports.js";
import type { LeaseMessage } from "../wire/host-message.js";

export interface TimedLeaseOptions {
  readonly clock: Clock;
  /** The duration that a leader requests, which is also the longest that a member promises. */
  readonly promiseMs: number;
  /** The largest fraction by which the rates of two hosts' clocks may differ. */
  readonly maxClockDrift: number;
  /** Ticks between two rounds of requests. */
  readonly everyTicks: number;
  /** This member may have promised something before it was opened. */
  readonly mayHavePromised: boolean;
}

/** What a lease needs to know of its member. */
export type LeasedCore = Pick<RaftCore, "id" | "role" | "term" | "leader">;

/** The time at which a leader sent a round of requests. */
interface Round {
  readonly atMs: number;
  /** The wall clock minus the monotonic clock. */
  readonly wallOffsetMs: number;
}

const NEVER = Number.NEGATIVE_INFINITY;

export class TimedLease implements LeaderLease {
  readonly #options: TimedLeaseOptions;
  #grantedUntilMs: number;

  /** The term of leadership that the fields below belong to. */
  #term: Term | undefined;
  /** The rounds, starting at number `#firstRound`. A round is dropped when its promises expire. */
  #rounds: Round[] = [];
  #firstRound = 1;
  /** The last round that each member answered. */
  readonly #answered = new Map<NodeId, number>();
  #held: Round | undefined;
  #ticks = 0;

  constructor(options: TimedLeaseOptions) {
    this.#options = options;
    const { clock, promiseMs, mayHavePromised } = options;
    this.#grantedUntilMs = mayHavePromised ? clock.monotonicMs() + promiseMs : NEVER;
  }

  isHeld(term: Term): boolean {
    const held = this.#held;
    if (held === undefined || term !== this.#term) return false;
    const { clock, promiseMs, maxClockDrift } = this.#options;
    const nowMs = clock.monotonicMs();
    const slackMs = promiseMs * maxClockDrift;
    // One slack is for clock drift, the other for a suspension that the wall clock does not reveal.
    if (nowMs >= held.atMs + promiseMs - 2 * slackMs) return false;
    return Math.abs(clock.wallMs() - nowMs - held.wallOffsetMs) < slackMs;
  }

  isGranted(): boolean {
    return this.#options.clock.monotonicMs() < this.#grantedUntilMs;
  }

  /** As leader, asks the voters for promises every `everyTicks`. */
  tick(core: LeasedCore, config: ConfigState, send: (message: LeaseMessage) => void): void {
    if (core.role !== "leader") {
      this.#ticks = 0;
      return;
    }
    if (core.term !== this.#term) this.#begin(core);
    if (this.#ticks % this.#options.everyTicks === 0) this.#ask(core, config, send);
    this.#ticks += 1;
  }

  /** Handles a request or a response. @returns the response to send, if any */
  hear(core: LeasedCore, config: ConfigState, message: LeaseMessage): LeaseMessage | undefined {
    if (message.type === "lease-request") return this.#promise(core, message);
    const { from, term, round, promiseMs } = message;
    const isAnswer = core.role === "leader" && core.term === term && this.#term === term;
    if (!isAnswer || promiseMs !== this.#options.promiseMs) return undefined;
    this.#answered.set(from, Math.max(round, this.#answered.get(from) ?? 0));
    this.#count(core, config);
    return undefined;
  }

  /** Counts the promises again, for a new set of voters. */
  reconfigure(core: LeasedCore, config: ConfigState): void {
    if (core.role === "leader" && core.term === this.#term) this.#count(core, config);
  }

  /** Gives the lease up, because the process has stalled. */
  lose(): void {
    this.#term = undefined;
    this.#held = undefined;
    this.#ticks = 0;
  }

  #promise(core: LeasedCore, request: LeaseMessage): LeaseMessage | undefined {
    const { from, to, term, promiseMs } = request;
    const isOfLeader = core.role === "follower" && core.leader === from && core.term === term;
    if (!isOfLeader || promiseMs > this.#options.promiseMs) return undefined;
    const untilMs = this.#options.clock.monotonicMs() + promiseMs;
    this.#grantedUntilMs = Math.max(this.#grantedUntilMs, untilMs);
    return { ...request, type: "lease-response", from: to, to: from };
  }

  #begin(core: LeasedCore): void {
    this.#term = core.term;
    this.#held = undefined;
    // Round numbers continue, so that an old answer cannot match a new round.
    this.#firstRound += this.#rounds.length;
    this.#rounds = [];
    this.#answered.clear();
  }

  #ask(core: LeasedCore, config: ConfigState, send: (message: LeaseMessage) => void): void {
    const { clock, promiseMs } = this.#options;
    const atMs = clock.monotonicMs();
    while ((this.#rounds[0]?.atMs ?? atMs) < atMs - promiseMs) {
      this.#rounds.shift();
      this.#firstRound += 1;
    }
    const round = this.#firstRound + this.#rounds.length;
    this.#rounds.push({ atMs, wallOffsetMs: clock.wallMs() - atMs });
    const { id, term } = core;
    this.#answered.set(id, round);
    for (const to of new Set([...config.voters, ...config.votersOutgoing])) {
      if (to === id) continue;
      send({ type: "lease-request", from: id, to, term, round, promiseMs });
    }
  }

  #count({ id }: LeasedCore, config: ConfigState): void {
    const voters = {
      incoming: new Set(config.voters),
      outgoing: new Set(config.votersOutgoing),
    };
    const newest = this.#firstRound + this.#rounds.length - 1;
    this.#answered.set(id, newest);
    const round = jointAcked(voters, (voter) => {
      const answered = this.#answered.get(voter) ?? 0;
      // An answer to a round that was never sent does not count.
      return answered > newest ? 0 : answered;
    });
    this.#held = this.#rounds[round - this.#firstRound];
  }
}
