import type { Clock } from "@titan/platform";
import type { Logger } from "../../model/logger.js";

const PROGRESS_INTERVAL_MS = 5_000;

/**
 * Logs the progress of a store that is slow to open, for example because its index is being
 * converted.
 */
export function progressLogger(
  clock: Clock,
  logger: Logger,
  store: object,
): (progress: { readonly loadedBytes: number; readonly totalBytes: number }) => void {
  let loggedMs = clock.monotonicMs();
  return ({ loadedBytes, totalBytes }) => {
    if (clock.monotonicMs() - loggedMs < PROGRESS_INTERVAL_MS || loadedBytes >= totalBytes) return;
    loggedMs = clock.monotonicMs();
    const percent = Math.floor((100 * loadedBytes) / totalBytes);
    logger.info({ ...store, percent }, "building a key index");
  };
}
