/** Uses the runtime's asynchronous context where it has one. Browsers have none. */

interface Storage<Store> {
  run<Result>(store: Store, callback: () => Result): Result;
  getStore(): Store | undefined;
  disable(): void;
}

interface StorageClass {
  new <Store>(): Storage<Store>;
  bind<Callback>(callback: Callback): Callback;
}

/** A module of Node.js, if the runtime has it. Bundlers do not see this as an import. */
export function builtIn<Module>(name: string): Module | undefined {
  const host = Reflect.get(globalThis, "process") as Partial<NodeJS.Process> | undefined;
  try {
    return host?.getBuiltinModule?.(name) as Module | undefined;
  } catch {
    // Some edge runtimes have the function only to refuse it.
    return undefined;
  }
}

const Native =
  (Reflect.get(globalThis, "AsyncLocalStorage") as StorageClass | undefined) ??
  builtIn<{ AsyncLocalStorage: StorageClass }>("async_hooks")?.AsyncLocalStorage;

export class AsyncLocalStorage<Store> implements Storage<Store> {
  readonly #native = Native && new Native<Store>();

  run<Result>(store: Store, callback: () => Result): Result {
    return this.#native === undefined ? callback() : this.#native.run(store, callback);
  }

  getStore(): Store | undefined {
    return this.#native?.getStore();
  }

  disable(): void {
    try {
      this.#native?.disable();
    } catch {
      // Workers do not implement it, and it only saves time.
    }
  }
}

export const AsyncResource = {
  bind: <Callback>(callback: Callback): Callback =>
    // Without a static `bind` of its own, a class has that of all functions.
    Native !== undefined && Object.hasOwn(Native, "bind") ? Native.bind(callback) : callback,
};
