/**
 * Stores the hints for hinted handoff. A *hint* is a durable copy of a record that another replica, the
 * hint's *target*, has missed. There is at most one hint per target and key.
 */

import { KvError } from "../../model/kv/kv-error.js";
import { mergeRecords, type QuorumRecord, sizeOfRecord } from "./record-codec.js";
import { AREA } from "./store-keys.js";
import type { Stored, SyncedStore } from "./synced-store.js";

const HEADER_BYTES = 5;
const COUNT_PAGE_KEYS = 256;

function hintKey(target: number, storeKey: Uint8Array = new Uint8Array(0)): Buffer {
  const key = Buffer.allocUnsafe(HEADER_BYTES + storeKey.length);
  key[0] = AREA.hints;
  key.writeUInt32BE(target, 1);
  key.set(storeKey, HEADER_BYTES);
  return key;
}

export class HintStore {
  count = 0;
  bytes = 0;
  readonly maxBytes: number;
  /** Called when there is new work for hint delivery. */
  onWork: () => void = () => undefined;
  readonly #store: SyncedStore;
  #unsyncedBytes = 0;
  /** The last key that `count` and `bytes` include so far, or undefined once all hints are counted. */
  #countedThrough: Uint8Array | undefined = hintKey(0);

  constructor(store: SyncedStore, maxBytes: number) {
    this.#store = store;
    this.maxBytes = maxBytes;
    store.observe(AREA.hints, {
      onSynced: ({ key, before, after }) => {
        if (this.#countedThrough !== undefined && Buffer.compare(key, this.#countedThrough) > 0)
          return;
        const wasEmpty = this.count === 0;
        this.#account(key, before, -1);
        this.#account(key, after, 1);
        if (wasEmpty) this.onWork();
      },
      // The size of a damaged hint is unknown, so all are counted again.
      onDamage: (key) => {
        if (this.#countedThrough !== undefined && Buffer.compare(key, this.#countedThrough) > 0)
          return;
        this.count = 0;
        this.bytes = 0;
        this.#countedThrough = hintKey(0);
        this.onWork();
      },
    });
  }

  get isCounted(): boolean {
    return this.#countedThrough === undefined;
  }

  /** Adds a page of the stored hints to the totals. */
  countPage(): void {
    if (this.#countedThrough === undefined) return;
    const range = { prefix: Uint8Array.of(AREA.hints), gt: this.#countedThrough };
    const keys = this.#store.keys(range, COUNT_PAGE_KEYS);
    for (const key of keys) {
      this.#account(key, this.#store.synced(key), 1);
      this.#countedThrough = key;
    }
    if (keys.length < COUNT_PAGE_KEYS) this.#countedThrough = undefined;
  }

  /** Resolves when the hint is durable. @throws KvError `DISK_FULL` at the size limit */
  async add(target: number, storeKey: Uint8Array, record: QuorumRecord): Promise<void> {
    this.countPage();
    if (!this.isCounted)
      throw new KvError({ code: "OVERLOADED", message: "the node is loading its hints" });
    const key = hintKey(target, storeKey);
    let growth = 0;
    try {
      await this.#store.update(key, (stored) => {
        const next = { record: mergeRecords(stored?.record, record), incarnation: 0 };
        if (next.record === stored?.record) return stored;
        growth = Math.max(0, sizeOf(key, next) - sizeOf(key, stored));
        this.#unsyncedBytes += growth;
        if (growth === 0 || this.bytes + this.#unsyncedBytes <= this.maxBytes) return next;
        const message = `a node's hints have reached --max-hint-bytes (${this.maxBytes})`;
        throw new KvError({ code: "DISK_FULL", message });
      });
    } finally {
      this.#unsyncedBytes -= growth;
    }
  }

  get(target: number, storeKey: Uint8Array): QuorumRecord | undefined {
    return this.#store.latest(hintKey(target, storeKey))?.record;
  }

  /** Removes a delivered hint, unless it has since gained a write that `delivered` lacks. */
  remove(target: number, storeKey: Uint8Array, delivered: QuorumRecord): Promise<void> {
    return this.#store.update(hintKey(target, storeKey), (stored) =>
      stored === undefined || mergeRecords(delivered, stored.record) === delivered
        ? undefined
        : stored,
    );
  }

  /** The record keys of a target's hints, in order. */
  keys(target: number, after: Uint8Array | undefined, limit: number): Uint8Array[] {
    const range = { gt: hintKey(target, after), lt: hintKey(target + 1) };
    return this.#store.keys(range, limit).map((key) => key.subarray(HEADER_BYTES));
  }

  #account(key: Uint8Array, stored: Stored | undefined, sign: 1 | -1): void {
    if (stored === undefined) return;
    this.count += sign;
    this.bytes += sign * sizeOf(key, stored);
  }
}

function sizeOf(key: Uint8Array, stored: Stored | undefined): number {
  return stored === undefined ? 0 : key.length + sizeOfRecord(stored.record);
}
