/**
 * The memory that the keys of this node's replicas use. A shard's leader checks it before it
 * proposes, so that a replica never refuses what the others have applied.
 */
import type { Clock } from "@titan/platform";

interface KeyHolder {
  readonly keyMemoryBytes: number;
}

/** How long the result of a check is reused. */
const CHECK_MS = 1_000;

export class KeyMemory {
  readonly maxBytes: number;
  readonly #clock: Clock;
  readonly #replicas: () => readonly KeyHolder[];
  #isFull = false;
  #checkedMs = -Infinity;

  constructor(clock: Clock, replicas: () => readonly KeyHolder[], maxBytes: number) {
    this.#clock = clock;
    this.#replicas = replicas;
    this.maxBytes = maxBytes;
  }

  get usedBytes(): number {
    return this.#replicas().reduce((sum, { keyMemoryBytes }) => sum + keyMemoryBytes, 0);
  }

  get isFull(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#checkedMs >= CHECK_MS) {
      this.#checkedMs = nowMs;
      this.#isFull = this.usedBytes >= this.maxBytes;
    }
    return this.#isFull;
  }
}
