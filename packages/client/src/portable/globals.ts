/** Replaces the globals of Node.js in the bundle of `@titan/client/fetch`, and only there. */
import { builtIn } from "./async-context.js";
import { Bytes } from "./bytes.js";

const host = {
  nextTick: (run: () => void) => queueMicrotask(run),
  emitWarning(warning: string | Error, type = "Warning"): void {
    const native = builtIn("process");
    if (native !== undefined) return native.emitWarning(warning, type);
    // oxlint-disable-next-line no-console -- the web's only channel for warnings
    console.warn(typeof warning === "string" ? `${type}: ${warning}` : warning);
  },
};

// Where a browser lacks these symbols, bundlers compile `using` to look for the registered ones.
const dispose = globalThis.Symbol.dispose ?? Symbol.for("Symbol.dispose");
const asyncDispose = globalThis.Symbol.asyncDispose ?? Symbol.for("Symbol.asyncDispose");

export {
  asyncDispose as "Symbol.asyncDispose",
  Bytes as Buffer,
  dispose as "Symbol.dispose",
  host as process,
};
