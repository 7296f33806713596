/**
 * An index by key over the writes that are queued and not yet visible. It reads the backlog's
 * encoded records when an atomic change asks for it, so plain writes do nothing to maintain it.
 * It has at most one entry per record in the backlog, which `maxQueuedBytes` bounds.
 */
import type { ValueUnpacker } from "../compression/value-packer.js";
import { notApplied } from "../errors.js";
import { COMPRESSED, CONTROL, createRecordHeader, TOMBSTONE } from "../format/record-format.js";
import type { RecordBuffer } from "../write/record-buffer.js";
import type { WriteBacklog, WriteCohort } from "../write/write-backlog.js";

export interface QueuedWrite {
  readonly keyText: string;
  readonly isDelete: boolean;
  readonly expiresAt: number;
  readonly cohort: WriteCohort;
  /** The record lies in this buffer at `offset` until its cohort is answered. */
  readonly records: RecordBuffer;
  readonly offset: number;
}

export class QueuedWrites {
  readonly #backlog: WriteBacklog;
  readonly #unpacker: ValueUnpacker;
  readonly #header = createRecordHeader();
  /** How far each cohort has been read. Only the backlog's last cohort can still grow. */
  readonly #indexed = new Map<WriteCohort, { end: number; writes: QueuedWrite[] }>();
  /** The newest queued write of each key, as of the last {@link QueuedWrites.catchUp}. */
  readonly newest = new Map<string, QueuedWrite>();
  /** Changes whenever a key may have appeared: a put was indexed, or a cohort left the backlog. */
  generation = 0;
  /** Told the sequence number of each indexed write that has become visible. */
  onApplied: ((write: QueuedWrite, sequence: number) => void) | undefined;
  /** Told of every put that becomes visible. While it is set, all writes are indexed. */
  onPut: ((keyText: string) => void) | undefined;

  constructor(backlog: WriteBacklog, unpacker: ValueUnpacker) {
    this.#backlog = backlog;
    this.#unpacker = unpacker;
    backlog.onLeaving = (cohort, isApplied) => this.#forget(cohort, isApplied);
  }

  /** Indexes the records that were queued since the last call. */
  catchUp(): void {
    const unread = [];
    for (const queued of this.#backlog.newestFirst()) {
      unread.push(queued);
      if (this.#indexed.has(queued.cohort)) break;
    }
    for (const { cohort, records } of unread.reverse()) this.#index(cohort, records);
  }

  /** A copy of the value of a put that is still queued. */
  read({ records, offset }: QueuedWrite): Uint8Array {
    records.readHeader(offset, this.#header);
    const { flags, keyStart, keySize, valueSize } = this.#header;
    const start = offset + keyStart + keySize;
    const stored = new Uint8Array(records.bytes.subarray(start, start + valueSize));
    if (!(flags & COMPRESSED)) return stored;
    const value = this.#unpacker.unpack(stored, { file: "the write queue", offset });
    if (typeof value !== "string") return value;
    throw notApplied("BITCASK_READ_FAILED", `cannot read a queued write: ${value}`);
  }

  #index(cohort: WriteCohort, records: RecordBuffer): void {
    const header = this.#header;
    const known = this.#indexed.get(cohort) ?? { end: cohort.start, writes: [] };
    for (let offset = known.end; offset < cohort.end; offset += header.recordSize) {
      records.readHeader(offset, header);
      if (header.flags & CONTROL) continue;
      const start = offset + header.keyStart;
      const keyText = records.bytes.toString("latin1", start, start + header.keySize);
      const isDelete = (header.flags & TOMBSTONE) !== 0;
      const write = { keyText, isDelete, expiresAt: header.expiresAt, cohort, records, offset };
      known.writes.push(write);
      this.newest.set(keyText, write);
      if (!isDelete) this.generation += 1;
    }
    known.end = cohort.end;
    this.#indexed.set(cohort, known);
  }

  #forget(cohort: WriteCohort, isApplied: boolean): void {
    if (isApplied && this.onPut !== undefined) this.catchUp();
    this.generation += 1;
    const known = this.#indexed.get(cohort);
    if (known === undefined) return;
    this.#indexed.delete(cohort);
    for (const write of known.writes) {
      if (this.newest.get(write.keyText) === write) this.newest.delete(write.keyText);
      if (!isApplied) continue;
      write.records.readHeader(write.offset, this.#header);
      this.onApplied?.(write, this.#header.sequence);
      if (!write.isDelete) this.onPut?.(write.keyText);
    }
  }
}
