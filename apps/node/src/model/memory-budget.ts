/**
 * Limits the memory that calls hold, and shares it fairly among connections.
 *
 * A read does not know its size in advance, so it takes memory as it finds values. If no memory is
 * left, it releases all that it holds, waits until the size it needs is available, and starts
 * again. No call waits while holding memory, so reservations cannot deadlock.
 *
 * Each call holds a `Reservation`, whose *owner* is the connection that it is charged to. The
 * *reserve* is extra room above the limit, which keeps small calls moving while the budget is full.
 * To *evict* a call is to abort it because its client has stalled while other calls need its
 * memory.
 */

import { KvError } from "./kv/kv-error.js";
import { type Timers, waitFor } from "./waiting.js";

/**
 * Values up to this size are not tracked, because the limit on concurrent calls already bounds them.
 */
export const UNCOUNTED_BYTES = 256;
/** Reservations up to this size may use a reserve, so that they do not queue behind large ones. */
export const SMALL_BYTES = 16 * 1024;
const RESERVE = 0.25;
/**
 * An owner that holds almost no memory may use this part of the reserve, so that it does not wait for
 * stalled owners.
 */
const FIRST_RESERVE = RESERVE / 2;
const CHECK_MS = 250;

/** The memory of one attempt at a call, for the code that reads values. */
export interface ReadMemory {
  /**
   * Takes memory for one value.
   * @param at the index of the value's key among the keys of the read
   * @returns false if the value must be dropped. The attempt must then fail with {@link noMemory}.
   */
  take(bytes: number, at?: number): boolean;
  /**
   * Whether a multi-key read should stop before the key at index `at`, without reading its value.
   */
  defers?(at: number): boolean;
  /** Whether any large value would be refused now. */
  readonly isShort?: boolean;
  /** Declares that the values taken so far are no longer held, so their memory can be reused. */
  reuse?(): void;
  /** Whether it holds memory that other calls are waiting for. */
  readonly isContended?: boolean;
}

/** A call that holds memory until its client has read or sent something. */
export interface Stallable {
  readonly owner: string;
  /** Called four times per second, unless the node itself is too busy to make progress. */
  isStalled(): boolean;
  /** Whether, at the last check, the call was late only because its connection is slow. */
  readonly isSlow?: boolean;
  /** Aborts the call. This must lead to the release of its memory. */
  evict(): void;
}

interface Limits {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

export function noMemory(): KvError {
  const message =
    "the node has no memory for the call now (--max-memory); the request was not applied: " +
    "try again, or make fewer large calls at once";
  return new KvError({ code: "OVERLOADED", message });
}

/** @throws KvError `OVERLOADED`, after which the call waits for memory and starts again */
export function takeMemory(memory: ReadMemory | undefined, bytes: number): void {
  if (memory?.take(bytes) === false) throw noMemory();
}

/**
 * The memory that calls share. One owner may use half of the limit. The last reservation to be
 * admitted may exceed that half, or the limit itself.
 */
export class MemoryBudget {
  readonly clock: Timers;
  /** Called for all memory that is taken or refused, since it becomes garbage soon after. */
  onTaken: ((bytes: number) => void) | undefined;
  readonly fullBytes: number;
  #limit: number;
  #total = 0;
  readonly #taken = new Map<string, number>();
  /**
   * The waiting calls of each owner, in order of arrival. The limits on concurrent calls bound
   * their number.
   */
  readonly #waiting = new Map<string, Set<() => void>>();
  readonly #stallable = new Set<Stallable>();
  #isChecking = false;
  #isGranting = false;
  #hasEvicted = false;

  constructor(limitBytes: number, clock: Timers) {
    this.fullBytes = limitBytes;
    this.#limit = limitBytes;
    this.clock = clock;
  }

  get heldBytes(): number {
    return this.#total;
  }

  /** Whether a call waits for memory that `owner` could give back. */
  isAwaited(owner: string): boolean {
    return this.#waiting.has(owner) || (this.#waiting.size > 0 && this.#total >= this.#limit);
  }

  /**
   * Changes the limit.
   * @param share the new limit, as a fraction of the original one
   */
  resize(share: number): void {
    this.#limit = share * this.fullBytes;
    this.#grant();
  }

