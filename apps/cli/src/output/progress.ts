/** The progress of a long command, on one line. */

import type { Clock } from "../ports.js";
import { countOf, formatCount, formatDuration, formatSize } from "./format.js";

/** Time between two updates of the line: short enough to look alive. */
export const PROGRESS_INTERVAL_MS = 200;
const BAR_WIDTH = 24;

export interface Progress {
  readonly entries: number;
  readonly bytes: number;
  /** Is `undefined` when the end is not known. */
  readonly totalBytes: number | undefined;
  readonly elapsedMs: number;
  /** What the entries are. @default "key" */
  readonly noun?: string;
}

/** `[######------------------]  25%  1,200 keys  400/s  9s left` or `1,200 keys  3 MiB  400/s`. */
export function progressText({
  entries,
  bytes,
  totalBytes,
  elapsedMs,
  noun = "key",
}: Progress): string {
  const keys = countOf(entries, noun);
  const rate = `${formatCount(Math.round((entries * 1_000) / Math.max(1, elapsedMs)))}/s`;
  if (totalBytes === undefined || totalBytes === 0) {
    return [keys, ...(bytes > 0 ? [formatSize(bytes)] : []), rate].join("  ");
  }
  // A file may grow while it is read.
  const share = Math.min(1, bytes / totalBytes);
  const full = Math.floor(share * BAR_WIDTH);
  const bar = `[${"#".repeat(full)}${"-".repeat(BAR_WIDTH - full)}]`;
  const percent = `${Math.floor(share * 100)}%`.padStart(4);
  const left =
    share === 0 || share === 1 ? "" : `${formatDuration(elapsedMs / share - elapsedMs)} left`;
  return [bar, percent, keys, rate, left].join("  ").trimEnd();
}

/** Counts the entries and bytes of an export or an import. */
export class ProgressMeter {
  entries = 0;
  bytes = 0;
  readonly #clock: Clock;
  readonly #totalBytes: number | undefined;
  readonly #noun: string;
  readonly #startedAtMs: number;
  #shownAtMs: number;

  constructor(clock: Clock, totalBytes?: number, noun = "key") {
    this.#noun = noun;
    this.#clock = clock;
    this.#totalBytes = totalBytes;
    this.#startedAtMs = clock.monotonicMs();
    this.#shownAtMs = this.#startedAtMs;
  }

  /** Passes chunks on and counts their bytes. */
  async *counted(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      this.bytes += chunk.length;
      yield chunk;
    }
  }

  /** The progress line, when it is time for a new one. */
  update(): string | undefined {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#shownAtMs < PROGRESS_INTERVAL_MS) return undefined;
    this.#shownAtMs = nowMs;
    const { entries, bytes } = this;
    const elapsedMs = nowMs - this.#startedAtMs;
    return progressText({
      entries,
      bytes,
      totalBytes: this.#totalBytes,
      elapsedMs,
      noun: this.#noun,
    });
  }
}
