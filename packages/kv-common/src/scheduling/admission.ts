/**
 * Admission control for calls to the store. A *line* is a queue with a bounded number of *slots*. A
 * call needs a slot to run, and the others wait in order, so that the deadlines of a burst do not
 * all run at once. The line *moves* (makes progress) whenever a call shows that the store is
 * working. See docs/internals/scheduling.md for the rules, and `ticket.ts` for the states of a
 * call.
 *
 * A running call may wait for anything, even for a call that is queued behind it. So while any call
 * waits for a slot, a timer *tick* inspects the running calls and *parks* those that do not need
 * their slots. A parked call continues without a slot until its next request.
 */

import { ChurnSet, type Timers } from "@titan/platform";
import { classifyError } from "../api/errors.js";
import { BurstLimit } from "./burst-limit.js";
import { Fifo } from "./fifo.js";
import type { OutsideQueue } from "./outside-queue.js";
import { SlotLimit, type Slots } from "./slot-limit.js";
import { type Applicant, Ticket, type TicketState } from "./ticket.js";

/** The most calls that one store or client queues by default. */
export const MAX_WAITING_CALLS: number = 2 ** 20;

/** While calls wait, the running ones are inspected at this interval. */
const TICK_MS = 10;
/**
 * For each idle call that a tick parks, it lets two calls run, even beyond the usual limit, since
 * they will probably be idle too. This caps the number of slots in one such *wave*.
 */
const MAX_WAVE = 1_024;
/** Calls that need no I/O are admitted for this long before the line yields to the event loop. */
const SLICE_MS = 2 * TICK_MS;
/**
 * The most that one tick adds to the time without progress. A longer gap between ticks means that
 * this process was blocked, not that the line has stalled.
 */
const LONGEST_TICK_MS = 100;
/**
 * Calls that are held back by `burst-limit.ts` start only while less than this share of the slots
 * is in use. They will probably be as slow as the rest of their burst, so some slots stay free for
 * other calls.
 */
const HELD_SHARE = 0.75;
/** A call that fails with one of these kinds of error does not count as progress of its line. */
const NO_PROGRESS = ["timeout", "unavailable", "overloaded", "aborted", "closed"];

export interface AdmissionOptions {
  readonly clock: Timers;
  /** The default deadline of a call. The line has stalled if it does not move for this long. */
  readonly timeoutMs: number;
  /** A request is overdue after this time, plus twice that of the slowest recent answer. */
  readonly overdueMs: number;
  readonly slots: Slots;
  /** The most calls that may be in progress, including the parked ones. */
  readonly maxInProgress?: number | undefined;
  /**
   * For lines that share a resource, this returns the most slots that one line may use, given the
   * number that the other lines use.
   */
  readonly slotsBeside?: ((othersLoad: number) => number) | undefined;
  /**
   * Yields to the event loop. A backend supplies it if its calls can finish without I/O, since a
   * long line would otherwise starve timers and sockets.
   */
  readonly yieldToEventLoop?: (() => Promise<void>) | undefined;
}

/** The state that all lines for one kind of call share. */
export interface LineGroup {
  /** The number of unfinished calls, and of the lines that have any. */
  calls: number;
  linesInUse: number;
  /** The number of slots that the lines use. */
  load: number;
  /**
   * The total time that the program has spent making calls in synchronous loops, during which no
   * call could proceed.
   */
  readonly busyMs: number;
  readonly outsideQueue: OutsideQueue;
  noteArrival(nowMs: number): void;
}

