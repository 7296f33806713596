/**
 * Lets a bounded number of calls run, while the others wait in order, so that the deadlines of a
 * burst do not all run at once.
 *
 * A call may wait for anything, even for a call that is behind it. One that stays idle is therefore
 * parked: it gives up its slot, and takes one again before it continues. While older calls finish, it
 * probably waits for a resource that more calls would only flood. So it is not parked then, unless its
 * deadline has been running since it was made.
 */

import { ChurnSet, type Timers } from "@titan/platform";
import { classifyError } from "./api/errors.js";

/** The most calls that one store or client queues by default. */
export const MAX_WAITING_CALLS: number = 2 ** 20;

/** While calls wait, the running ones are inspected at this interval. */
const TICK_MS = 10;
/** A call is parked after so many idle ticks, by the kind of its deadline. */
const IDLE_TICKS = { default: 25, own: 2, most: 100 };
/** Each parked call admits two more, since those are probably idle too. This bounds one such wave. */
const MAX_WAVE = 1_024;
/** Calls that need no I/O are admitted for this long before timers and sockets get their turn. */
const SLICE_MS = 2 * TICK_MS;
/** A late tick shows that this process was blocked, which does not count as a stalled queue. */
const LONGEST_TICK_MS = 100;
/** The limit rises while calls take less than a share of the timeout between these two. */
const TARGET_SHARE = { least: 0.05, most: 0.25 };
/** Calls with a long deadline give up their slots if none has finished for this share of the timeout. */
const LONG_SHARE = 0.2;
/** These errors do not show that the store works. */
const NO_PROGRESS = ["timeout", "unavailable", "overloaded", "aborted", "closed"];

/** The slots for transactions, except for the most. */
export const TRANSACTION_SLOTS = { first: 64, least: 16 } as const;

export interface AdmissionOptions {
  readonly clock: Timers;
  /** The default deadline of a call. The queue has stalled if it does not move for this long. */
  readonly timeoutMs: number;
  /** The limit starts at `first`. It rises while calls finish quickly, and falls otherwise. */
  readonly slots: Readonly<Record<"first" | "least" | "most", number>>;
  /** Given where calls can finish without returning to the event loop. */
  readonly turnOfEventLoop?: (() => Promise<void>) | undefined;
}

export interface Applicant {
  /** Whether it waits for something other than the store. */
  readonly isIdle: boolean;
  /** The deadline that its caller gave, if any. */
  readonly ownTimeoutMs?: number | undefined;
  /** The slots that it takes. @default 1 */
  readonly weight?: number;
  /** Called when its wait for a slot is over. */
  onSlot(): void;
  /** Called while it waits for its first slot in a queue that has stalled. */
  onStall(): void;
}

export class Ticket {
  /** A "free" call runs without a slot, and needs none again. */
  state: "queued" | "running" | "parked" | "returning" | "free" | "ended" = "queued";
  idleTicks = 0;

  /** @param sinceMs when it last began to wait or to run */
  constructor(
    readonly applicant: Applicant,
    readonly number: number,
    public sinceMs: number,
  ) {}
}

/** A first-in, first-out set. One iterator serves all calls, as a new one would pass all removed items. */
export class Line<Item> {
  readonly items = new Set<Item>();
  #cursor: Iterator<Item, undefined> | undefined;

  shift(): Item | undefined {
    if (this.items.size === 0) return undefined;
    this.#cursor ??= this.items.values();
    const first = this.#cursor.next().value as Item;
    this.items.delete(first);
    return first;
  }
}

