/**
 * Batches the index lookups of a merge, which looks up the key of each record that it reads. While the
 * disk index is slow, records are queued until their index blocks have been prefetched together in the
 * thread pool.
 */
import type { RecordHeader } from "../../files/format/record-format.js";
import type { RecordVisitor } from "../../files/record-scanner.js";
import type { KeyIndex } from "../../index/key-index.js";
import { KeySlice } from "../../index/keys/key-probe.js";

const MAX_RECORDS = 48;
const MAX_BYTES = 256 * 1024;

interface QueuedRecord {
  readonly header: RecordHeader;
  readonly bytes: Buffer;
  readonly position: number;
}

export class LookupQueue {
  readonly #keydir: KeyIndex;
  readonly #visit: RecordVisitor;
  readonly #needsLookup: (key: KeySlice) => boolean;
  readonly #queued: QueuedRecord[] = [];
  #bytes = 0;

  constructor(keydir: KeyIndex, visit: RecordVisitor, needsLookup: (key: KeySlice) => boolean) {
    this.#keydir = keydir;
    this.#visit = visit;
    this.#needsLookup = needsLookup;
  }

  /** Whether the caller must await `drain` before it reads more records. */
  get isFull(): boolean {
    return this.#queued.length >= MAX_RECORDS || this.#bytes >= MAX_BYTES;
  }

  /** Visits a record at once or queues it. Either way, records are visited in their original order. */
  readonly add: RecordVisitor = (header, buffer, at, position) => {
    if (this.#queued.length === 0 && !this.#keydir.persistent?.isSlow) {
      this.#visit(header, buffer, at, position);
      return;
    }
    const record = buffer.subarray(at, at + header.recordSize);
    // A large record is not copied: the scan pauses after it, so its buffer stays valid until it is
    // visited.
    const bytes = record.length >= MAX_BYTES ? record : Buffer.from(record);
    this.#queued.push({ header: { ...header }, bytes, position });
    this.#bytes += bytes.length;
  };

  async drain(): Promise<void> {
    const queued = this.#queued.splice(0);
    this.#bytes = 0;
    const keys = queued.map(({ header, bytes }) =>
      new KeySlice().set(bytes, header.keyStart, header.keySize),
    );
    await this.#keydir.prefetch?.(keys.filter(this.#needsLookup));
    for (const { header, bytes, position } of queued) this.#visit(header, bytes, 0, position);
  }
}
