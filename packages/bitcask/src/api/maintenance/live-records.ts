/** Finds and copies the records of a file that were current at one instant. */

import { LookupQueue } from "../../engine/merge/lookup-queue.js";
import type { Store } from "../../engine/store.js";
import { RecordBuffer } from "../../engine/write/record-buffer.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import {
  COMPRESSED,
  CONTROL,
  keyOf,
  type RecordHeader,
  storedValueOf,
  TOMBSTONE,
} from "../../files/format/record-format.js";
import { type ByteRange, type RecordVisitor, scanRecords } from "../../files/record-scanner.js";
import { createLocation, type IndexSnapshot } from "../../index/key-index.js";
import { corruption } from "../../model/errors.js";
import { WorkSlices } from "../../model/work-slices.js";
import type { FrozenFile } from "./frozen-files.js";

/** A lookup in a disk index may block, so the time is checked after this many bytes. */
const SLICE_BYTES = 2048;
/** The records that begin within this many bytes of a file are copied together. */
const PIECE_BYTES = 1024 * 1024;

export interface FoundRecords {
  /** In ascending order. */
  readonly positions: readonly number[];
  readonly bytes: number;
}

export class LiveRecords {
  readonly #store: Store;
  readonly #snapshot: IndexSnapshot;
  /** A key that only looks expired because of a wrong clock may come back, so it counts as live. */
  readonly #expiredUpTo: number;
  readonly #slices: WorkSlices;
  readonly #found = createLocation();

  /** Fixes the instant. @throws BitcaskError `BITCASK_TOO_MANY_SNAPSHOTS` */
  constructor(store: Store) {
    this.#store = store;
    this.#expiredUpTo = store.time.certainNow();
    this.#snapshot = store.keydir.snapshot();
    this.#slices = new WorkSlices(store.options.clock);
  }

  /** @throws BitcaskError `BITCASK_CORRUPT` for any damaged record, `BITCASK_SNAPSHOT_GONE` */
  async find(frozen: FrozenFile): Promise<FoundRecords> {
    const positions: number[] = [];
    let bytes = 0;
    const visit: RecordVisitor = (header, buffer, at, position) => {
      if (!this.#isLive(header, keyOf(header, buffer, at))) return;
      positions.push(position);
      bytes += header.recordSize;
    };
    const lookups = new LookupQueue(this.#store.keydir, visit, () => true);
    await this.#scan(frozen, { from: DATA_HEADER_BYTES, to: frozen.bytes }, lookups.add, lookups);
    await lookups.drain();
    return { positions, bytes };
  }

  /**
   * Encodes the records as a merge does, without the marks of their batches. Each piece is valid until
   * the next is asked for.
   */
  async *copy(frozen: FrozenFile, { positions }: FoundRecords): AsyncGenerator<Buffer> {
    const { salt, cipher } = frozen.file;
    const encoding = { packer: undefined, isEncrypted: cipher !== undefined };
    const piece = new RecordBuffer(SLICE_BYTES, Number.POSITIVE_INFINITY, encoding);
    const target = { salt, cipher, size: 0, durableSize: 0 };
    let next = 0;
    const visit: RecordVisitor = (header, buffer, at, position) => {
      if (position !== positions[next]) return;
      next += 1;
      const start = piece.length;
      const [key, value] = [keyOf(header, buffer, at), storedValueOf(header, buffer, at)];
      piece.append(key, value, header.expiresAt, header.flags & (COMPRESSED | CONTROL));
      piece.seal(start, piece.length, header.sequence, target);
    };
    for (let from = positions[0]; from !== undefined; from = positions[next]) {
      let end = next;
      while ((positions[end] ?? Infinity) < from + PIECE_BYTES) end += 1;
      await this.#scan(frozen, { from, to: positions[end] ?? frozen.bytes }, visit);
      if (next < end) throw damaged(frozen, from, "it changed while it was read");
      yield piece.sealed(0, piece.length);
      piece.clear(4 * PIECE_BYTES);
    }
  }

  [Symbol.dispose](): void {
    this.#snapshot.release();
  }

  #isLive({ flags, sequence }: Readonly<RecordHeader>, key: Uint8Array): boolean {
    this.#store.assertReadable();
    // A control record has only a time, up to which expiries have passed.
    if (flags & CONTROL) return true;
    const found = this.#found;
    if (flags & TOMBSTONE || !this.#store.keydir.get(key, found, this.#snapshot)) return false;
    // A merge may have moved the record since, but its sequence number stays.
    if (found.sequence !== sequence) return false;
    return found.expiresAt === 0 || found.expiresAt > this.#expiredUpTo;
  }

  async #scan(
    frozen: FrozenFile,
    { from, to }: ByteRange,
    visit: RecordVisitor,
    lookups?: LookupQueue,
  ): Promise<void> {
    const { salt, cipher, path } = frozen.file;
    // Each read is separate. Keeping the file open would make `close` wait for the scan.
    const source = { handle: this.#store.files.readerOf(frozen.file), salt, cipher, path };
    const pause = async (): Promise<void> => {
      if (lookups?.isFull) await lookups.drain();
      await this.#slices.pause();
      this.#store.assertReadable();
    };
    this.#store.assertReadable();
    const pauses = { sliceBytes: SLICE_BYTES, pause };
    const { offset, fault } = await scanRecords(source, from, to, visit, pauses);
    if (fault !== undefined) throw damaged(frozen, offset, fault);
  }
}

function damaged({ file: { path } }: FrozenFile, offset: number, fault: string): Error {
  const message = `${path} is damaged at offset ${offset}: ${fault}`;
  return corruption(`${message}; a damaged store cannot be backed up`, path, offset);
}
