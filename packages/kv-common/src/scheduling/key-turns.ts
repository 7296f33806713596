/**
 * Serializes optimistic changes of contended keys, so that n of them need about 2n attempts instead
 * of n²/2.
 *
 * A *turn* is the right of one attempt to run before the others on its keys. Each key has a queue.
 * A turn joins the queues of all its keys at once, so turns cannot deadlock, and it begins when it
 * is first in all of them. Correctness does not depend on turns, and one that lasts too long ends
 * by itself.
 *
 * These turns order the calls of one store or client. In a cluster, the holder may then wait for
 * other clients in the shard leader's queue (`leader-turns.ts`), and its local turn is *suspended*
 * meanwhile.
 */

import type { Clock } from "@titan/platform";
import { ChurnMap } from "@titan/platform";

/** A turn lasts at most this long plus twice its expected duration. */
const TURN_MS = 50;

/** The state of one key's queue, which all places in that queue share. */
interface Queue {
  /**
   * A counter that increases with each finished turn, and whenever the leader's queue for the key
   * advances.
   */
  progress: number;
  /** When the leader's queue last moved. */
  movedMs: number;
  /**
   * The time after which the queue counts as blocked by other clients, because the wait at the
   * leader has taken longer than an attempt should. It is set only while the queue's first turn is
   * suspended.
   */
  heldUpMs: number | undefined;
  /**
   * Whether the first turn is suspended because of another key. This key then does not count as
   * contended.
   */
  isCold: boolean;
}

/** A turn's place in the queue of one key, which is a doubly linked list. */
interface Place {
  readonly turn: Turn;
  readonly queue: Queue;
  ahead: Place | undefined;
  behind: Place | undefined;
}

export class KeyTurns {
  readonly #clock: Pick<Clock, "schedule">;
  readonly #last = new ChurnMap<string, Place>();

  constructor(clock: Pick<Clock, "schedule">) {
    this.#clock = clock;
  }

  get isIdle(): boolean {
    return this.#last.size === 0;
  }

  isContended(key: string): boolean {
    return this.#last.get(key)?.queue.isCold === false;
  }

