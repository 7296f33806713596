/**
 * Wakes the callers that wait for a lock. Those of one client and key share a watch. A release wakes
 * one of them, which wakes the next when it leaves, so the requests for each holder do not grow with
 * the number of waiters.
 */

import { waitFor } from "@titan/platform";
import { nothing } from "../model/call-scope.js";
import { type Key, keyToBytes, toLatin1 } from "../model/keys.js";
import { MAX_TIMER_MS } from "../model/options.js";
import type { Clock } from "../model/ports.js";

/** Without a watch, one waiter tries the lock this often. */
const POLL_MS = 100;

type KeyEvents = AsyncIterableIterator<{ readonly type: string }>;

export interface WatchCalls {
  watch(options: { key: Key; keysOnly: true; signal: AbortSignal }): KeyEvents;
}

interface QueueDeps {
  readonly calls: WatchCalls;
  readonly clock: Clock;
  readonly keyspace?: string;
}

/** A caller's place in a queue. It must join before its first try, so that it misses no release. */
interface Waiter {
  /** Resolves when the lock may be free, after `maxMs`, or when `signal` aborts. */
  next(maxMs: number, signal: AbortSignal): Promise<void>;
  leave(): void;
}

interface Member {
  /** Whether the lock may have been freed since this member's last try began. */
  hasChanged: boolean;
  /** Set while it sleeps. */
  wake: (() => void) | undefined;
}

export class LockQueues {
  readonly #queues = new Map<string, LockQueue>();

  join(key: Key, deps: QueueDeps): Waiter {
    const name = JSON.stringify([deps.keyspace, toLatin1(keyToBytes(key))]);
    const queue =
      this.#queues.get(name) ?? new LockQueue(key, deps, () => this.#queues.delete(name));
    this.#queues.set(name, queue);
    return queue.join();
  }
}

class LockQueue {
  readonly #key: Key;
  readonly #deps: QueueDeps;
  readonly #onEmpty: () => void;
  readonly #members = new Set<Member>();
  readonly #end = new AbortController();
  #watch: KeyEvents | undefined;
  /** Set while polling replaces a watch that has failed. */
  #cancelPoll: (() => void) | undefined;

  constructor(key: Key, deps: QueueDeps, onEmpty: () => void) {
    this.#key = key;
    this.#deps = deps;
    this.#onEmpty = onEmpty;
  }

  join(): Waiter {
    const member: Member = { hasChanged: false, wake: undefined };
    this.#members.add(member);
    // A busy queue may never be empty, so each new member gives the watch another try.
    if (this.#cancelPoll !== undefined) this.#watch = undefined;
    return {
      next: (maxMs, signal) => this.#sleep(member, maxMs, signal),
      leave: () => this.#leave(member),
    };
  }

  async #sleep(member: Member, maxMs: number, signal: AbortSignal): Promise<void> {
    if (this.#watch === undefined) void this.#follow();
    if (!member.hasChanged) {
      // If the key is not really a lock, its TTL may exceed a timer's maximum delay.
      await waitFor(this.#deps.clock, Math.min(maxMs, MAX_TIMER_MS), signal, (wake) => {
        member.wake = wake;
      });
    }
    member.wake = undefined;
    member.hasChanged = false;
  }

  #leave(member: Member): void {
    this.#members.delete(member);
    // It may have been woken for a free lock. If it took the lock, the next member learns its TTL.
    if (this.#members.size > 0) return this.#wakeOne();
    this.#onEmpty();
    this.#cancelPoll?.();
    this.#end.abort();
    this.#watch?.return?.().catch(nothing);
  }

  async #follow(): Promise<void> {
    const { signal } = this.#end;
    this.#cancelPoll?.();
    this.#cancelPoll = undefined;
    this.#watch = this.#deps.calls.watch({ key: this.#key, keysOnly: true, signal });
    try {
      for await (const event of this.#watch) {
        // Progress counts too, since the lock may have been freed before the watch began.
        if (event.type !== "put") this.#wakeOne();
      }
    } catch {
      if (!signal.aborted) this.#poll();
    }
  }

  #poll(): void {
    this.#wakeOne();
    this.#cancelPoll = this.#deps.clock.schedule(POLL_MS, () => this.#poll());
  }

  /** Wakes the first member that sleeps. If all are making a try, the first makes another. */
  #wakeOne(): void {
    let [chosen] = this.#members;
    for (const member of this.#members) {
      if (member.wake === undefined) continue;
      chosen = member;
      break;
    }
    if (chosen === undefined) return;
    chosen.hasChanged = true;
    chosen.wake?.();
  }
}
