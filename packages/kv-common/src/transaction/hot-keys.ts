/**
 * Counts the conflicts of one transaction by key, and waits in the shard leader's queue for a
 * *turn* on the key with the most conflicts (see `scheduling/leader-turns.ts`). An attempt takes at
 * most one turn, so turns cannot deadlock.
 */
import type { Timers } from "@titan/platform";
import { toLatin1 } from "../keys/key-span.js";
import { MAX_TURN_WAIT_MS } from "../scheduling/leader-turns.js";
import type { AdmittedCall } from "./admitted-call.js";
import type { CommitRequest, KeyRead, RemoteTurn } from "./backend.js";

/**
 * The fraction of its remaining time that a transaction waits in a queue that makes no progress.
 */
export const MAX_WAIT_SHARE = 0.25;
/**
 * A call whose deadline is shorter than this gets the difference as a head start in the leader's
 * queue.
 */
const USUAL_TIMEOUT_MS = 5_000;
const MAX_COUNTED_KEYS = 1_024;

/** How the next attempt takes its turn. */
export interface TurnPlan {
  readonly key: Uint8Array;
  /** The keys that are likely to change during the wait. The first read of any of them waits. */
  readonly volatile: ReadonlySet<string>;
  /** The other reads of the last attempt, which are probably still valid. */
  readonly stable: readonly KeyRead[];
}

/**
 * How a wait for a turn has ended. "passed" means that the attempt stopped waiting and runs without
 * the turn.
 */
export type TurnOutcome = "granted" | "passed" | "unavailable";

export class HotKeys {
  readonly #clock: Timers;
  readonly #call: AdmittedCall;
  readonly #conflicts = new Map<string, number>();
  /** When the transaction first asked for a turn. Later attempts keep that seniority. */
  #firstAskedMs: number | undefined;
  #hasQueued = false;

  constructor(clock: Timers, call: AdmittedCall) {
    this.#clock = clock;
    this.#call = call;
  }

  /**
   * Counts the conflicts of a lost attempt, and chooses the key with the most for the next turn.
   * @returns undefined unless a key that the attempt both read and wrote has had a conflict
   */
  plan(request: CommitRequest<KeyRead>, changed: readonly Uint8Array[]): TurnPlan | undefined {
    const conflicts = this.#conflicts;
    if (conflicts.size > MAX_COUNTED_KEYS) conflicts.clear();
    const countOf = (name: string): number => conflicts.get(name) ?? 0;
    for (const name of changed.map(toLatin1)) conflicts.set(name, countOf(name) + 1);
    const written = new Set(request.writes.map(({ key }) => toLatin1(key)));
    const volatile = new Set(conflicts.keys());
    const stable: KeyRead[] = [];
    const candidates: { readonly key: Uint8Array; readonly count: number }[] = [];
    for (const read of request.reads) {
      const name = toLatin1(read.key);
      const count = countOf(name);
      if (written.has(name) && count > 0) candidates.push({ key: read.key, count });
      if (written.has(name) && read.value !== undefined) volatile.add(name);
      if (!volatile.has(name)) stable.push(read);
    }
    // Ties go to the smallest key, so that transactions on the same keys choose the same one.
    const [hottest] = candidates.sort((a, b) => b.count - a.count || Buffer.compare(a.key, b.key));
    return hottest && { key: hottest.key, volatile, stable };
  }

  /**
   * Asks for the turn for as long as its queue moves and there is time left for the attempt.
   * @param attemptMs the expected duration of that attempt
   */
  async wait(turn: RemoteTurn, attemptMs: number, onMoved: () => void): Promise<TurnOutcome> {
    const call = this.#call;
    let movedMs = this.#clock.monotonicMs();
    this.#firstAskedMs ??= movedMs;
    const sinceMs = this.#firstAskedMs - Math.max(0, USUAL_TIMEOUT_MS - call.timeoutMs);
    let maxWaitMs = MAX_WAIT_SHARE * call.spareMs(attemptMs);
    for (;;) {
      const askedMs = this.#clock.monotonicMs();
      const waitMs = Math.min(Math.ceil(maxWaitMs), MAX_TURN_WAIT_MS);
      const answer = await turn.ask({
        waitMs,
        holdMs: 1 + 2 * Math.ceil(attemptMs),
        seniorityMs: Math.floor(askedMs - sinceMs),
      });
      if (answer === undefined) return "unavailable";
      const nowMs = this.#clock.monotonicMs();
      // Count at most `waitMs`, the time spent at the leader. A slow answer does not mean that the
      // queue is stuck.
      maxWaitMs -= Math.min(waitMs, Math.max(1, nowMs - askedMs));
      if (!this.#hasQueued && (answer.moved || !answer.granted)) {
        // When many clients start on a key together, all their first attempts run at once, and can
        // use up most of a deadline. So extend the deadline once by the duration of the failed
        // attempt.
        this.#hasQueued = true;
        const spareMs = call.spareMs(attemptMs);
        call.extend(attemptMs);
        maxWaitMs += MAX_WAIT_SHARE * (call.spareMs(attemptMs) - spareMs);
      }
      if (answer.moved) {
        onMoved();
        call.countWait(nowMs - movedMs, answer.granted);
        movedMs = nowMs;
        maxWaitMs = MAX_WAIT_SHARE * call.spareMs(attemptMs);
      }
      if (answer.granted) return "granted";
      if (maxWaitMs < 1) return "passed";
    }
  }
}
