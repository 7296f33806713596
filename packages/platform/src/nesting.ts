/**
 * Detects a transaction that is started by another's callback, through any chain of promises,
 * timers or events. Work that outlives the run of the callback is independent from then on.
 */
import { AsyncLocalStorage } from "node:async_hooks";

export type Settled<T> = { readonly value: T } | { readonly error: unknown };

/**
 * One run of a callback. Long-lived timers and sockets may keep a reference to it, so its fields
 * are cleared when it ends.
 */
interface Run {
  owner: object | undefined;
  attempt: object | undefined;
  isLive?: boolean;
  ended?: Promise<void>;
  onEnd?: () => void;
}

interface Storage extends AsyncLocalStorage<readonly Run[]> {
  /**
   * Only the fetch client's replacement for `AsyncLocalStorage` has this method. It is used in
   * runtimes without an asynchronous context.
   */
  resume?<T>(store: readonly Run[], promise: Promise<T>): Promise<T>;
}

/** The runs that the current code descends from, at most one for each store or client. */
const ancestors: Storage = new AsyncLocalStorage<readonly Run[]>();
/** The ancestors of each attempt's callback, if the storage cannot follow an `await` by itself. */
const ancestorsOf = ancestors.resume && new WeakMap<object, readonly Run[]>();
let runs = 0;
let liveRuns = 0;
let doubtfulCalls = 0;

/**
 * Runs a callback of `owner`, and closes its attempt in the first microtask after its end. A
 * callback whose transaction has timed out still counts as running.
 */
export function runCallback<T>(
  owner: object,
  callback: () => T | PromiseLike<T>,
  attempt: { close(hasReturned: boolean): void },
): Promise<Settled<T>> {
  const run: Run = { owner, attempt };
  const outer = ancestors.getStore()?.filter((one) => one.owner !== undefined);
  runs += 1;
  const all = outer === undefined ? [run] : [...outer, run];
  ancestorsOf?.set(attempt, all);
  return ancestors.run(all, async () => {
    try {
      const value = await callback();
      attempt.close(true);
      return { value };
    } catch (error) {
      attempt.close(false);
      return { error };
    } finally {
      run.owner = undefined;
      run.attempt = undefined;
      run.onEnd?.();
      runs -= 1;
      if (run.isLive) liveRuns -= 1;
    }
  });
}

/** Makes the code that awaits a read of `attempt` count as inside its callback, on every runtime. */
export function resumeInCallback<T>(attempt: object, read: Promise<T>): Promise<T> {
  const all = ancestorsOf?.get(attempt);
  return (all && ancestors.resume?.(all, read)) ?? read;
}

/** {@link resumeInCallback} for `attempt`, or undefined if the runtime has no need of it. */
export function resumerOf(attempt: object): (<T>(read: Promise<T>) => Promise<T>) | undefined {
  return ancestorsOf && ((read) => resumeInCallback(attempt, read));
}

export function isInsideCallback(owner: object): boolean {
  return enclosingRun(owner) !== undefined;
}

function enclosingRun(owner: object): Run | undefined {
  return runs > 0 ? ancestors.getStore()?.find((one) => one.owner === owner) : undefined;
}

/** The attempts of the callbacks of `owner` that the current code descends from. */
export function enclosingAttempts(owner: object): unknown[] {
  return (ancestors.getStore() ?? [])
    .filter((run) => run.owner === owner)
    .map((run) => run.attempt);
}

/** The end of the outermost of those callbacks, if there is one. */
export function endOfCallback(owner: object): Promise<void> | undefined {
  const run = enclosingRun(owner);
  if (run !== undefined) run.ended ??= new Promise((resolve) => (run.onEnd = resolve));
  return run?.ended;
}

/**
 * Runs `notify` as if no transaction's callback were running. A user's listener does not belong to
 * whichever callback happened to trigger it.
 */
export function outsideTransactions<T>(notify: () => T): T {
  return runs === 0 ? notify() : ancestors.run([], notify);
}

/** Declares that the callback of `attempt`, which is the caller, is a live function. */
export function markAsLive(attempt: object): void {
  const run = ancestors.getStore()?.find((one) => one.attempt === attempt);
  if (run === undefined || run.isLive) return;
  run.isLive = true;
  liveRuns += 1;
}

/**
 * Whether a call that begins now belongs to a live function. If the runtime cannot tell, the answer
 * is false, and the call is counted as *doubtful*.
 * @param owner the store or client whose live functions count. Without it, those of any do.
 */
export function isCallOfLiveFunction(owner?: object): boolean {
  if (liveRuns === 0) return false;
  if (isContextLost()) doubtfulCalls += 1;
  return isInsideLiveFunction(owner);
}

function isContextLost(): boolean {
  return ancestors.resume !== undefined && ancestors.getStore() === undefined;
}

/** As {@link isCallOfLiveFunction}, but nothing is counted. */
export function isInsideLiveFunction(owner?: object): boolean {
  if (liveRuns === 0) return false;
  const isLive = (run: Run): boolean =>
    run.isLive === true && run.owner !== undefined && run.owner === (owner ?? run.owner);
  return ancestors.getStore()?.some(isLive) === true;
}

/**
 * The attempt of the live function that the current code belongs to. The callback of a transaction
 * that the function has started belongs to that transaction instead.
 */
export function liveAttempt(): object | undefined {
  if (liveRuns === 0) return undefined;
  const run = ancestors.getStore()?.findLast((one) => one.owner !== undefined);
  return run?.isLive === true ? run.attempt : undefined;
}

function outsideLiveFunctions<T>(work: () => T): T {
  const mayBeInside = liveRuns > 0 && (isContextLost() || isInsideLiveFunction());
  return mayBeInside ? outsideTransactions(work) : work();
}

/** Lets collections, which bundle no asynchronous context of their own, use this one. */
export const LIVE_GUARD: {
  readonly isOwnCall: () => boolean;
  readonly currentRun: () => object | undefined;
  readonly doubtfulCalls: () => number;
  readonly outside: <T>(work: () => T) => T;
} = {
  isOwnCall: isCallOfLiveFunction,
  currentRun: liveAttempt,
  doubtfulCalls: () => doubtfulCalls,
  outside: outsideLiveFunctions,
};
