/**
 * Stores this node's records of all quorum keyspaces, addressed by `recordKey`. A record holds a key's
 * concurrent values and its version vector. With each record, the store keeps the *actor*: the ID under
 * which this node appears in that vector (`actors.ts`).
 */

import { EMPTY, type VersionVector } from "@titan/versions";
import { KEYSPACE_PREFIX_BYTES, keyspacePrefix, toStoreKey } from "../../model/kv/keyspace.js";
import type { ShardRange } from "../../shard/shard-replica.js";
import type { StoreStats } from "../../shard/store/shard-store.js";
import type { QuorumRecord } from "./record-codec.js";
import { AREA, inArea } from "./store-keys.js";
import type { SyncedStore } from "./synced-store.js";

type MaybeRecord = QuorumRecord | undefined;
type ChangeListener = (storeKey: Uint8Array, before: MaybeRecord, after: MaybeRecord) => void;

export class RecordStore {
  readonly #store: SyncedStore;
  readonly #self: number;
  readonly #changeListeners: ChangeListener[] = [];
  readonly #damageListeners: ((storeKey: Uint8Array) => void)[] = [];

  constructor(store: SyncedStore, self: number) {
    this.#store = store;
    this.#self = self;
    store.observe(AREA.records, {
      onSynced: ({ key, before, after }) => {
        const storeKey = key.subarray(1);
        for (const listener of this.#changeListeners)
          listener(storeKey, before?.record, after?.record);
      },
      onDamage: (key) => {
        for (const listener of this.#damageListeners) listener(key.subarray(1));
      },
    });
  }

  get isOpen(): boolean {
    return this.#store.isOpen;
  }

  open(): Promise<void> {
    return this.#store.open();
  }

  stats(): StoreStats | undefined {
    return this.#store.stats();
  }

  /** `listener` runs when the result of `get` changes. It must not throw. */
  onChange(listener: ChangeListener): void {
    this.#changeListeners.push(listener);
  }

  /** `listener` runs when a record is found damaged and is removed. */
  onDamage(listener: (storeKey: Uint8Array) => void): void {
    this.#damageListeners.push(listener);
  }

  /** Returns the record keys from `from` up to but excluding `to`, ordered by key hash (token). */
  keys(from: Uint8Array, to: Uint8Array | undefined, limit: number): Uint8Array[] {
    const lt = to === undefined ? Uint8Array.of(AREA.records + 1) : inArea(AREA.records, to);
    return this.#store
      .keys({ gte: inArea(AREA.records, from), lt }, limit)
      .map((key) => key.subarray(1));
  }

  /** User keys in key order, including those of tombstones. */
  userKeys({ keyspace, from, afterFrom, to, reverse }: ShardRange, limit: number): Uint8Array[] {
    const bound = (key: Uint8Array) => inArea(AREA.index, toStoreKey(keyspace, key));
    const range = {
      prefix: inArea(AREA.index, keyspacePrefix(keyspace)),
      ...(afterFrom ? { gt: bound(from) } : { gte: bound(from) }),
      ...(to.length > 0 && { lt: bound(to) }),
      reverse,
    };
    return this.#store.keys(range, limit).map((key) => key.subarray(1 + KEYSPACE_PREFIX_BYTES));
  }

  prefetch(storeKey: Uint8Array): Promise<void> | undefined {
    return this.#store.prefetch(() => [inArea(AREA.records, storeKey)]);
  }

  /** Returns the record as it is on disk, without the writes that are not yet synced. */
  get(storeKey: Uint8Array): MaybeRecord {
    return this.#store.synced(inArea(AREA.records, storeKey))?.record;
  }

  /** Returns the record including the writes that are not yet synced. */
  latest(storeKey: Uint8Array): MaybeRecord {
    return this.#store.latest(inArea(AREA.records, storeKey))?.record;
  }

  /**
   * Applies `change` synchronously to the latest record, and resolves when the result is durable. If
   * `change` returns undefined, the record and its actor are removed.
   */
  update(storeKey: Uint8Array, change: (record: MaybeRecord) => MaybeRecord): Promise<void> {
    try {
      return this.#store.update(inArea(AREA.records, storeKey), (stored) => {
        const record = change(stored?.record);
        if (record === stored?.record) return stored;
        return record && { record, incarnation: stored?.incarnation ?? 0 };
      });
    } catch (error) {
      if (error instanceof Error) return Promise.reject(error);
      throw error;
    }
  }

  /**
   * Like `update`, but for a write that this node coordinates. `change` also receives the actor under
   * which it may create new versions.
   * @param seen the version vector that the writer has read
   * @throws synchronously if the write is refused, in which case nothing was changed
   */
  originate(
    storeKey: Uint8Array,
    seen: VersionVector,
    change: (record: QuorumRecord, actor: string) => QuorumRecord,
  ): { record: QuorumRecord; synced: Promise<void> } {
    const { actors } = this.#store;
    let record: QuorumRecord = EMPTY;
    const synced = this.#store.update(inArea(AREA.records, storeKey), (stored) => {
      const before = stored?.record ?? EMPTY;
      let incarnation = stored?.incarnation ?? 0;
      let actor = this.#actorOf(incarnation);
      const hasLostWrites = (seen.get(actor) ?? 0) > (before.context.get(actor) ?? 0);
      if (!actors.isValid(incarnation) || hasLostWrites) {
        incarnation = actors.create();
        actor = this.#actorOf(incarnation);
      }
      record = change(before, actor);
      return record === before ? stored : { record, incarnation };
    });
    return { record, synced };
  }

  #actorOf(incarnation: number): string {
    // Converting two small integers is much faster than converting one large one.
    const high = Math.floor(incarnation / 2 ** 30).toString(32);
    return `${this.#self}.${high}${(incarnation % 2 ** 30).toString(32).padStart(6, "0")}`;
  }
}
