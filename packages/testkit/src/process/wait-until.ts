/** Polls for a condition with a growing interval, instead of sleeping for a guessed time. */

const FIRST_PAUSE_MS = 2;
const MAX_PAUSE_MS = 100;

export interface WaitOptions {
  /** A description of the condition, for the error message. */
  readonly what: string;
  /** @default 120_000 */
  readonly timeoutMs?: number;
}

/**
 * Calls `probe` until it returns something other than undefined or false, and resolves with that.
 * If the probe throws, it is retried.
 * @throws Error after the timeout, with the condition's description and the probe's last error
 */
export async function waitUntil<Found>(
  probe: () => Promise<Found | undefined | false> | Found | undefined | false,
  { what, timeoutMs = 120_000 }: WaitOptions,
): Promise<Found> {
  const end = performance.now() + timeoutMs;
  let lastError: unknown;
  for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(MAX_PAUSE_MS, pauseMs * 2)) {
    try {
      const found = await probe();
      if (found !== undefined && found !== false) return found;
    } catch (error) {
      lastError = error;
    }
    if (performance.now() > end) {
      throw new Error(`waited ${timeoutMs} ms in vain for ${what}`, { cause: lastError });
    }
    await new Promise((resolve) => {
      setTimeout(resolve, pauseMs);
    });
  }
}
