/**
 * Buffers the records of a batch until its end has been seen. Records that belong to no batch
 * pass straight through, and so may overtake those of a batch.
 */
import { BATCH_END, BATCH_PART } from "../../files/format/record-format.js";
import { copyKey, KeySlice } from "../keys/key-probe.js";

/** A record, seen in a data file or in a hint. */
export interface LoadedRecord {
  readonly flags: number;
  readonly sequence: number;
  /** The expiry, or the time floor of a control record. */
  readonly expiresAt: number;
  readonly recordSize: number;
  readonly position: number;
}

/** Records delivered in one step, which takes some tenths of a millisecond. */
const RECORDS_PER_STEP = 256;

export class BatchAssembler {
  readonly #deliver: (record: LoadedRecord, key: KeySlice) => void;
  readonly #queued = new RecordQueue();
  /** How many queued records belong to batches whose end has been seen. */
  #completeCount = 0;
  #lastSequence = 0;
  /** The position of the first record of the batch whose end has not been seen yet. */
  openSince: number | undefined;
  /** Describes the first violation of the batch format, if there has been one. */
  fault: string | undefined;

  /** @param deliver gets a key that is valid only during the call */
  constructor(deliver: (record: LoadedRecord, key: KeySlice) => void) {
    this.#deliver = deliver;
  }

  /** Takes the next record of the file. @returns false once there has been a fault */
  add(record: LoadedRecord, key: KeySlice, position: number): boolean {
    if (this.fault !== undefined) return false;
    const isMember = (record.flags & (BATCH_PART | BATCH_END)) !== 0;
    const isOpen = this.openSince !== undefined;
    if (isOpen && (!isMember || record.sequence !== this.#lastSequence + 1)) {
      this.fault = "a batch is interrupted by another record";
      return false;
    }
    this.#lastSequence = record.sequence;
    if (!isMember) {
      this.#deliver(record, key);
      return true;
    }
    if (record.flags & BATCH_PART) {
      this.openSince ??= position;
      this.#queued.push(record, key);
      return true;
    }
    if (!isOpen) {
      this.fault = "a batch has an end but no beginning";
      return false;
    }
    this.#queued.push(record, key);
    this.#completeCount = this.#queued.length;
    this.openSince = undefined;
    return true;
  }

  /** Delivers the records of complete batches, in steps, since batches may be large. */
  *delivering(): Generator<void> {
    while (this.#completeCount > 0) {
      this.#queued.shift(this.#deliver);
      if (--this.#completeCount % RECORDS_PER_STEP === 0) yield;
    }
  }
}

const CHUNK_BYTES = 16 * 1024;
/** The fields of a record and the length of its key, 8 bytes each. The key follows them. */
const FIELDS = 6;

interface Chunk {
  readonly numbers: Float64Array;
  readonly bytes: Uint8Array;
  /** Indexes into `numbers`. */
  read: number;
  written: number;
}

/**
 * A queue of records and their keys, off the JavaScript heap. As objects, the records of a large
 * batch would make each garbage collection block the event loop for tens of milliseconds.
 */
export class RecordQueue {
  readonly #chunks: Chunk[] = [];
  readonly #key = new KeySlice();
  length = 0;

  push(record: LoadedRecord, key: KeySlice): void {
    const size = FIELDS + Math.ceil(key.length / 8);
    let chunk = this.#chunks.at(-1);
    if (chunk === undefined || chunk.written + size > chunk.numbers.length) {
      const numbers = new Float64Array(Math.max(CHUNK_BYTES / 8, size));
      chunk = { numbers, bytes: new Uint8Array(numbers.buffer), read: 0, written: 0 };
      this.#chunks.push(chunk);
    }
    const { numbers, written: at } = chunk;
    numbers[at] = record.flags;
    numbers[at + 1] = record.sequence;
    numbers[at + 2] = record.recordSize;
    numbers[at + 3] = record.position;
    numbers[at + 4] = record.expiresAt;
    numbers[at + 5] = key.length;
    copyKey(key, chunk.bytes, 8 * (at + FIELDS));
    chunk.written += size;
    this.length += 1;
  }

  /** Removes the oldest record, which must exist, and hands it to `take`. */
  shift(take: (record: LoadedRecord, key: KeySlice) => void): void {
    if (this.#chunks[0]?.read === this.#chunks[0]?.written) this.#chunks.shift();
    const chunk = this.#chunks[0] as Chunk;
    const { numbers, read: at } = chunk;
    const record = {
      flags: numbers[at] as number,
      sequence: numbers[at + 1] as number,
      recordSize: numbers[at + 2] as number,
      position: numbers[at + 3] as number,
      expiresAt: numbers[at + 4] as number,
    };
    const key = this.#key;
    key.set(chunk.bytes, 8 * (at + FIELDS), numbers[at + 5] as number);
    chunk.read = Math.ceil((key.start + key.length) / 8);
    this.length -= 1;
    take(record, key);
  }
}
