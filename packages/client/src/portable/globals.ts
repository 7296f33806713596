/** Replaces the globals of Node.js in the bundle of `@titan/client/fetch`, and only there. */
import { Bytes } from "./bytes.js";

const host = {
  nextTick: (run: () => void) => queueMicrotask(run),
  emitWarning(warning: string | Error, type = "Warning"): void {
    // oxlint-disable-next-line no-console -- the web's only channel for warnings
    console.warn(typeof warning === "string" ? `${type}: ${warning}` : warning);
  },
};

export { Bytes as Buffer, host as process };
