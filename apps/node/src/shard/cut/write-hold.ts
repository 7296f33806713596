/**
 * Keeps a leader from proposing anything between a cut's mark and its release.
 *
 * Bound: a command waits for one hold at most, since a new hold first ends the current one.
 */

import type { RaftGroup } from "@titan/raft";
import { type RequestScope, timedOut } from "../../model/request-scope.js";
import type { Timers } from "../../model/waiting.js";

interface ActiveWriteHold {
  readonly id: number;
  readonly term: number;
  readonly mark: Uint8Array;
  readonly endMs: number;
  /** The held commands, in order of arrival. The node's admission limits bound them. */
  readonly waiters: Set<() => void>;
  readonly cancels: readonly (() => void)[];
  /** When the first command was held. */
  firstWaitMs?: number;
}

export class WriteHold {
  readonly #group: RaftGroup;
  readonly #clock: Timers;
  #hold: ActiveWriteHold | undefined;

  constructor(group: RaftGroup, clock: Timers) {
    this.#group = group;
    this.#clock = clock;
  }

  /** Holds every command but `mark`, for `holdMs` or until the leader changes. */
  begin(id: number, mark: Uint8Array, holdMs: number): void {
    this.#end();
    const end = (): void => void this.release(id);
    this.#hold = {
      id,
      term: this.#group.term,
      mark,
      endMs: this.#clock.monotonicMs() + holdMs,
      waiters: new Set(),
      cancels: [this.#clock.schedule(holdMs, end), this.#group.onLeaderChange(end)],
    };
  }

  /** @returns the hold's term and the longest wait of a command; undefined if it has ended before */
  release(id: number): { readonly term: number; readonly delayMs: number } | undefined {
    if (this.#hold?.id !== id) return undefined;
    const nowMs = this.#clock.monotonicMs();
    const { term, firstWaitMs = nowMs } = this.#hold;
    this.#end();
    return { term, delayMs: Math.ceil(nowMs - firstWaitMs) };
  }

  holds(command: Uint8Array): boolean {
    return this.#hold !== undefined && command !== this.#hold.mark;
  }

  /**
   * Calls `send` in the turn in which the hold ends, with the time that is left.
   * @throws KvError `TIMED_OUT`, not applied
   */
  wait<Result>(
    { timeoutMs }: RequestScope,
    send: (scope: RequestScope) => Promise<Result>,
  ): Promise<Result> {
    const clock = this.#clock;
    const hold = this.#hold as ActiveWriteHold;
    const { waiters, endMs } = hold;
    hold.firstWaitMs ??= clock.monotonicMs();
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    return new Promise((resolve, reject) => {
      const giveUp = (): void => {
        waiters.delete(waiter);
        reject(timedOut("not-applied"));
      };
      const cancel = deadlineMs < endMs ? clock.schedule(timeoutMs, giveUp) : undefined;
      const waiter = (): void => {
        cancel?.();
        const leftMs = deadlineMs - clock.monotonicMs();
        if (leftMs > 0) resolve(send({ timeoutMs: leftMs }));
        else giveUp();
      };
      waiters.add(waiter);
    });
  }

  #end(): void {
    const hold = this.#hold;
    if (hold === undefined) return;
    this.#hold = undefined;
    for (const cancel of hold.cancels) cancel();
    for (const waiter of hold.waiters) waiter();
  }
}
