/**
 * Lets a connection say that a request has not left yet, so that it can still be withdrawn. A request
 * is identified by its signal, and counts as sent unless its connection says otherwise.
 */

const unsent = new WeakSet<AbortSignal>();

/** @returns a function to call just before the request leaves */
export function markUnsent(signal: AbortSignal): () => void {
  unsent.add(signal);
  return () => void unsent.delete(signal);
}

export function isUnsent(signal: AbortSignal): boolean {
  return unsent.has(signal);
}
