/**
 * Records the keys that recent takes, range deletions and transactions removed. The log does not
 * show those keys, so the watch history could not be rebuilt after a crash without these records.
 *
 * A command that removes keys overwrites slot `index % SLOTS` with: version 1, its index (varint),
 * and a flag for whether the keys fit. If they do, each follows as a flag (1: expired) and a
 * length-prefixed store key.
 */

import { ByteReader, ByteWriter } from "@titan/platform";
import type { StoreReader } from "../store/shard-store.js";
import type { Lookup } from "./change-history.js";
import { REMOVALS_PREFIX, type RecordWriter, removalsKey } from "./system-keys.js";

const VERSION = 1;
const SLOTS = 256;
const MAX_KEYS_BYTES = 16 * 1024;

export interface Removal {
  readonly kind: "delete" | "expire";
  readonly storeKey: Uint8Array;
}

export class RemovalJournal {
  readonly #writer: RecordWriter;
  readonly #usedSlots = new Set<number>();

  constructor(db: StoreReader, writer: RecordWriter) {
    this.#writer = writer;
    for (const key of db.keysSync({ prefix: REMOVALS_PREFIX }))
      this.#usedSlots.add(key.at(-1) ?? 0);
  }

  get size(): number {
    return this.#usedSlots.size;
  }

  add(index: number, removals: readonly Removal[]): void {
    if (removals.length === 0) return;
    const fits = removals.reduce((sum, { storeKey }) => sum + storeKey.length, 0) <= MAX_KEYS_BYTES;
    const record = new ByteWriter(64);
    record.u8(VERSION);
    record.varint(index);
    record.flag(fits);
    for (const { kind, storeKey } of fits ? removals : []) {
      record.flag(kind === "expire");
      record.sizedBytes(storeKey);
    }
    this.#writer.putRecord(removalsKey(index % SLOTS), record.finish());
    this.#usedSlots.add(index % SLOTS);
  }
}

/** What the applied command at `index` removed; undefined if that is not known. */
export function removalsAt(index: number, lookup: Lookup): readonly Removal[] | undefined {
  const record = lookup(removalsKey(index % SLOTS));
  if (record === undefined) return [];
  const reader = new ByteReader(record);
  if (reader.u8() !== VERSION) return undefined;
  const writtenAt = reader.varint();
  if (writtenAt < index) return [];
  if (writtenAt > index || !reader.flag()) return undefined;
  const removals: Removal[] = [];
  while (reader.remaining > 0) {
    removals.push({ kind: reader.flag() ? "expire" : "delete", storeKey: reader.sizedBytes() });
  }
  return removals;
}
