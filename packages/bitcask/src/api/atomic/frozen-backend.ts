/** The store's side of a read-only transaction. */

import type { PageRequest, RangePage, SnapshotBackend, TransactionCall } from "@titan/kv-common";
import { turnOfEventLoop } from "@titan/platform";
import type { StoreBackend, StoreRead } from "./transaction-backend.js";

/** Reads need no I/O, so a long loop of them has to give writers a turn. */
const READS_PER_TURN = 256;

export class FrozenBackend implements SnapshotBackend<StoreRead> {
  readonly #store: StoreBackend;
  #reads = 0;

  constructor(store: StoreBackend) {
    this.#store = store;
  }

  open(): Promise<void> {
    return this.#store.freeze();
  }

  async read(
    keys: readonly Uint8Array[],
    call: TransactionCall,
    names: readonly string[],
  ): Promise<StoreRead[]> {
    const reads = await this.#store.read(keys, call, names);
    await this.#pace(reads.length);
    return reads;
  }

  async scan(request: PageRequest): Promise<RangePage<StoreRead>> {
    const page = await this.#store.scan(request);
    await this.#pace(page.hasMore ? request.limit : page.entries.length + 1);
    return page;
  }

  release(): void {
    this.#store.release();
  }

  #pace(count: number): Promise<void> | undefined {
    this.#reads += count;
    if (this.#reads < READS_PER_TURN) return undefined;
    this.#reads = 0;
    return turnOfEventLoop();
  }
}
