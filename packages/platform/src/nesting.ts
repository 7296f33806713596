/**
 * Detects a transaction that is started by another's callback, through any chain of promises,
 * timers or events. Work that outlives the run of the callback is independent from then on.
 */
import { AsyncLocalStorage } from "node:async_hooks";

export type Settled<T> = { readonly value: T } | { readonly error: unknown };

/** One run of a callback. Long-lived timers and sockets may keep it, so it is emptied at its end. */
interface Run {
  owner: object | undefined;
}

/** The runs that the current code descends from, at most one for each store or client. */
const ancestors = new AsyncLocalStorage<readonly Run[]>();
let runs = 0;

/**
 * Runs a callback of `owner`, and closes its attempt in the first microtask after its end. A
 * callback whose transaction has timed out still counts as running.
 */
export function runCallback<T>(
  owner: object,
  callback: () => T | PromiseLike<T>,
  attempt: { close(hasReturned: boolean): void },
): Promise<Settled<T>> {
  const run: Run = { owner };
  const outer = ancestors.getStore()?.filter((one) => one.owner !== undefined);
  runs += 1;
  return ancestors.run(outer === undefined ? [run] : [...outer, run], async () => {
    try {
      const value = await callback();
      attempt.close(true);
      return { value };
    } catch (error) {
      attempt.close(false);
      return { error };
    } finally {
      run.owner = undefined;
      // Before Node 24, an enabled storage slows down every promise of the process.
      if (--runs === 0) ancestors.disable();
    }
  });
}

export function isInsideCallback(owner: object): boolean {
  return runs > 0 && (ancestors.getStore()?.some((run) => run.owner === owner) ?? false);
}

/** Calls users' listeners, which do not belong to whichever callback happened to trigger them. */
export function outsideTransactions<T>(notify: () => T): T {
  return runs === 0 ? notify() : ancestors.run([], notify);
}
