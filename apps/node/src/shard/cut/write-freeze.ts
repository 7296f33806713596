/**
 * Pauses a leader's proposals while a cluster-wide snapshot is taken. The *freeze* lasts from the
 * `mark` command, which fixes this shard's state, until the snapshot's coordinator releases it. A
 * command waits for at most one freeze, because a new freeze first ends the current one.
 */

import type { RaftGroup } from "@titan/raft";
import { type RequestScope, timedOut } from "../../model/request-scope.js";
import type { Timers } from "../../model/waiting.js";

interface ActiveWriteFreeze {
  readonly id: number;
  readonly term: number;
  readonly mark: Uint8Array;
  readonly endMs: number;
  /** The blocked commands, in order of arrival. The node's admission limits bound them. */
  readonly waiters: Set<() => void>;
  readonly cancels: readonly (() => void)[];
  /** When the first command was blocked. */
  firstWaitMs?: number;
}

export class WriteFreeze {
  readonly #group: RaftGroup;
  readonly #clock: Timers;
  #freeze: ActiveWriteFreeze | undefined;

  constructor(group: RaftGroup, clock: Timers) {
    this.#group = group;
    this.#clock = clock;
  }

  /** Blocks every command but `mark`, for `freezeMs` or until the leader changes. */
  begin(id: number, mark: Uint8Array, freezeMs: number): void {
    this.#end();
    const end = (): void => void this.release(id);
    this.#freeze = {
      id,
      term: this.#group.term,
      mark,
      endMs: this.#clock.monotonicMs() + freezeMs,
      waiters: new Set(),
      cancels: [this.#clock.schedule(freezeMs, end), this.#group.onLeaderChange(end)],
    };
  }

  /** @returns the freeze's term and the longest wait of a command; undefined if it has ended before */
  release(id: number): { readonly term: number; readonly delayMs: number } | undefined {
    if (this.#freeze?.id !== id) return undefined;
    const nowMs = this.#clock.monotonicMs();
    const { term, firstWaitMs = nowMs } = this.#freeze;
    this.#end();
    return { term, delayMs: Math.ceil(nowMs - firstWaitMs) };
  }

  blocks(command: Uint8Array): boolean {
    return this.#freeze !== undefined && command !== this.#freeze.mark;
  }

  /**
   * Calls `send` synchronously when the freeze ends, with the remaining time.
   * @throws KvError `TIMED_OUT`, not applied
   */
  wait<Result>(
    { timeoutMs }: RequestScope,
    send: (scope: RequestScope) => Promise<Result>,
  ): Promise<Result> {
    const clock = this.#clock;
    const freeze = this.#freeze as ActiveWriteFreeze;
    const { waiters, endMs } = freeze;
    freeze.firstWaitMs ??= clock.monotonicMs();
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
    const freeze = this.#freeze;
    if (freeze === undefined) return;
    this.#freeze = undefined;
    for (const cancel of freeze.cancels) cancel();
    for (const waiter of freeze.waiters) waiter();
  }
}