export class Admission {
  readonly group: LineGroup;
  /** The number of unfinished calls. */
  size = 0;
  /** When a call last finished in a way that shows that the store works. */
  movedMs = Number.NEGATIVE_INFINITY;
  /** The error of the last finished call, if that call failed with a kind in `NO_PROGRESS`. */
  failure: unknown;
  readonly #options: AdmissionOptions;
  readonly #slots: SlotLimit;
  readonly #burst: BurstLimit;
  readonly #running = new ChurnSet<Ticket>();
  readonly #queues = {
    returning: new Fifo<Ticket>(),
    urgent: new Fifo<Ticket>(),
    unblocked: new Fifo<Ticket>(),
    queued: new Fifo<Ticket>(),
    held: new Fifo<Ticket>(),
  };
  /** Invariant: the sum of the sizes of the queues. A tick is scheduled while it is above 0. */
  #waiting = 0;
  /** Invariant: the sum of the weights of the running calls. */
  #load = 0;
  /** Invariant: the number of calls that are running, parked or returning. */
  #inProgress = 0;
  #entered = 0;
  /** The ticket number of the last call that had to queue, or found more calls than slots. */
  #lastCrowded = 0;
  /** For how long calls have waited while the line did not move. */
  #quietMs = 0;
  #tickedMs = 0;
  /** When the line must next yield to the event loop. It is undefined while the line yields. */
  #sliceEndMs: number | undefined = 0;
  #cancelTick: (() => void) | undefined;

  constructor(options: AdmissionOptions, group: LineGroup) {
    this.#options = options;
    this.group = group;
    this.#slots = new SlotLimit(options.slots, options.timeoutMs);
    this.#burst = new BurstLimit(group);
  }

  /** Whether `maxInProgress` keeps further calls from starting. */
  get isFull(): boolean {
    return this.#inProgress >= (this.#options.maxInProgress ?? Number.POSITIVE_INFINITY);
  }

  /** Whether the line has had more calls than slots since this call entered it. */
  isCrowded(ticket: Ticket): boolean {
    return this.#lastCrowded >= ticket.number;
  }

  /**
   * Adds a call to the line, and gives it a slot at once if it need not wait.
   * @param isBlocked whether the call must not start before `unblock`
   * @returns a ticket that must be passed to `leave` in the end. Unless it is "running", the call
   *   has to wait for `onSlot`.
   */
  enter(applicant: Applicant, nowMs: number, isBlocked = false): Ticket {
    const ticket = new Ticket(applicant, ++this.#entered, nowMs);
    this.group.calls += 1;
    if (++this.size === 1) {
      this.group.linesInUse += 1;
      this.#sliceEndMs = nowMs + SLICE_MS;
    }
    this.group.noteArrival(nowMs);
    if (this.size > this.#limit) this.#lastCrowded = ticket.number;
    if (isBlocked) {
      this.#move(ticket, "blocked");
      return ticket;
    }
    this.#burst.arrive(ticket, nowMs, this.#running);
    const isFirst = this.#waiting === this.#queues.held.size;
    if (isFirst && this.#load < this.#limit && !this.isFull && !this.#mustHold(ticket)) {
      this.#run(ticket, nowMs);
    } else {
      this.#lastCrowded = ticket.number;
      this.#move(ticket, "queued");
      this.#tickWhileCallsWait(nowMs);
    }
    return ticket;
  }

  /** Lets a blocked call take the next slot. It may get its `onSlot` before this returns. */
  unblock(ticket: Ticket): void {
    const nowMs = this.#options.clock.monotonicMs();
    ticket.sinceMs = nowMs;
    this.#burst.arrive(ticket, nowMs, this.#running);
    this.#move(ticket, "unblocked");
    if (ticket.applicant.isUrgent === true) this.urge(ticket);
    this.#admit(nowMs);
  }

  /**
   * Moves a waiting call to the front, so that `maxInProgress` does not hold it back. It starts at
   * the next tick at the latest.
   */
  urge(ticket: Ticket): void {
    const { state } = ticket;
    const isWaiting = state === "unblocked" || state === "queued" || state === "held";
    if (isWaiting && this.#options.maxInProgress !== undefined) this.#move(ticket, "urgent");
  }

  /**
   * Notes that a call is about to make a request.
   * @param isAwaited whether others wait for this call, which then runs even beyond the limit
   * @returns false if it has to wait for `onSlot`
   */
  resume(ticket: Ticket, isAwaited = false): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    ticket.requestMs = nowMs;
    if (ticket.state !== "parked") return ticket.state !== "returning";
    if (isAwaited || (this.#queues.returning.size === 0 && this.#load < this.#limit)) {
      this.#run(ticket, nowMs);
      return true;
    }
    this.#move(ticket, "returning");
    this.#tickWhileCallsWait(nowMs);
    return false;
  }

  /** Notes that a call has the answers to all its requests. */
  noteAnswer(ticket: Ticket): void {
    if (ticket.requestMs === undefined || ticket.state === "ended") return;
    const nowMs = this.#options.clock.monotonicMs();
    this.#slots.noteAnswer(ticket, nowMs - ticket.requestMs, nowMs);
    ticket.requestMs = undefined;
  }

  noteProgress(nowMs: number): void {
    this.movedMs = nowMs;
    this.#quietMs = 0;
  }

  /**
   * Removes a call from the line, and passes its slot on. Idempotent.
   * @param error the error of the store or of the deadline, if the call has failed
   */
  leave(ticket: Ticket, error?: unknown): void {
    if (ticket.state === "ended") return;
    const nowMs = this.#options.clock.monotonicMs();
    if (ticket.startNumber > 0) this.#finish(ticket, error, nowMs);
    this.#move(ticket, "ended");
    this.#burst.leave(ticket);
    if (this.#cancelTick !== undefined) this.#admit(nowMs);
    this.group.calls -= 1;
    if (--this.size > 0) return;
    this.group.linesInUse -= 1;
    this.#slots.reset();
    if (this.#load !== 0 || this.#inProgress !== 0 || this.#waiting !== 0)
      throw new Error("internal error: a line without calls still has a slot or a place in use");
  }

  get #limit(): number {
    return Math.min(this.#slots.among(this.group.linesInUse), this.#share);
  }

  get #share(): number {
    return this.#options.slotsBeside?.(this.group.load - this.#load) ?? Number.POSITIVE_INFINITY;
  }

  #finish(ticket: Ticket, error: unknown, nowMs: number): void {
    this.#inProgress -= 1;
    this.group.outsideQueue.noteEnd();
    const hasFailed = error !== undefined && NO_PROGRESS.includes(classifyError(error).kind);
    this.failure = hasFailed ? error : undefined;
    if (!hasFailed) {
      this.noteProgress(nowMs);
      this.group.outsideQueue.noteSuccess(ticket, nowMs);
      if (this.#queues.held.size > 0) {
        this.#burst.noteSuccess(ticket, nowMs);
        if (!ticket.wasSlow && ticket.follower !== undefined) this.#letPass(ticket.follower);
      }
    }
    // Adapt the slot limit only if nearly all slots were in use while other calls waited. A call
    // that failed without holding a slot is ignored.
    const isAtLimit = this.#waiting > 0 && this.#load >= HELD_SHARE * this.#limit;
    if (isAtLimit && (ticket.state === "running" || !hasFailed))
      this.#slots.adapt(ticket, hasFailed, this.group.linesInUse);
  }

  /** The only place that changes a ticket's state, and with it the sets and sums of that state. */
  #move(ticket: Ticket, to: TicketState): void {
    const from = ticket.state;
    ticket.moveTo(to);
    if (from === "running") {
      this.#running.delete(ticket);
      this.#load -= ticket.weight;
      this.group.load -= ticket.weight;
    } else if (from === "parked") {
      this.#burst.unpark(ticket);
    } else if (waitsForSlot(from)) {
      this.#queues[from].items.delete(ticket);
      this.#waiting -= 1;
    }
    if (to === "running") {
      this.#running.add(ticket);
      this.#load += ticket.weight;
      this.group.load += ticket.weight;
    } else if (waitsForSlot(to)) {
      this.#queues[to].items.add(ticket);
      this.#waiting += 1;
    }
  }

  #run(ticket: Ticket, nowMs: number): void {
    this.#move(ticket, "running");
    ticket.requestMs = nowMs;
    if (ticket.startNumber > 0) return;
    ticket.startNumber = this.group.outsideQueue.noteStart();
    ticket.sinceMs = nowMs;
    this.#inProgress += 1;
  }

  /**
   * Lets a call bypass the held calls, because the call that arrived just before it was quick. In
   * this way a burst of quick calls overtakes an earlier burst of slow ones, one call at a time.
   */
  #letPass(ticket: Ticket): void {
    ticket.followsQuickCall = true;
    if (ticket.state === "held") this.#move(ticket, "queued");
  }

  #mustHold({ isInBurst, followsQuickCall }: Ticket): boolean {
    if (followsQuickCall) return false;
    return isInBurst && (this.#queues.held.size > 0 || this.#burst.isSlow(this.#running.size));
  }

  /** Hands out the free slots. @param wave a higher limit, for this time only */
  #admit(nowMs: number, wave = 0): void {
    const { yieldToEventLoop } = this.#options;
    if (yieldToEventLoop !== undefined && nowMs > (this.#sliceEndMs ?? nowMs)) {
      this.#sliceEndMs = undefined;
      void yieldToEventLoop().then(this.#onTurn);
    }
    const isSliceOver = this.#sliceEndMs === undefined;
    const limit = isSliceOver ? 0 : Math.max(this.#limit, Math.min(wave, this.#share));
    while (this.#load < limit) {
      const ticket = this.#queues.returning.shift() ?? this.#nextToStart(limit);
      if (ticket === undefined) break;
      this.#run(ticket, nowMs);
      ticket.applicant.onSlot();
    }
    this.#tickWhileCallsWait(nowMs);
  }

  #nextToStart(limit: number): Ticket | undefined {
    const { urgent, unblocked, queued, held } = this.#queues;
    if (urgent.size > 0 && this.#inProgress <= (this.#options.maxInProgress ?? 0))
      return urgent.shift();
    if (this.isFull) return undefined;
    while (unblocked.size + queued.size > 0) {
      const ticket = (unblocked.shift() ?? queued.shift()) as Ticket;
      if (!this.#mustHold(ticket)) return ticket;
      this.#move(ticket, "held");
    }
    const hasRoom = this.#load < HELD_SHARE * limit && this.#burst.hasRoom(this.#running.size);
    return hasRoom ? held.shift() : undefined;
  }

  #tickWhileCallsWait(nowMs: number): void {
    if (this.#waiting === 0) {
      this.#cancelTick?.();
      this.#cancelTick = undefined;
    } else if (this.#cancelTick === undefined) {
      this.#quietMs = 0;
      this.#scheduleTick(nowMs);
    }
  }

  #scheduleTick(nowMs: number): void {
    this.#tickedMs = nowMs;
    this.#cancelTick = this.#options.clock.schedule(TICK_MS, this.#tick, true);
  }

  readonly #onTurn = (): void => {
    const nowMs = this.#options.clock.monotonicMs();
    this.#sliceEndMs = nowMs + SLICE_MS;
    if (this.#waiting > 0) this.#admit(nowMs);
  };

  readonly #tick = (): void => {
    const nowMs = this.#options.clock.monotonicMs();
    const passedMs = Math.min(nowMs - this.#tickedMs, LONGEST_TICK_MS);
    this.#scheduleTick(nowMs);
    this.#sliceEndMs = nowMs + SLICE_MS;
    // A single slow call can fill `maxInProgress`, so a full line counts as stalling only after a
    // call has failed.
    if (!this.isFull || this.failure !== undefined) this.#quietMs += passedMs;
    const idleCalls = this.#parkCalls(nowMs);
    if (this.#queues.held.size > 0 && !this.#burst.hasRoom(this.#running.size))
      this.#burst.noteHolding(passedMs, this.#quietMs);
    if (this.#quietMs >= this.#options.timeoutMs) this.#reportStall(nowMs);
    if (this.#waiting > 0) this.#admit(nowMs, Math.min(2 * idleCalls, MAX_WAVE));
  };

  /**
   * Parks the running calls that are idle or whose request is overdue.
   * @returns the number of idle ones, which wait for their callback or for keys
   */
  #parkCalls(nowMs: number): number {
    const overdueMs = this.#options.overdueMs + 2 * this.#slots.slowestAnswerMs(nowMs);
    let idleCalls = 0;
    for (const ticket of this.#running.values()) {
      const { waitsFor } = ticket.applicant;
      const isIdle = waitsFor === "callback" || waitsFor === "keys";
      const isOverdue = waitsFor === "request" && nowMs - (ticket.requestMs ?? nowMs) > overdueMs;
      if (!isIdle && !isOverdue) continue;
      this.#move(ticket, "parked");
      if (waitsFor === "keys") ticket.wasContended = true;
      else this.#burst.park(ticket);
      if (isIdle) idleCalls += 1;
    }
    return idleCalls;
  }

  #reportStall(nowMs: number): void {
    const { urgent, unblocked, queued, held } = this.#queues;
    for (const { items } of [urgent, unblocked, queued, held]) {
      for (const { sinceMs, applicant } of items) {
        if (nowMs - sinceMs < this.#options.timeoutMs) break;
        applicant.onStall();
      }
    }
  }
}

function waitsForSlot(
  state: TicketState,
): state is "returning" | "urgent" | "unblocked" | "queued" | "held" {
  return (
    state === "queued" ||
    state === "returning" ||
    state === "unblocked" ||
    state === "held" ||
    state === "urgent"
  );
}
