export const MIN_INDEX_MEMORY_BYTES: number = 4 * 1024 * 1024;

/** A memory budget for the disk indexes of several stores; see the option `indexMemory`. */
export class IndexMemory {
  #maxBytes: number;
  /** @internal Created by the first store that uses the budget. */
  pool: { readonly usedBytes: number; rebalance(): void } | undefined;

  /** @throws RangeError below {@link MIN_INDEX_MEMORY_BYTES} */
  constructor(maxBytes: number) {
    this.#maxBytes = checkIndexMemory(maxBytes);
  }

  get maxBytes(): number {
    return this.#maxBytes;
  }

  /** Bytes in memtables and cached blocks. */
  get usedBytes(): number {
    return this.pool?.usedBytes ?? 0;
  }

  /**
   * Changes the budget. The cache shrinks at once; memtables are flushed in the background.
   * @throws RangeError below {@link MIN_INDEX_MEMORY_BYTES}
   */
  resize(maxBytes: number): void {
    this.#maxBytes = checkIndexMemory(maxBytes);
    this.pool?.rebalance();
  }
}

function checkIndexMemory(bytes: number): number {
  if (Number.isSafeInteger(bytes) && bytes >= MIN_INDEX_MEMORY_BYTES) return bytes;
  const minimum = `${MIN_INDEX_MEMORY_BYTES} bytes (4 MiB)`;
  throw new RangeError(`the index memory must be an integer of at least ${minimum}: ${bytes}`);
}
