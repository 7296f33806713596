/**
 * Detects a transaction that is started inside another's callback.
 *
 * AsyncLocalStorage would make every promise of the process about three times slower on Node 20.
 * Instead, callbacks run below a uniquely named function, which is looked up in V8's asynchronous
 * stack trace. That takes microseconds, so it is skipped while all callbacks wait for reads.
 * A call that goes undetected, such as one from a timer, is an independent transaction.
 */

const MAX_FRAMES = 100;
let guards = 0;

export type Settled<T> = { readonly value: T } | { readonly error: unknown };
type Invoke = <T>(
  run: () => T | PromiseLike<T>,
  attempt: { close(hasReturned: boolean): void },
) => Promise<Settled<T>>;

export class NestingGuard {
  readonly #name: string;
  /** The number of callbacks that may be running their own code. */
  active = 0;
  /** Runs a callback, and closes its attempt in the first microtask after its end. */
  readonly invoke: Invoke;

  /** @param owner distinguishes the copies of this module in different packages */
  constructor(owner: string) {
    this.#name = `${owner}Transaction${++guards}`;
    const named: Record<string, Invoke> = {
      [this.#name]: async (run, attempt) => {
        try {
          const value = await this.#enter(run);
          attempt.close(true);
          return { value };
        } catch (error) {
          attempt.close(false);
          return { error };
        }
      },
    };
    this.invoke = named[this.#name] as Invoke;
  }

  /** Until its first `await`, a callback is running even if it has started a read. */
  #enter<T>(run: () => T): T {
    this.active += 1;
    try {
      return run();
    } finally {
      this.active -= 1;
    }
  }

  isInsideCallback(): boolean {
    return this.active > 0 && callSites().some((site) => site.getFunctionName() === this.#name);
  }
}

function callSites(): readonly NodeJS.CallSite[] {
  const prepare: unknown = Reflect.get(Error, "prepareStackTrace");
  const limit = Error.stackTraceLimit;
  // Unlike an assignment, `Reflect.set` does not throw under --frozen-intrinsics.
  Reflect.set(Error, "prepareStackTrace", (_: Error, sites: unknown) => sites);
  Reflect.set(Error, "stackTraceLimit", MAX_FRAMES);
  try {
    const sites: unknown = new Error().stack;
    return Array.isArray(sites) ? sites : [];
  } finally {
    Reflect.set(Error, "prepareStackTrace", prepare);
    Reflect.set(Error, "stackTraceLimit", limit);
  }
}
