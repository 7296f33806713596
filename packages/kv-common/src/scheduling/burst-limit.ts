/**
 * Limits how many calls of a burst may be *parked* at once, that is, be in progress without a slot
 * (see `admission.ts`). Without this limit, one `Promise.all` would start all of its callbacks, and
 * flood a connection pool that they use.
 *
 * A burst consists of the calls that arrive faster than a token bucket allows. Other calls are
 * steady load: they neither count toward this limit nor wait for it. A call that waits for this
 * limit is *held*.
 */
import { ChurnSet } from "@titan/platform";
import type { Ticket } from "./ticket.js";

const STEADY_CALLS_PER_MS = 2;
/**
 * The size of the token bucket, which is also the initial limit. A burst may span several lines, so
 * the lines that are in use divide the total among them.
 */
const FIRST_CALLS = { total: 64, leastPerLine: 8 };
/** A call that finishes in this time cannot have queued for long in a pool. */
const HARMLESS_MS = 500;
/**
 * A burst has stalled if none of its calls finishes for twice the usual gap between them. These are
 * the bounds on that time.
 */
const STALL_MS = { least: 250, most: 1_000 };
/**
 * During an outage, each stall raises the limit by only this many calls, which then try their
 * shards.
 */
const TRIAL_CALLS = 16;

interface Group {
  readonly linesInUse: number;
  /**
   * The time that the program has spent making calls without yielding. The bucket is not refilled
   * for that time.
   */
  readonly busyMs: number;
}

export class BurstLimit {
  readonly #group: Group;
  readonly #parked = new ChurnSet<Ticket>();
  #tokens = FIRST_CALLS.total;
  #refilledMs = 0;
  /** The number of the burst's calls that have not ended. */
  #size = 0;
  /** How far the limit has risen above its initial value during the current burst. */
  #gained = 0;
  #lastArrivalMs = 0;
  /** The last call that has arrived, until it ends. */
  #latest: Ticket | undefined;
  #stallMs = 0;
  #maxWaitMs = STALL_MS.least;

  constructor(group: Group) {
    this.#group = group;
  }

  /**
   * Decides whether a call belongs to a burst.
   * @param running the line's running calls. If a burst begins now, they were its first calls.
   */
  arrive(ticket: Ticket, nowMs: number, running: ChurnSet<Ticket>): void {
    const { busyMs } = this.#group;
    this.#refill(STEADY_CALLS_PER_MS * Math.max(0, nowMs - busyMs - this.#refilledMs));
    this.#refilledMs = nowMs - busyMs;
    const previous = this.#latest;
    this.#latest = ticket;
    if (this.#tokens >= 1) {
      this.#tokens -= 1;
      return;
    }
    if (this.#size === 0) for (const earlier of running.values()) this.#include(earlier);
    this.#include(ticket);
    if (previous !== undefined) previous.follower = ticket;
    this.#lastArrivalMs = nowMs;
  }

  /** Whether another call of the burst may start. */
  hasRoom(runningCalls: number): boolean {
    return this.#likelyParked(runningCalls) < this.#firstCalls + this.#gained;
  }

  /**
   * Whether the burst has reached its initial limit. Steady calls then overtake it, even if the
   * limit has risen since.
   */
  isSlow(runningCalls: number): boolean {
    return this.#likelyParked(runningCalls) >= this.#firstCalls;
  }

  /**
   * Counts a parked call toward the limit, unless it has its own `timeoutMs`. Such deadlines run
   * during the wait, so holding back the rest of its burst would only use up their time.
   */
  park(ticket: Ticket): void {
    ticket.wasSlow = true;
    if (ticket.isInBurst && ticket.applicant.ownTimeoutMs === undefined) this.#parked.add(ticket);
  }

  unpark(ticket: Ticket): void {
    this.#parked.delete(ticket);
  }

  /**
   * Notes a success while calls are held. The limit rises by one if a call that had been parked
   * still finished soon, or if the burst's calls keep arriving.
   */
  noteSuccess({ isInBurst, wasSlow, sinceMs }: Ticket, nowMs: number): void {
    if (!isInBurst || !wasSlow) return;
    const tookMs = nowMs - sinceMs;
    if (tookMs < HARMLESS_MS || nowMs - this.#lastArrivalMs < tookMs / 2) this.#gained += 1;
    const maxWaitMs = Math.max(this.#maxWaitMs, 2 * this.#stallMs);
    this.#maxWaitMs = Math.min(maxWaitMs, STALL_MS.most);
    this.#stallMs = 0;
  }

  /**
   * Adds `passedMs` to the time for which calls have been held. The limit doubles after a stall,
   * because the parked callbacks may hang, or may be waiting for calls that are held.
   * @param quietMs the time since any call of the line last succeeded
   */
  noteHolding(passedMs: number, quietMs: number): void {
    this.#stallMs += passedMs;
    if (this.#stallMs < this.#maxWaitMs) return;
    const isOutage =
      quietMs >= this.#stallMs &&
      this.#parked.values().every(({ applicant }) => applicant.waitsFor === "request");
    this.#gained += isOutage ? TRIAL_CALLS : this.#parked.size;
    this.#stallMs = 0;
  }

  /** A call that was never slow returns its token, so that quick calls alone do not make a burst. */
  leave(ticket: Ticket): void {
    const { isInBurst, wasSlow } = ticket;
    ticket.follower = undefined;
    if (this.#latest === ticket) this.#latest = undefined;
    if (!wasSlow) this.#refill(1);
    if (!isInBurst || --this.#size > 0) return;
    this.#gained = 0;
    this.#stallMs = 0;
    this.#maxWaitMs = STALL_MS.least;
  }

  get #firstCalls(): number {
    return Math.max(FIRST_CALLS.leastPerLine, FIRST_CALLS.total / this.#group.linesInUse);
  }

  /**
   * Estimates how many calls will be parked: those that are parked now, plus at most as many
   * running ones.
   */
  #likelyParked(runningCalls: number): number {
    return this.#parked.size + Math.min(this.#parked.size, runningCalls);
  }

  #include(ticket: Ticket): void {
    ticket.isInBurst = true;
    this.#size += 1;
  }

  #refill(tokens: number): void {
    this.#tokens = Math.min(this.#firstCalls, this.#tokens + tokens);
  }
}
