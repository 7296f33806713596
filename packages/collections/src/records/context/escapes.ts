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

/** Refuses the calls that escape the live functions of `guard`, from now on. */
export function useGuard(guard: LiveGuard): void {
  guards.add(guard);
}

export function isCallOfLiveFunction(): boolean {
  for (const guard of guards) if (guard.isOwnCall()) return true;
  return false;
}

/** Runs work that belongs to no live function, although one may have caused it. */
export function unfollowed<T>(work: () => T): T {
  return [...guards].reduce((inner, guard) => () => guard.outside(inner), work)();
}

/** Makes a call of a collection that does not go through `in(tx)`. */
export function directly<T>(
  context: Context,
  options: RecordOptions | undefined,
  call: () => Promise<T>,
): Promise<T> {
  if (guards.size === 0) return call();
  if (options?.independent === true) return unfollowed(call);
  if (isCallOfLiveFunction()) {
    const message = `a live function can only read ${context.layout.name}, and only through in(tx)`;
    return Promise.reject(new TypeError(message));
  }
  return call();
}
