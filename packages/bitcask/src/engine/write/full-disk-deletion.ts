/** Lets the deletion of many keys finish on a full disk. */
import { isBitcaskError } from "../../model/errors.js";
import { isOutOfSpace } from "../../model/system/io-errors.js";
import type { WriteQueue } from "./write-queue.js";

interface DeletionHost {
  merge(): Promise<unknown>;
  /** Absent for a store from another copy of this package. */
  readonly queue: WriteQueue | undefined;
}

/** Deletes in smaller batches as many keys as there is room for, merges, and goes on. */
export class FullDiskDeletion {
  readonly #host: DeletionHost;
  readonly #maxKeys: number;
  #keys: number;
  /** Set once the disk was found full. */
  #releaseSpace: (() => void) | undefined;
  #hasMerged = false;

  /** @param maxKeys no batch has more keys */
  constructor(host: DeletionHost, maxKeys: number) {
    this.#host = host;
    this.#maxKeys = maxKeys;
    this.#keys = maxKeys;
  }

  /**
   * Repeats `write`, which deletes the next keys up to a limit, until it succeeds.
   * @throws BitcaskError `BITCASK_DISK_FULL` if not even a merge makes room for one key
   */
  async next<T>(write: (maxKeys: number) => Promise<T>): Promise<T> {
    const { queue } = this.#host;
    const attempt = (): Promise<T> => write(this.#keys);
    for (let mayMerge = true; ; ) {
      try {
        return await (queue && this.#releaseSpace ? queue.first(attempt) : attempt());
      } catch (error) {
        // An adapter that was given an open store does not know its maximum batch size.
        const isTooLarge = isBitcaskError(error) && error.code === "BITCASK_BATCH_TOO_LARGE";
        const isFull = isOutOfSpace(error);
        if (isFull) this.#releaseSpace ??= queue?.claimSpace();
        if ((isFull || isTooLarge) && this.#keys > 1) {
          this.#keys = Math.floor(this.#keys / 2);
          continue;
        }
        if (!isFull || !mayMerge) throw error;
      }
      mayMerge = false;
      await this.#merge();
      this.#keys = this.#maxKeys;
    }
  }

  /** Earlier merges had to keep the tombstones, which would never trigger a merge by themselves. */
  async finish(): Promise<void> {
    if (this.#hasMerged) await this.#merge();
  }

  /** Must be called at the end, also after a failure. */
  release(): void {
    this.#releaseSpace?.();
  }

  async #merge(): Promise<void> {
    this.#hasMerged = true;
    try {
      await this.#host.merge();
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
    }
  }
}
