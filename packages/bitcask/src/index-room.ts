import { type BitcaskError, notApplied } from "./errors.js";
import type { Keydir } from "./keydir/keydir.js";
import type { WriteSize } from "./write/waiting-calls.js";
import type { QueuedRecord } from "./write/write-segment.js";

/** Reserves room in the index for the keys of puts that have been accepted and not yet answered. */
export class IndexRoom {
  readonly #keydir: Keydir;
  #keys = 0;
  #keyBytes = 0;

  constructor(keydir: Keydir) {
    this.#keydir = keydir;
  }

  fits(keys: number, keyBytes: number): boolean {
    return this.#keydir.hasRoomFor(this.#keys + keys, this.#keyBytes + keyBytes);
  }

  /** Refuses only fresh keys: overwriting and deleting take no room. */
  refusalOf(records: readonly QueuedRecord[], size: WriteSize): BitcaskError | undefined {
    if (this.fits(size.keys, size.keyBytes)) return undefined;
    const isFresh = ({ key, value }: QueuedRecord) => value !== undefined && !this.#keydir.has(key);
    if (!records.some(isFresh)) return undefined;
    const message = "the index has no room for another key; delete some or raise maxKeydirBytes";
    return notApplied("BITCASK_INDEX_FULL", message);
  }

  reserve(keys: number, keyBytes: number): void {
    this.#keys += keys;
    this.#keyBytes += keyBytes;
  }

  release({ keys, keyBytes }: WriteSize): void {
    this.#keys -= keys;
    this.#keyBytes -= keyBytes;
  }
}
