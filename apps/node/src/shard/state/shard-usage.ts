/**
 * Counts the keys and bytes that keyspaces with a quota have in one replica. The counts are kept in
 * memory only, so they change neither the store nor its digest. A cursor walks over the keys that
 * exist, and every write to a key that it has passed adjusts the count.
 *
 * A split *seals* the shard against writes, gives the upper half of its range to a *child* shard, and
 * *narrows* the parent to the rest. The counts are divided between them (`cell-usage.ts`).
 */

import { TokenRanges } from "@titan/ring";
import {
  fromStoreKey,
  KEYSPACE_PREFIX_BYTES,
  keyspaceOf,
  keyspacePrefix,
  SYSTEM_KEYSPACE,
} from "../../model/kv/keyspace.js";
import type { TokenRange } from "../../model/map/shard-layout.js";
import { isStoreError } from "../store/store-errors.js";
import { CellUsage, type Usage } from "./cell-usage.js";
import { STORED_RECORD_HEADER_BYTES } from "./stored-record.js";

export type { Usage };

interface CountedStore {
  getSync(key: Uint8Array): Uint8Array | undefined;
  keysSync(range: { readonly prefix: Uint8Array; readonly gt: Uint8Array }): Iterable<Uint8Array>;
}

interface Count {
  readonly used: CellUsage;
  /** Store keys up to this one are counted; undefined once all are. */
  cursor: Uint8Array | undefined;
}

/** The complete counts of the upper half, as of the seal at `revision`. */
interface ChildCounts {
  readonly child: number;
  readonly revision: number;
  readonly counts: ReadonlyMap<number, CellUsage>;
}

const ONE_CELL = TokenRanges.even(1);
const OVERHEAD_BYTES = KEYSPACE_PREFIX_BYTES + STORED_RECORD_HEADER_BYTES;
const SLICE = { keys: 512, bytes: 1024 * 1024 };

export class ShardUsage {
  readonly #store: CountedStore;
  readonly #counts = new Map<number, Count>();
  #cells = ONE_CELL;
  #forChild: ChildCounts | undefined;
  /** The revision at which the store was opened. It becomes undefined once a user's key changes. */
  openedAt: number | undefined;
  /**
   * The prepared transactions. Their writes count as applied, since they cannot be refused later.
   */
  pending:
    | { readonly size: number; growthOf(keyspace: number, exceptId?: Uint8Array): Usage }
    | undefined;

  constructor(store: CountedStore) {
    this.#store = store;
  }

  /** Counts exactly these keyspaces from now on. */
  track(keyspaces: ReadonlySet<number>, cells = ONE_CELL): void {
    this.#cells = cells;
    for (const keyspace of this.#counts.keys()) {
      if (!keyspaces.has(keyspace)) this.#counts.delete(keyspace);
    }
    for (const keyspace of keyspaces) {
      if (!this.#counts.has(keyspace)) this.#restart(keyspace);
    }
  }

  /** Saves the counts within `range` for the child shard when this shard is sealed. */
  seal(child: number, revision: number, range: TokenRange): void {
    const counts = new Map<number, CellUsage>();
    for (const [keyspace, { used, cursor }] of this.#counts) {
      const part = cursor === undefined ? used.within(range) : undefined;
      if (part !== undefined) counts.set(keyspace, part);
    }
    this.#forChild = { child, revision, counts };
  }

  /**
   * Takes over the counts that the parent saved for `shard`, provided that no key has changed since
   * the seal.
   */
  inherit(shard: number, parent: ShardUsage): void {
    const kept = parent.#forChild;
    if (kept?.child !== shard || kept.revision !== this.openedAt) return;
    parent.#forChild = undefined;
    for (const [keyspace, used] of kept.counts)
      this.#counts.set(keyspace, { used, cursor: undefined });
  }

  /** Drops what lies outside the shard's new range. */
  narrow(range: TokenRange): void {
    for (const [keyspace, { used, cursor }] of this.#counts) {
      const part = used.within(range);
      if (part === undefined) this.#restart(keyspace);
      else this.#counts.set(keyspace, { used: part, cursor });
    }
  }

  /**
   * Returns a keyspace's usage.
   * @param range limits the count to one half of a split that this replica has not completed yet
   */
  of(keyspace: number, range?: TokenRange): Readonly<Usage & Pick<Count, "cursor">> | undefined {
    const count = this.#counts.get(keyspace);
    const used = range === undefined ? count?.used : count?.used.within(range);
    if (count === undefined || used === undefined) return undefined;
    const { keys = 0, bytes = 0 } = this.pending?.size ? this.pending.growthOf(keyspace) : {};
    return { keys: used.keys + keys, bytes: used.bytes + bytes, cursor: count.cursor };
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
    if (this.openedAt !== undefined && keyspaceOf(storeKey) !== SYSTEM_KEYSPACE)
      this.openedAt = undefined;
    if (this.#counts.size === 0) return;
    const count = this.#counts.get(keyspaceOf(storeKey));
    if (count === undefined) return;
    if (count.cursor !== undefined && Buffer.compare(storeKey, count.cursor) > 0) return;
    const before = this.sizeOf(storeKey);
    const after = stored === null ? 0 : storeKey.length + stored.length - OVERHEAD_BYTES;
    count.used.adjust(fromStoreKey(storeKey), before, after);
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
        count.used.adjust(fromStoreKey(key), 0, size);
        count.cursor = key;
        slice.keys += 1;
        slice.bytes += size;
        if (slice.keys >= SLICE.keys || slice.bytes >= SLICE.bytes) return true;
      }
      count.cursor = undefined;
    }
    return false;
  }

  #restart(keyspace: number): void {
    const used = new CellUsage(this.#cells);
    this.#counts.set(keyspace, { used, cursor: keyspacePrefix(keyspace) });
  }
}
