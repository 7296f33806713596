/**
 * The journal lists the quorum records that have changed on this node, for continuous backups. The
 * anti-entropy hash trees cannot serve that purpose: a leaf covers a fixed share of all keys, and a
 * garbage-collected tombstone leaves no trace in it.
 *
 * A journal *entry* lists record keys. The entry's own key is called a *position*. It consists of the
 * offset at which the entry ends and a random tag, so that a store which was replaced by an older copy
 * never repeats a position.
 *
 * - The journal starts when it is first read. From then on, a record and its entry are written in the
 *   same atomic batch.
 * - A reader gets every entry after its position, or learns that some are lost.
 * - A journal that has overflowed since its last read is of no use to any reader, and is removed.
 * - Removals of records are not listed, because collecting a tombstone or moving a record to another
 *   node changes no value.
 *
 * For example, a backup has read up to offset 256. A delete of `k` adds the entry 512, the tombstone is
 * collected, and the node restarts. The backup still gets `k`, finds no value, and saves a delete.
 */

import type { Random } from "@titan/platform";
import { toKvError } from "../../model/kv/engine-failure.js";
import { decode, encode, list, sizedBytes, struct, varint } from "../../model/layout.js";
import type { StoreChange, StoreReader } from "../../shard/store/shard-store.js";
import { type QuorumRecord, sizeOfRecord } from "./record-codec.js";
import { AREA } from "./store-keys.js";

export interface JournalPage {
  readonly position: Uint8Array;
  readonly keys: readonly Uint8Array[];
  readonly more: boolean;
  /** Whether entries after the reader's position are missing. `position` is then the newest one. */
  readonly lost: boolean;
}

type Written = Iterable<{ key: Uint8Array; after: { record: QuorumRecord } | undefined }>;

/** `bytes` is the total size of the listed records. `read` uses it to limit the size of a page. */
const ENTRY = struct({ bytes: varint, keys: list(sizedBytes, 1) });
const KEPT_BYTES = 32 * 1024 * 1024;
/** An entry counts as at least this size, which bounds their number in the store's index. */
const MIN_ENTRY_BYTES = 256;
/**
 * An entry is closed once its records total this many bytes. Old entries are also removed each time the
 * journal's end passes a multiple of this size.
 */
const CHUNK_BYTES = 64 * 1024;
const REMOVALS_PER_BATCH = 256;
const PREFIX = Uint8Array.of(AREA.journal);

export class Journal {
  /**
   * Whether a backup is reading the journal. While this is false, each batch deletes some of the oldest
   * entries. Batches still append entries until the journal is empty, so that a returning reader never
   * misses a change unnoticed.
   */
  isWanted: boolean;
  /** The position of the newest durable entry. */
  last: Uint8Array | undefined;
  readonly #engine: StoreReader;
  readonly #random: Random;
  /** No reader has a position beyond this offset. */
  #readOffset: number;

  constructor(engine: StoreReader, random: Random) {
    this.#engine = engine;
    this.#random = random;
    [this.last] = engine.keysSync({ prefix: PREFIX, reverse: true });
    this.isWanted = this.last !== undefined;
    this.#readOffset = offsetOf(this.last);
  }

  /** Adds the entries for `written` to a batch. @returns the value of `last` once that is durable */
  append(written: Written, batch: StoreChange[]): Uint8Array | undefined {
    if (offsetOf(this.last) - this.#readOffset > KEPT_BYTES) this.isWanted = false;
    if (!this.isWanted && (this.last === undefined || this.#removeOldest(batch))) return undefined;
    let { last } = this;
    let entry = { bytes: 0, keys: [] as Uint8Array[] };
    const close = (): void => {
      const value = encode(ENTRY, entry);
      last = positionAt(endOf(last, value), this.#random.nextInt(2 ** 30));
      batch.push({ type: "put", key: last, value });
      entry = { bytes: 0, keys: [] };
    };
    for (const { key, after } of written) {
      if (key[0] !== AREA.records || after === undefined) continue;
      entry.keys.push(key.subarray(1));
      entry.bytes += key.length + sizeOfRecord(after.record);
      if (entry.bytes >= CHUNK_BYTES) close();
    }
    if (entry.bytes > 0 || last === undefined) close();
    const end = offsetOf(last);
    if (end > KEPT_BYTES && end - (end % CHUNK_BYTES) > offsetOf(this.last)) {
      const old = { prefix: PREFIX, lt: positionAt(end - KEPT_BYTES, 0) };
      for (const key of this.#engine.keysSync(old)) batch.push({ type: "delete", key });
    }
    return last;
  }

  /** @returns whether no entry is left */
  #removeOldest(batch: StoreChange[]): boolean {
    const limit = batch.length + REMOVALS_PER_BATCH;
    for (const key of this.#engine.keysSync({ prefix: PREFIX })) {
      if (batch.length === limit) return false;
      batch.push({ type: "delete", key });
    }
    return true;
  }

  read(after: Uint8Array, maxBytes: number): JournalPage {
    this.#readOffset = offsetOf(this.last);
    const lost = { position: this.last ?? after, keys: [], more: false, lost: true };
    if (after[0] !== AREA.journal || !this.#engine.has(after)) return lost;
    const range = { gt: after, lt: positionAt(offsetOf(this.last) + 1, 0) };
    const keys: Uint8Array[] = [];
    let [position, bytes] = [after, 0];
    try {
      for (const { key, value } of this.#engine.entriesSync(range)) {
        if (bytes >= maxBytes) return { position, keys, more: true, lost: false };
        // Entries may be missing if the store was salvaged after corruption.
        if (offsetOf(key) !== endOf(position, value)) return lost;
        const entry = decode(ENTRY, value);
        keys.push(...entry.keys);
        [position, bytes] = [key, bytes + entry.bytes];
      }
    } catch (error) {
      if (toKvError(error)?.code === "CORRUPT") return lost;
      throw error;
    }
    return { position, keys, more: false, lost: false };
  }
}

function positionAt(offset: number, tag: number): Uint8Array {
  const key = Buffer.alloc(11, AREA.journal);
  key.writeUInt32BE(tag, key.writeUIntBE(offset, 1, 6));
  return key;
}

function offsetOf(position: Uint8Array | undefined): number {
  return position === undefined ? 0 : Buffer.from(position).readUIntBE(1, 6);
}

function endOf(previous: Uint8Array | undefined, entry: Uint8Array): number {
  return offsetOf(previous) + Math.max(MIN_ENTRY_BYTES, entry.length);
}
