/** Uses the runtime's asynchronous context where it has one. Browsers have none. */

interface Storage<Store> {
  run<Result>(store: Store, callback: () => Result): Result;
  getStore(): Store | undefined;
}

type StorageClass = new <Store>() => Storage<Store>;

interface BuiltIns {
  readonly async_hooks: { readonly AsyncLocalStorage: StorageClass };
  readonly events: { setMaxListeners(count: number, target: EventTarget): void };
  readonly process: Pick<NodeJS.Process, "emitWarning">;
}

/** A module of Node.js, if the runtime has it. Bundlers do not see this as an import. */
export function builtIn<Name extends keyof BuiltIns>(name: Name): BuiltIns[Name] | undefined {
  const host = Reflect.get(globalThis, "process") as Partial<NodeJS.Process> | undefined;
  try {
    return host?.getBuiltinModule?.(name);
  } catch {
    // Some edge runtimes define this function, but it throws.
    return undefined;
  }
}

const Native =
  (Reflect.get(globalThis, "AsyncLocalStorage") as StorageClass | undefined) ??
  builtIn("async_hooks")?.AsyncLocalStorage;

export class AsyncLocalStorage<Store> implements Storage<Store> {
  readonly #native = Native && new Native<Store>();
  /** Without a native storage, the store lasts until the next `await`. */
  #current: Store | undefined;

  /**
   * Gives `store` to the code that directly awaits the result. Settling a promise queues exactly
   * its reactions, so no other code runs between the microtasks before and after them.
   */
  readonly resume = Native
    ? undefined
    : <T>(store: Store, promise: Promise<T>): Promise<T> =>
        new Promise((resolve, reject) => {
          const settle = (how: () => void): void => {
            void Promise.resolve().then(() => (this.#current = store));
            how();
            void Promise.resolve().then(() => (this.#current = undefined));
          };
          promise.then(
            (value) => settle(() => resolve(value)),
            (error: Error) => settle(() => reject(error)),
          );
        });

  run<Result>(store: Store, callback: () => Result): Result {
    if (this.#native !== undefined) return this.#native.run(store, callback);
    const outer = this.#current;
    this.#current = store;
    try {
      return callback();
    } finally {
      this.#current = outer;
    }
  }

  getStore(): Store | undefined {
    return this.#native?.getStore() ?? this.#current;
  }
}