  hasRoom(owner: string, isSmall = false): boolean {
    const reserve = isSmall ? RESERVE * this.#limit : 0;
    if (this.#total >= this.#limit + reserve) return false;
    return this.#takenBy(owner) < this.#limit / 2 + reserve;
  }

  /** Whether an owner that holds almost nothing may take `bytes` from the reserve. */
  hasFirstRoom(owner: string, bytes: number): boolean {
    const fits = this.#total + bytes < this.#limit * (1 + FIRST_RESERVE);
    return fits && this.#takenBy(owner) < SMALL_BYTES && this.#leastOfWaiting() >= SMALL_BYTES;
  }

  /** A negative amount releases memory. */
  add(owner: string, bytes: number): void {
    const taken = this.#takenBy(owner) + bytes;
    if (taken === 0) this.#taken.delete(owner);
    else this.#taken.set(owner, taken);
    this.#total += bytes;
    if (bytes > 0) this.onTaken?.(bytes);
    else if (this.#waiting.size > 0) this.#grant();
  }

  /**
   * Queues a call for memory. `onRoom` is called when it is the owner's turn, and must add its
   * bytes synchronously.
   * @returns a function that removes the call from the queue
   */
  enqueue(owner: string, onRoom: () => void): () => void {
    const line = this.#waiting.getOrInsert(owner, new Set()).add(onRoom);
    return () => {
      if (line.delete(onRoom) && line.size === 0) this.#waiting.delete(owner);
    };
  }

  /** Evicts `call` if it stalls while its memory is needed. */
  supervise(call: Stallable): void {
    this.#stallable.add(call);
    if (this.#isChecking) return;
    this.#isChecking = true;
    this.clock.schedule(CHECK_MS, () => this.#check());
  }

  forget(call: Stallable): void {
    this.#stallable.delete(call);
  }

  #takenBy(owner: string): number {
    return this.#taken.get(owner) ?? 0;
  }

  #leastOfWaiting(): number {
    let least = Infinity;
    for (const owner of this.#waiting.keys()) least = Math.min(least, this.#takenBy(owner));
    return least;
  }

  #check(): void {
    // Small calls and streams wait outside the queue once the reserve is used up too.
    const isFull = this.#total >= this.#limit * (this.#waiting.size > 0 ? 1 : 1 + RESERVE);
    const least = this.#leastOfWaiting();
    const victims = [...this.#stallable].filter((call) => {
      if (!call.isStalled()) return false;
      if (call.isSlow !== true) return isFull || this.#waiting.has(call.owner);
      // Evicting a call helps only if a waiting owner holds much less memory. Otherwise, similar
      // calls would take its place and be evicted too.
      return isFull && 2 * least < this.#takenBy(call.owner);
    });
    this.#hasEvicted = victims.length > 0;
    for (const call of victims) call.evict();
    this.#isChecking = this.#stallable.size > 0;
    if (this.#isChecking) this.clock.schedule(CHECK_MS, () => this.#check());
  }

  #grant(): void {
    if (this.#isGranting) return;
    this.#isGranting = true;
    for (let owner = this.#next(); owner !== undefined; owner = this.#next()) {
      const line = this.#waiting.get(owner) as Set<() => void>;
      const onRoom = line.values().next().value as () => void;
      line.delete(onRoom);
      if (line.size === 0 || !this.#hasEvicted) this.#waiting.delete(owner);
      if (line.size > 0) this.#waiting.set(owner, line);
      onRoom();
    }
    this.#isGranting = false;
  }

  /**
   * Chooses the waiting owner that holds the least memory, round-robin among equals. After an
   * eviction the newest goes first, because older ones may have stalled together with the evicted
   * call.
   */
  #next(): string | undefined {
    if (this.#total >= this.#limit) return undefined;
    let next: string | undefined;
    let least = this.#limit / 2;
    for (const owner of this.#waiting.keys()) {
      const taken = this.#takenBy(owner);
      const isNewer = this.#hasEvicted && next !== undefined && taken === least;
      if (taken >= least && !isNewer) continue;
      next = owner;
      least = taken;
      if (taken === 0 && !this.#hasEvicted) break;
    }
    return next;
  }
}

/** The part of a budget that one call holds. */
export class Reservation implements ReadMemory {
  readonly budget: MemoryBudget;
  readonly owner: string;
  /** The bytes that an attempt needed when it was refused memory, or 0 if it was not refused. */
  wanted = 0;
  /** An attempt that needs more is refused even if there is room. */
  mostBytes = Infinity;
  readonly #whole: Reservation | undefined;
  #bytes = 0;
  #used = 0;
  #partBytes = 0;
  #isReleased = false;

  constructor(budget: MemoryBudget, owner: string, whole?: Reservation) {
    this.budget = budget;
    this.owner = owner;
    this.#whole = whole;
  }

  /** The bytes that this reservation and its parts hold. */
  get bytes(): number {
    return this.#bytes + this.#partBytes;
  }

  get isContended(): boolean {
    return this.#bytes > SMALL_BYTES && this.budget.isAwaited(this.owner);
  }

  get isShort(): boolean {
    return this.#bytes === 0 && !this.hasRoom(SMALL_BYTES + 1);
  }

  /**
   * Creates a sub-reservation, which is released at the latest when this one is. Parts do not nest:
   * a part of a part belongs to the top-level reservation.
   */
  part(): Reservation {
    return new Reservation(this.budget, this.owner, this.#whole ?? this);
  }

  take(bytes: number): boolean {
    if (bytes <= UNCOUNTED_BYTES) return true;
    const used = this.#used + bytes;
    if (used > this.#bytes) {
      if (this.#isOver || used > this.mostBytes || !this.hasRoom(used)) {
        this.wanted = Math.max(this.wanted, used);
        this.budget.onTaken?.(bytes);
        return false;
      }
      this.resize(used);
    }
    this.#used = used;
    return true;
  }

  /** Whether it could grow to `bytes` without waiting. */
  hasRoom(bytes: number): boolean {
    const { budget, owner } = this;
    return budget.hasRoom(owner, bytes <= SMALL_BYTES) || budget.hasFirstRoom(owner, bytes);
  }

  reuse(): void {
    this.#used = 0;
  }

  /** Accounts for memory that is in use already, whether or not there is room. */
  resize(bytes: number): void {
    const change = bytes - this.#bytes;
    if (change === 0 || this.#isOver) return;
    this.#bytes = bytes;
    this.#used = Math.min(this.#used, bytes);
    if (this.#whole !== undefined) this.#whole.#partBytes += change;
    this.budget.add(this.owner, change);
  }

  /**
   * Releases the memory that this reservation holds, and reserves `bytes` for the next attempt.
   * @returns undefined if there was room at once; else a promise that may reject with `OVERLOADED`
   */
  reserve(bytes: number, { timeoutMs, signal }: Limits): Promise<void> | undefined {
    const { budget, owner } = this;
    this.resize(0);
    this.wanted = 0;
    if (this.hasRoom(bytes)) {
      this.resize(bytes);
      return undefined;
    }
    let isGranted = false;
    const turn = (wake: () => void) =>
      budget.enqueue(owner, () => {
        isGranted = true;
        this.resize(bytes);
        wake();
      });
    return waitFor(budget.clock, timeoutMs, signal, turn).then(() => {
      if (!isGranted) throw noMemory();
    });
  }

  /** Idempotent. */
  release(): void {
    if (this.#isOver) return;
    this.resize(0);
    this.#isReleased = true;
    if (this.#partBytes > 0) this.budget.add(this.owner, -this.#partBytes);
    this.#partBytes = 0;
  }

  /**
   * Runs `attempt` once `bytes` are reserved. If it fails for lack of memory without applying
   * anything, it is retried with a larger reservation. `attempt` receives the remaining time.
   */
  async run<Result>(
    bytes: number,
    scope: Limits,
    attempt: (timeoutMs: number) => Result | Promise<Result>,
  ): Promise<Result> {
    const { clock } = this.budget;
    const endMs = clock.monotonicMs() + scope.timeoutMs;
    for (let need = bytes, timeoutMs = scope.timeoutMs; ;) {
      const turn = this.reserve(need, { timeoutMs, signal: scope.signal });
      if (turn !== undefined) await turn;
      try {
        return await attempt(turn === undefined ? timeoutMs : endMs - clock.monotonicMs());
      } catch (error) {
        timeoutMs = endMs - clock.monotonicMs();
        if (!this.mayRetry(error) || timeoutMs <= 0) throw error;
        need = Math.max(this.wanted, 2 * need);
      }
    }
  }

  /** Whether an attempt has failed for lack of memory, and changed nothing. */
  mayRetry(error: unknown): boolean {
    if (this.wanted === 0 || this.#isOver || !(error instanceof KvError)) return false;
    return error.outcome === "not-applied";
  }

  get #isOver(): boolean {
    return this.#isReleased || (this.#whole !== undefined && this.#whole.#isReleased);
  }
}
