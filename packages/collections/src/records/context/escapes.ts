/**
 * Notices a call of a collection that a live function makes without `in(tx)`. Nothing would follow
 * its reads, so the function's value would go stale. The stores know which code belongs to a live
 * function, and refuse its direct calls in the same way.
 */
import { checkAsyncSteps, type LiveGuard } from "@titan/kv-common";
import type { RecordOptions } from "../../model/api.js";
import type { Context } from "./context.js";

const GUARDS: unique symbol = Symbol.for("titan.liveGuards.1");

/**
 * One for each package of stores or clients that has run a live function. The set is global, because
 * the queue's bundle has its own copy of this module.
 */
const guards = ((globalThis as { [GUARDS]?: Set<LiveGuard> })[GUARDS] ??= new Set());

/** Refuses the calls that escape the live functions of `guard`, from now on. */
export function useGuard(guard: LiveGuard): void {
  guards.add(guard);
}

export function isCallOfLiveFunction(): boolean {
  for (const guard of guards) if (guard.isOwnCall()) return true;
  return false;
}

/**
 * Makes `iterator` refuse the steps of a live function, wherever it was created. Its rows may have
 * been read in advance, so the checks of its reads do not suffice.
 * @param ownRun the run whose `in(tx)` has created it, which alone may take steps
 */
export function guardSteps<I extends AsyncIterator<unknown>>(
  iterator: I,
  name: string,
  ownRun?: object,
): I {
  return checkAsyncSteps(iterator, () => {
    if (guards.size === 0) return;
    for (const guard of guards) if ((guard.currentRun() ?? ownRun) !== ownRun) throw refusal(name);
  });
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
  return isCallOfLiveFunction() ? Promise.reject(refusal(context.layout.name)) : call();
}

function refusal(name: string): TypeError {
  return new TypeError(`a live function can only read ${name}, and only through in(tx)`);
}
