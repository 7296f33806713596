/**
 * Notices a call of a collection that a live function makes without `in(tx)`. Nothing would follow
 * its reads, so the function's value would go stale. The stores know which code belongs to a live
 * function, and refuse its direct calls in the same way.
 */
import type { LiveGuard } from "@titan/kv-common";
import type { RecordOptions } from "../../model/api.js";
import type { Context } from "./context.js";

/** One for each package of stores or clients that has run a live function. */
const guards = new Set<LiveGuard>();
/** For each run whose guard is not exact, what is told of all calls that may belong to it. */
const suspects = new Set<(context: Context) => void>();

/**
 * Watches for the calls that escape one run of a live function.
 * @param onSuspect receives each collection that is called during the run, if the runtime cannot
 *   tell whose call that is
 * @returns a function to call when the run has ended
 */
export function guardRun(guard: LiveGuard, onSuspect: (context: Context) => void): () => void {
  guards.add(guard);
  if (!guard.isExact) suspects.add(onSuspect);
  return () => void suspects.delete(onSuspect);
}

export function isInLiveFunction(): boolean {
  for (const guard of guards) if (guard.isInside()) return true;
  return false;
}

/** Runs work that belongs to no live function, although one may have caused it. */
export function unfollowed<T>(work: () => T): T {
  for (const guard of guards) if (guard.isInside()) return guard.outside(() => unfollowed(work));
  return work();
}

/** Makes a call of a collection that does not go through `in(tx)`. */
export function directly<T>(
  context: Context,
  options: RecordOptions | undefined,
  call: () => Promise<T>,
): Promise<T> {
  if (guards.size === 0) return call();
  if (options?.independent === true) return unfollowed(call);
  if (isInLiveFunction()) {
    const message = `a live function can only read ${context.layout.name}, and only through in(tx)`;
    return Promise.reject(new TypeError(message));
  }
  for (const onSuspect of suspects) onSuspect(context);
  return call();
}
