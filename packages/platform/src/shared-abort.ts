/**
 * Listens to users' abort signals. One signal may be passed to thousands of calls, and Node warns
 * of a leak at the eleventh listener, so all who wait for a signal share one listener.
 */

import { ChurnSet } from "./churn-map.js";

interface Listeners {
  readonly waiting: ChurnSet<() => void>;
  readonly fire: () => void;
}

const listening = new WeakMap<AbortSignal, Listeners>();

/**
 * Calls `callback` when `signal` aborts; at once when it has.
 * @returns a function that stops waiting; idempotent
 */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  if (signal.aborted) {
    callback();
    return nothing;
  }
  const listeners = listening.get(signal) ?? listenTo(signal);
  // Wrap the callback, because the same function may be registered more than once.
  const one = (): void => callback();
  listeners.waiting.add(one);
  return () => {
    if (!listeners.waiting.delete(one) || listeners.waiting.size > 0) return;
    signal.removeEventListener("abort", listeners.fire);
    if (listening.get(signal) === listeners) listening.delete(signal);
  };
}

function listenTo(signal: AbortSignal): Listeners {
  const waiting = new ChurnSet<() => void>();
  const fire = (): void => {
    listening.delete(signal);
    for (const one of waiting.values()) one();
  };
  const listeners = { waiting, fire };
  listening.set(signal, listeners);
  signal.addEventListener("abort", fire, { once: true });
  return listeners;
}

function nothing(): void {}

/** Checks the shape, because DOM test environments and polyfills have classes of their own. */
export function isAbortSignal(value: unknown): value is AbortSignal {
  const { aborted, addEventListener } = (value ?? {}) as Partial<AbortSignal>;
  return typeof aborted === "boolean" && typeof addEventListener === "function";
}

/** Replaces the signal's own method, which the DOM of some test environments lacks. */
export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw signal.reason as Error;
}