  /** Whether the queue of a key is waiting for other clients. */
  isHeldUp(key: string, nowMs: number): boolean {
    return nowMs >= (this.#last.get(key)?.queue.heldUpMs ?? Number.POSITIVE_INFINITY);
  }

  /**
   * Queues a new turn for all of `keys`.
   * @param expectedMs how long the turn will take; by default, the longest of those directly ahead
   */
  join(keys: readonly string[], expectedMs?: number): Turn {
    const longest = (ms: number, key: string): number =>
      Math.max(ms, this.#last.get(key)?.turn.expectedMs ?? 0);
    return new Turn(this.#clock, this.#last, keys, expectedMs ?? keys.reduce(longest, 0));
  }
}

export class Turn {
  readonly #clock: Pick<Clock, "schedule">;
  readonly #last: ChurnMap<string, Place>;
  readonly #places = new Map<string, Place>();
  /** The number of queues in which another turn is ahead, or -1 once this turn has ended. */
  #blockedKeys = 0;
  #resolve!: () => void;
  #cancelTimer: (() => void) | undefined;
  readonly expectedMs: number;
  /** Whether the turn was requested before it was known which keys would be written. */
  isSpeculative = false;
  onEnd: (() => void) | undefined;
  /** Resolves when the turn begins, or when it is given up before that. */
  readonly begun = new Promise<void>((resolve) => {
    this.#resolve = resolve;
  });

  constructor(
    clock: Pick<Clock, "schedule">,
    last: ChurnMap<string, Place>,
    keys: readonly string[],
    expectedMs: number,
  ) {
    this.#clock = clock;
    this.#last = last;
    this.expectedMs = expectedMs;
    for (const key of keys) {
      if (this.#places.has(key)) continue;
      const ahead = last.get(key);
      const place: Place = {
        turn: this,
        queue: ahead?.queue ?? {
          progress: 0,
          movedMs: Number.NEGATIVE_INFINITY,
          heldUpMs: undefined,
          isCold: false,
        },
        ahead,
        behind: undefined,
      };
      this.#places.set(key, place);
      last.set(key, place);
      if (place.ahead === undefined) continue;
      place.ahead.behind = place;
      this.#blockedKeys += 1;
    }
    if (this.#blockedKeys === 0) this.renew();
  }

  /** Whether the turn is in the queue of `key`. */
  covers(key: string): boolean {
    return !this.hasEnded && this.#places.has(key);
  }

  get hasBegun(): boolean {
    return this.#blockedKeys === 0;
  }

  get hasEnded(): boolean {
    return this.#blockedKeys < 0;
  }

  /** When the leader's queue for any of its keys last moved. */
  get movedMs(): number {
    let movedMs = Number.NEGATIVE_INFINITY;
    for (const { queue } of this.#places.values()) movedMs = Math.max(movedMs, queue.movedMs);
    return movedMs;
  }

  /** Tells the turns behind this one that the leader's queue has moved. */
  noteMove(nowMs: number): void {
    for (const { queue } of this.#places.values()) {
      if (queue.isCold) continue;
      queue.progress += 1;
      queue.movedMs = nowMs;
    }
  }

  /**
   * Stops the turn's time limit while its holder waits at the leader, which has limits of its own.
   * @param hot the keys that other clients have changed. The turn's other keys do not count as
   *   contended meanwhile.
   */
  suspend(nowMs: number, hot: readonly string[]): void {
    if (!this.hasBegun) return;
    this.#cancelTimer?.();
    for (const [key, { queue }] of this.#places) {
      queue.heldUpMs = nowMs + this.expectedMs;
      queue.isCold = !hot.includes(key);
    }
  }

  resume(): void {
    if (!this.hasBegun) return;
    for (const { queue } of this.#places.values()) {
      queue.heldUpMs = undefined;
      queue.isCold = false;
    }
    this.renew();
  }

  /** Gives up waiting once none of its queues has moved for `maxWaitMs`. */
  limitWait(maxWaitMs: number): void {
    if (this.#blockedKeys <= 0) return;
    const before = this.#progress();
    this.#cancelTimer = this.#clock.schedule(maxWaitMs, () =>
      this.#progress() === before ? this.end() : this.limitWait(maxWaitMs),
    );
  }

  #progress(): number {
    let sum = 0;
    for (const { queue } of this.#places.values()) sum += queue.progress;
    return sum;
  }

  /**
   * Ends the speculative turns that wait for a key which this one did not write. Otherwise readers
   * would keep a key contended, and run one at a time, forever.
   */
  dismissReaders(written: ReadonlySet<string>): void {
    const turns: Turn[] = [];
    for (const [key, own] of this.#places) {
      if (written.has(key)) continue;
      for (let place = own.behind; place !== undefined; place = place.behind) {
        if (place.turn.isSpeculative) turns.push(place.turn);
      }
    }
    for (const turn of turns) turn.end();
  }

  /** Starts the time limit of a turn that is first in all its queues. */
  renew(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = this.#clock.schedule(TURN_MS + 2 * Math.ceil(this.expectedMs), () =>
      this.end(),
    );
    this.#resolve();
  }

  /** Ends the turn, or gives up waiting for it. Idempotent. */
  end(): void {
    if (this.hasEnded) return;
    const { hasBegun } = this;
    this.#blockedKeys = -1;
    this.onEnd?.();
    this.#cancelTimer?.();
    this.#resolve();
    for (const [key, place] of this.#places) {
      const { ahead, behind } = place;
      if (hasBegun) {
        place.queue.progress += 1;
        place.queue.heldUpMs = undefined;
        place.queue.isCold = false;
      }
      place.ahead = undefined;
      place.behind = undefined;
      if (ahead !== undefined) ahead.behind = behind;
      if (behind !== undefined) {
        behind.ahead = ahead;
        if (ahead === undefined && --behind.turn.#blockedKeys === 0) behind.turn.renew();
      } else if (ahead === undefined) this.#last.delete(key);
      else this.#last.set(key, ahead);
    }
  }
}
