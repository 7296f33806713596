/** Warns of a machine whose wall clock is off. No deadline depends on wall clocks. */
import type { Logger } from "../logger.js";

const REPORTED_MS = 2_000;

export class WallClocks {
  readonly #logger: Logger;
  readonly #offsets = new Map<number, number>();
  #isReported = false;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** How far a peer's wall clock is ahead of this one; undefined when it is not known. */
  offsetOf(peer: number): number | undefined {
    return this.#offsets.get(peer);
  }

  take(peer: number, offsetMs: number): void {
    this.#offsets.set(peer, offsetMs);
    this.#report();
  }

  /** Forgets nodes that are not among these. */
  keepOnly(peers: ReadonlySet<number>): void {
    for (const peer of this.#offsets.keys()) if (!peers.has(peer)) this.#offsets.delete(peer);
    this.#report();
  }

  #report(): void {
    const middle = medianOffset([0, ...this.#offsets.values()]);
    const isOff = Math.abs(middle) >= REPORTED_MS;
    if (isOff === this.#isReported) return;
    this.#isReported = isOff;
    const fields = { aheadMs: Math.round(-middle) };
    if (isOff) {
      this.#logger.warn(
        fields,
        "this machine's clock differs from those of the other nodes; TTLs are not affected, but correct the clock",
      );
    } else this.#logger.info(fields, "this machine's clock is in sync with the other nodes again");
  }
}

/**
 * Returns the median. Of two middle offsets, it takes the one closer to this node's own, which is
 * 0.
 */
export function medianOffset(offsets: readonly number[]): number {
  const sorted = offsets.toSorted((a, b) => a - b);
  const upper = sorted[Math.floor(sorted.length / 2)] ?? 0;
  if (sorted.length % 2 === 1) return upper;
  const lower = sorted[sorted.length / 2 - 1] ?? 0;
  return Math.abs(lower) <= Math.abs(upper) ? lower : upper;
}
