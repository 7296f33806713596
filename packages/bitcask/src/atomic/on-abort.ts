/** Calls with the same signal share one listener, because Node warns of a leak at the eleventh. */
const listeners = new WeakMap<AbortSignal, Listener>();

class Listener extends Set<() => void> {
  handleEvent(): void {
    for (const callback of this) callback();
  }
}

/** Calls `callback` if `signal` aborts from now on. @returns a function that stops waiting */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  const listener = listeners.get(signal) ?? new Listener();
  if (listener.size === 0) signal.addEventListener("abort", listener);
  listeners.set(signal, listener.add(callback));
  return () => {
    listener.delete(callback);
    if (listener.size === 0) signal.removeEventListener("abort", listener);
  };
}
