/** Decides who handles Ctrl-C and SIGTERM. */

import { EXIT } from "../exit-codes.js";
import type { CliPorts, PassedSignal } from "../ports.js";

/** The process, or a stand-in for it in tests. */
export interface SignalSource {
  on(signal: PassedSignal, listener: () => void): unknown;
  off(signal: PassedSignal, listener: () => void): unknown;
  exit(code: number): unknown;
}

/**
 * @param hasTerminal A terminal sends Ctrl-C to child processes itself. Passing it on as well would
 * look like a second Ctrl-C, on which many programs quit without cleaning up.
 */
export function createSignals(
  source: SignalSource,
  hasTerminal: boolean,
): Pick<CliPorts, "onInterrupt" | "onSignal"> {
  let isInterrupted = false;
  const interruptListeners = new Set<() => void>();
  const signalListeners = new Set<(signal: PassedSignal) => void>();
  const tell = (signal: PassedSignal): void => {
    for (const listener of signalListeners) listener(signal);
  };
  source.on("SIGINT", () => {
    if (signalListeners.size > 0) {
      if (!hasTerminal) tell("SIGINT");
      return;
    }
    // A second Ctrl-C ends the process at once, and so does one that nobody handles.
    if (isInterrupted || interruptListeners.size === 0) source.exit(EXIT.interrupted);
    isInterrupted = true;
    for (const listener of interruptListeners) listener();
  });
  const onTerminate = (): void => tell("SIGTERM");
  return {
    onInterrupt(listener) {
      interruptListeners.add(listener);
      return () => interruptListeners.delete(listener);
    },
    onSignal(listener, only) {
      if (only !== undefined) {
        const onOnly = (): void => listener(only);
        source.on(only, onOnly);
        return () => void source.off(only, onOnly);
      }
      // SIGTERM is caught only while somebody listens. Otherwise it ends the process.
      if (signalListeners.size === 0) source.on("SIGTERM", onTerminate);
      signalListeners.add(listener);
      return () => {
        if (!signalListeners.delete(listener) || signalListeners.size > 0) return;
        source.off("SIGTERM", onTerminate);
      };
    },
  };
}
