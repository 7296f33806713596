/** Keeps failures of users' listeners away from the work that they observe. */

import { reasonOf } from "./any-realm.js";
import { escapeControls } from "./escape-controls.js";
import { outsideTransactions } from "./nesting.js";

type Listener<Args extends unknown[]> = (...args: Args) => unknown;

/** Callbacks that have caused a warning. One that fails on every call must not flood stderr. */
const reported = new WeakSet<object>();

/** Emits a `TitanListenerWarning`, with `cause` set, for the first failure of `callback`. */
export function warnOfFailure(name: string, callback: object, cause: unknown): void {
  if (reported.has(callback)) return;
  reported.add(callback);
  const reason = escapeControls(reasonOf(cause));
  const message = `${name} failed, and further failures are not reported: ${reason}`;
  const type = "TitanListenerWarning";
  try {
    process.emitWarning(Object.assign(new Error(message, { cause }), { name: type }));
  } catch {
    // Node refuses the errors of another realm, such as Jest's.
    process.emitWarning(message, type);
  }
}

/** Wraps `listener` so that an exception or a rejection becomes a process warning. */
export function guardListener<Args extends unknown[]>(
  name: string,
  listener: Listener<Args>,
): (...args: Args) => void {
  const call = guardRejection(name, listener);
  return (...args) => {
    try {
      outsideTransactions(() => call(...args));
    } catch (error) {
      warnOfFailure(name, listener, error);
    }
  };
}

/** As {@link guardListener}, for a callback that may cancel its operation by throwing. */
export function guardRejection<Args extends unknown[]>(
  name: string,
  listener: Listener<Args>,
): (...args: Args) => void {
  return (...args) => {
    const result = listener(...args);
    if (result === undefined) return;
    Promise.resolve(result).catch((error: unknown) => warnOfFailure(name, listener, error));
  };
}
