/** The steps of `update` that the embedded store, the shared store and the SDK have in common. */

import type { Clock } from "@titan/platform";
import type { KeyTurns } from "../scheduling/key-turns.js";
import {
  type Change,
  checkUntouched,
  REMOVE,
  type Remove,
  type ResolvedCodec,
} from "../values/values.js";
import { completeUpdate, encodeChange, noteArgument } from "./value-changes.js";

/** Lets the changes of one process queue for their keys, so that they do not keep conflicting. */
interface Contention {
  readonly turns: KeyTurns;
  readonly keys: readonly string[];
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly deadline: { race(wait: Promise<void>): Promise<void> };
  /** Yields to the event loop. The backend supplies it, because this file also runs in browsers. */
  readonly yieldToEventLoop: () => Promise<unknown>;
  /**
   * Whether conflicts are expected, so that even the first attempt takes a turn. This suits remote
   * calls, whose attempts always overlap.
   */
  readonly isExpected: boolean;
}

/**
 * Repeats `attempt` while it reports a conflict by returning `undefined`. This loop has no bound,
 * so `attempt` must enforce the call's deadline. Unless a key is contended, the first attempt
 * starts synchronously.
 */
export async function retryConflicts<T>(
  attempt: (number: number) => Promise<T | undefined>,
  contention?: Contention,
): Promise<T> {
  const nowMs = (): number => contention?.clock.monotonicMs() ?? 0;
  let tookMs = contention?.isExpected ? undefined : 0;
  for (let number = 1; ; number++) {
    // Repeated conflicts within a process must not keep timers and I/O from running.
    if (contention && number > 2) await contention.yieldToEventLoop();
    const isQueued = contention?.keys.some((key) => contention.turns.isContended(key));
    const needsTurn = isQueued || number > 1 || contention?.isExpected;
    const turn = needsTurn ? contention?.turns.join(contention.keys, tookMs) : undefined;
    try {
      if (turn && isQueued) await contention?.deadline.race(turn.begun);
      const startMs = nowMs();
      const result = await attempt(number);
      if (result !== undefined) return result;
      tookMs = nowMs() - startMs;
    } finally {
      turn?.end();
    }
  }
}

export interface UpdateCoding<V, W> {
  readonly codec: ResolvedCodec<unknown>;
  decode(bytes: Uint8Array): V;
  encode(value: W): Uint8Array;
  /** Checks the bytes that are to be stored, and returns them or a copy. */
  accept?(bytes: Uint8Array): Uint8Array;
}

interface Changed<V> {
  /** The bytes to store, `REMOVE` to delete the key, or `undefined` to leave it as it is. */
  readonly next: Uint8Array | Remove | undefined;
  /** What `update` returns. */
  readonly result: V | undefined;
}

/** Runs the caller's function on `old`. It returns a promise only if that function does. */
export function applyChange<V, W>(
  coding: UpdateCoding<V, W>,
  old: Uint8Array | undefined,
  change: Change<V, W>,
): Changed<V> | Promise<Changed<V>> {
  // The caller's function gets a copy, which it may change.
  const decode = (bytes: Uint8Array | undefined) => bytes && coding.decode(new Uint8Array(bytes));
  const argument = decode(old);
  const shown = noteArgument(coding.codec, old, argument);
  const finish = (value: unknown): Changed<V> => {
    if (value === REMOVE) return { next: REMOVE, result: undefined };
    if (value === undefined) {
      checkUntouched(argument, () => decode(old));
      return { next: undefined, result: decode(old) };
    }
    const encoded = encodeChange(coding.codec, old, value, () => coding.encode(value as W));
    if (old !== undefined) coding.codec.checkUpdate?.(value);
    const bytes = completeUpdate(coding.codec, old, encoded, shown, value);
    const next = coding.accept?.(bytes) ?? bytes;
    return { next, result: decode(next) };
  };
  const result = change(argument);
  return isThenable(result) ? Promise.resolve(result).then(finish) : finish(result);
}

/**
 * Tests for a promise. Unlike `instanceof`, this works in a program that has replaced the global
 * `Promise`.
 */
export function isThenable<T>(value: T | PromiseLike<T>): value is PromiseLike<T> {
  return typeof (value as Partial<PromiseLike<T>> | undefined)?.then === "function";
}
