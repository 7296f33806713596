/** Reads the free disk space in the background, so that a disk that hangs cannot hang a scrape. */
import type { Clock } from "@titan/bitcask";

const READ_EVERY_MS = 2_000;

export class DiskSpace {
  /** Undefined before the first reading, and after one that failed. */
  freeBytes: number | undefined;
  readonly #clock: Clock;
  #cancel: (() => void) | undefined;
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Keeps reading until stopped. Never rejects. */
  async follow(read: () => Promise<number>): Promise<void> {
    const bytes = await read().catch(() => undefined);
    this.freeBytes = bytes && Math.min(bytes, Number.MAX_SAFE_INTEGER);
    if (this.#isStopped) return;
    this.#cancel = this.#clock.schedule(READ_EVERY_MS, () => void this.follow(read));
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }
}