export class Admission {
  readonly #options: AdmissionOptions;
  readonly #running = new ChurnSet<Ticket>();
  readonly #returning = new Line<Ticket>();
  readonly #queued = new Line<Ticket>();
  #limit: number;
  /** The slots of the running calls. */
  #load = 0;
  #issued = 0;
  #fastestMs = Number.POSITIVE_INFINITY;
  /** The number of the oldest call that has finished since the last tick. */
  #oldestFinished = Number.POSITIVE_INFINITY;
  #quietMs = 0;
  #tickedMs = 0;
  /** It exceeds the gaps between finished calls, which show how slow a shared resource is. */
  #idleTicks = IDLE_TICKS.default;
  /** Undefined while timers and sockets have their turn. */
  #sliceEndMs: number | undefined = 0;
  #cancelTick: (() => void) | undefined;
  /** The time of the last call of a burst, until the program yields. */
  #arrivedMs: number | undefined;
  /** The total time that the program has spent making the calls of bursts, during which none could proceed. */
  blockedMs = 0;
  /** The number of the last call that had to wait. */
  lastQueued = 0;
  /** When a call last finished in a way that shows that the store works. */
  movedMs = Number.NEGATIVE_INFINITY;
  /** The error of the last call that did not, unless the queue has moved since. */
  failure: unknown;

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.#limit = options.slots.first;
  }

  get waiting(): number {
    return this.#queued.items.size + this.#returning.items.size;
  }

  /**
   * @param isAwaited whether others wait for this call, which then runs even beyond the limit
   * @returns a ticket that is "running" or "queued", and must be passed to `leave` in the end
   */
  enter(applicant: Applicant, nowMs: number, isAwaited = false): Ticket {
    const ticket = new Ticket(applicant, ++this.#issued, nowMs);
    if (this.#load >= this.#options.slots.least || this.waiting > 0) {
      if (this.#arrivedMs === undefined) void Promise.resolve().then(this.#onYield);
      else this.blockedMs += nowMs - this.#arrivedMs;
      this.#arrivedMs = nowMs;
    }
    if (isAwaited || this.#isFree) {
      this.#run(ticket, nowMs);
      return ticket;
    }
    this.lastQueued = ticket.number;
    this.#join(this.#queued, ticket, nowMs);
    return ticket;
  }

  /** Notes that a call is no longer idle. @returns false if it has to wait for `onSlot` */
  resume(ticket: Ticket, isAwaited: boolean): boolean {
    ticket.idleTicks = 0;
    if (ticket.state !== "parked") return ticket.state !== "returning";
    const nowMs = this.#options.clock.monotonicMs();
    if (isAwaited || this.#isFree) {
      this.#run(ticket, nowMs);
      return true;
    }
    ticket.state = "returning";
    this.#join(this.#returning, ticket, nowMs);
    return false;
  }

  /** Idempotent. @param error that of the store or of the call's deadline, if it failed */
  leave(ticket: Ticket, error?: unknown): void {
    const { state } = ticket;
    if (state === "ended") return;
    ticket.state = "ended";
    if (state === "running") this.#stop(ticket);
    if (state === "queued") this.#queued.items.delete(ticket);
    else if (state === "returning") this.#returning.items.delete(ticket);
    else this.#finished(ticket, state === "running", error);
    if (this.#cancelTick !== undefined) this.#admit();
    else if (this.#running.size === 0) this.#reset();
  }

  noteProgress(nowMs: number): void {
    const gapTicks = Math.min(Math.ceil((2 * this.#quietMs) / TICK_MS), IDLE_TICKS.most);
    this.#idleTicks = Math.max(this.#idleTicks, gapTicks);
    this.movedMs = nowMs;
    this.#quietMs = 0;
  }

  get #isFree(): boolean {
    return this.#load < this.#limit && this.waiting === 0;
  }

  #finished(ticket: Ticket, hadSlot: boolean, error: unknown): void {
    const { clock, timeoutMs, slots } = this.#options;
    const nowMs = clock.monotonicMs();
    const tookMs = nowMs - ticket.sinceMs;
    const isFailure = error !== undefined && NO_PROGRESS.includes(classifyError(error).kind);
    this.failure = isFailure ? error : undefined;
    if (!isFailure) {
      this.noteProgress(nowMs);
      this.#oldestFinished = Math.min(this.#oldestFinished, ticket.number);
    }
    if (!hadSlot || this.#cancelTick === undefined) return;
    // On a slow network, even the fastest call takes long, and fewer calls would not be faster.
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    const wantedMs = Math.max(2 * this.#fastestMs, TARGET_SHARE.least * timeoutMs);
    const isQuick = tookMs <= Math.min(wantedMs, TARGET_SHARE.most * timeoutMs);
    const limit = this.#limit + (isQuick && !isFailure ? 1 : -1) * (ticket.applicant.weight ?? 1);
    this.#limit = Math.max(slots.least, Math.min(slots.most, limit));
  }

  /** The next burst may have much slower calls. */
  #reset(): void {
    this.#limit = this.#options.slots.first;
    this.#idleTicks = IDLE_TICKS.default;
    this.#quietMs = 0;
    this.#fastestMs = Number.POSITIVE_INFINITY;
  }

  #run(ticket: Ticket, nowMs: number): void {
    ticket.state = "running";
    ticket.sinceMs = nowMs;
    ticket.idleTicks = 0;
    this.#running.add(ticket);
    this.#load += ticket.applicant.weight ?? 1;
  }

  #stop(ticket: Ticket): void {
    this.#running.delete(ticket);
    this.#load -= ticket.applicant.weight ?? 1;
  }

  #join(line: Line<Ticket>, ticket: Ticket, nowMs: number): void {
    line.items.add(ticket);
    if (this.#cancelTick !== undefined) return;
    this.#quietMs = 0;
    this.#sliceEndMs = nowMs + SLICE_MS;
    this.#scheduleTick(nowMs);
  }

  #admit(wave = 0): void {
    const nowMs = this.#options.clock.monotonicMs();
    const { turnOfEventLoop } = this.#options;
    if (turnOfEventLoop !== undefined && nowMs > (this.#sliceEndMs ?? nowMs)) {
      this.#sliceEndMs = undefined;
      void turnOfEventLoop().then(this.#onTurn);
    }
    const isSliceOver = this.#sliceEndMs === undefined;
    const limit = isSliceOver ? 0 : Math.max(this.#limit, wave);
    while (this.#load < limit) {
      const ticket = this.#returning.shift() ?? this.#queued.shift();
      if (ticket === undefined) break;
      this.#run(ticket, nowMs);
      ticket.applicant.onSlot();
    }
    if (this.waiting > 0) return;
    this.#cancelTick?.();
    this.#cancelTick = undefined;
  }

  #scheduleTick(nowMs: number): void {
    this.#tickedMs = nowMs;
    this.#oldestFinished = Number.POSITIVE_INFINITY;
    this.#cancelTick = this.#options.clock.schedule(TICK_MS, this.#tick, true);
  }

  readonly #onTurn = (): void => {
    this.#sliceEndMs = this.#options.clock.monotonicMs() + SLICE_MS;
    this.#admit();
  };

  readonly #onYield = (): void => {
    this.#arrivedMs = undefined;
  };

  readonly #tick = (): void => {
    const { clock, timeoutMs } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#quietMs += Math.min(nowMs - this.#tickedMs, LONGEST_TICK_MS);
    const parked = this.#running.values().filter((ticket) => this.#inspect(ticket, nowMs));
    this.#scheduleTick(nowMs);
    this.#sliceEndMs = nowMs + SLICE_MS;
    if (this.#quietMs >= timeoutMs) {
      for (const { sinceMs, applicant, state } of this.#queued.items) {
        if (nowMs - sinceMs < timeoutMs) break;
        if (state === "queued") applicant.onStall();
      }
    }
    this.#admit(Math.min(2 * parked.length, MAX_WAVE));
  };

  /** @returns whether it has parked the call */
  #inspect(ticket: Ticket, nowMs: number): boolean {
    const { timeoutMs } = this.#options;
    const { isIdle, ownTimeoutMs } = ticket.applicant;
    const isInLine = ownTimeoutMs === undefined && this.#oldestFinished < ticket.number;
    ticket.idleTicks = isIdle && !isInLine ? ticket.idleTicks + 1 : 0;
    const isParked = ticket.idleTicks >= (ownTimeoutMs ? IDLE_TICKS.own : this.#idleTicks);
    const stuckMs = Math.min(this.#quietMs, nowMs - ticket.sinceMs);
    const isLong = (ownTimeoutMs ?? 0) > timeoutMs && stuckMs >= LONG_SHARE * timeoutMs;
    if (!isParked && !isLong) return false;
    ticket.state = isParked ? "parked" : "free";
    this.#stop(ticket);
    return isParked;
  }
}
