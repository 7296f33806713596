/**
 * Carries a caller's async context, which is what its `AsyncLocalStorage` instances hold, to work
 * that another call or a timer starts. Code that follows an `await` keeps its context without this.
 *
 * The file imports nothing at run time, because collections and the fetch client also run in browsers.
 */
import type * as AsyncHooks from "node:async_hooks";

/** Runs `work` at once in a captured context. Promises and timers that it creates inherit that context. */
export type InContext = <T>(work: () => T) => T;

/** The globals that may give access to the async context. */
interface Runtime {
  readonly process?: { getBuiltinModule?(name: "async_hooks"): typeof AsyncHooks | undefined };
  readonly AsyncLocalStorage?: Pick<typeof AsyncHooks.AsyncLocalStorage, "bind">;
}

const runDirectly: InContext = (work) => work();
let capture: (() => InContext) | undefined;

/** Captures the current async context, including the enclosing transactions of `nesting.ts`. */
export function captureContext(): InContext {
  capture ??= captureIn(globalThis);
  return capture();
}

/** Makes `callback` run in the current async context, whoever calls it. */
export function bindContext<Argument, Result>(
  callback: (argument: Argument) => Result,
): (argument: Argument) => Result {
  const inContext = captureContext();
  return (argument) => inContext(() => callback(argument));
}

/** Chooses how `runtime` captures a context. If it has none, work runs directly. */
export function captureIn(runtime: Runtime): () => InContext {
  const Resource = asyncHooksOf(runtime)?.AsyncResource;
  if (Resource !== undefined) {
    // `AsyncResource.bind` and `AsyncLocalStorage.snapshot` cost many times as much.
    return () => {
      const resource = new Resource("Titan");
      return (work) => enterOrRun((inner) => resource.runInAsyncScope(inner), work);
    };
  }
  const Storage = runtime.AsyncLocalStorage;
  // The class must have its own static `bind`. Otherwise `bind` is just `Function.prototype.bind`.
  if (Storage === undefined || !Object.hasOwn(Storage, "bind")) return () => runDirectly;
  return () => {
    const enter = Storage.bind(runDirectly);
    return (work) => enterOrRun(enter, work);
  };
}

function asyncHooksOf({ process: host }: Runtime): typeof AsyncHooks | undefined {
  try {
    return host?.getBuiltinModule?.("async_hooks");
  } catch {
    // Some edge runtimes define `getBuiltinModule`, but throw when it is called.
    return undefined;
  }
}

/** Workers may refuse to enter the context of another request. The work then runs in the current one. */
function enterOrRun<T>(enter: InContext, work: () => T): T {
  let hasEntered = false;
  try {
    return enter(() => {
      hasEntered = true;
      return work();
    });
  } catch (error) {
    if (hasEntered) throw error;
    return work();
  }
}
