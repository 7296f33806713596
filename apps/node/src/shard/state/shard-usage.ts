/**
 * Counts the keys and bytes that keyspaces with a quota have in one replica. The counts are kept in
 * memory only, so they change neither the store nor its digest. A cursor walks over the keys that
 * exist, and every write to a key that it has passed adjusts the count.
 */

import { KEYSPACE_PREFIX_BYTES, keyspaceOf, keyspacePrefix } from "../../model/kv/keyspace.js";
import { isStoreError } from "../store/store-errors.js";
import { STORED_RECORD_HEADER_BYTES } from "./stored-record.js";

/** `bytes` are those of keys and values as clients see them. */
export interface Usage {
  keys: number;
  bytes: number;
}

interface CountedStore {
  getSync(key: Uint8Array): Uint8Array | undefined;
  keysSync(range: { readonly prefix: Uint8Array; readonly gt: Uint8Array }): Iterable<Uint8Array>;
}

interface Count extends Usage {
  /** Store keys up to this one are counted; undefined once all are. */
  cursor: Uint8Array | undefined;
}

const OVERHEAD_BYTES = KEYSPACE_PREFIX_BYTES + STORED_RECORD_HEADER_BYTES;
const SLICE = { keys: 512, bytes: 1024 * 1024 };

export class ShardUsage {
  readonly #store: CountedStore;
  readonly #counts = new Map<number, Count>();
  /** Prepared writes count as applied, since nothing may refuse them later. */
  pending:
    | { readonly size: number; growthOf(keyspace: number, exceptId?: Uint8Array): Usage }
    | undefined;

  constructor(store: CountedStore) {
    this.#store = store;
  }

  /** Counts exactly these keyspaces from now on. */
  track(keyspaces: ReadonlySet<number>): void {
    for (const keyspace of this.#counts.keys()) {
      if (!keyspaces.has(keyspace)) this.#counts.delete(keyspace);
    }
    for (const keyspace of keyspaces) {
      if (this.#counts.has(keyspace)) continue;
      this.#counts.set(keyspace, { keys: 0, bytes: 0, cursor: keyspacePrefix(keyspace) });
    }
  }

  /** Starts all counts again, because the shard's range has changed. */
  recount(): void {
    const keyspaces = new Set(this.#counts.keys());
    this.#counts.clear();
    this.track(keyspaces);
  }

  of(keyspace: number): Readonly<Count> | undefined {
    const count = this.#counts.get(keyspace);
    if (count === undefined || !this.pending?.size) return count;
    const { keys, bytes } = this.pending.growthOf(keyspace);
    return { keys: count.keys + keys, bytes: count.bytes + bytes, cursor: count.cursor };
  }

  /** Bytes of a key and its value; 0 if it is absent or unreadable. */
  sizeOf(storeKey: Uint8Array): number {
    try {
      const stored = this.#store.getSync(storeKey);
      return stored === undefined ? 0 : storeKey.length + stored.length - OVERHEAD_BYTES;
    } catch (error) {
      if (isStoreError(error)) return 0;
      throw error;
    }
  }

  /** It must be called before the write shows in the store. `null` removes the key. */
  noteWrite(storeKey: Uint8Array, stored: Uint8Array | null): void {
    if (this.#counts.size === 0) return;
    const count = this.#counts.get(keyspaceOf(storeKey));
    if (count === undefined) return;
    if (count.cursor !== undefined && Buffer.compare(storeKey, count.cursor) > 0) return;
    const before = this.sizeOf(storeKey);
    const after = stored === null ? 0 : storeKey.length + stored.length - OVERHEAD_BYTES;
    count.keys += Math.sign(after) - Math.sign(before);
    count.bytes += after - before;
  }

  /** Moves the cursors on by a bounded step. @returns whether there may be more to count */
  countSlice(): boolean {
    const slice = { keys: 0, bytes: 0 };
    for (const [keyspace, count] of this.#counts) {
      if (count.cursor === undefined) continue;
      for (const key of this.#store.keysSync({
        prefix: keyspacePrefix(keyspace),
        gt: count.cursor,
      })) {
        const size = this.sizeOf(key);
        count.keys += Math.sign(size);
        count.bytes += size;
        count.cursor = key;
        slice.keys += 1;
        slice.bytes += size;
        if (slice.keys >= SLICE.keys || slice.bytes >= SLICE.bytes) return true;
      }
      count.cursor = undefined;
    }
    return false;
  }
}
