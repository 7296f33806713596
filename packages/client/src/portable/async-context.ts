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

interface BuiltIns {
  readonly async_hooks: { readonly AsyncLocalStorage: StorageClass };
  readonly events: { setMaxListeners(count: number, target: EventTarget): void };
  readonly process: Pick<NodeJS.Process, "emitWarning">;
}

/** A module of Node.js, if the runtime has it. Bundlers do not see this as an import. */
export function builtIn<Name extends keyof BuiltIns>(name: Name): BuiltIns[Name] | undefined {
  const host = Reflect.get(globalThis, "process") as Partial<NodeJS.Process> | undefined;
  try {
    return host?.getBuiltinModule?.(name) as BuiltIns[Name] | undefined;
  } catch {
    // Some edge runtimes have the function only to refuse it.
    return undefined;
  }
}

const Native =
  (Reflect.get(globalThis, "AsyncLocalStorage") as StorageClass | undefined) ??
  builtIn("async_hooks")?.AsyncLocalStorage;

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
