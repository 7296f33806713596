/**
 * Fills the keydir (the in-memory key index) from records and hint entries, and counts each file's
 * live bytes. Files may come in any order, since the highest sequence number of each key wins.
 */
import type { DataFile } from "../../files/data-file.js";
import { TOMBSTONE } from "../../files/format/record-format.js";
import { correctedExpiry, type ExpiryCorrection } from "../../model/time/time-record.js";
import type { BulkLoad, MemoryIndex } from "../key-index.js";
import { copyKey, KeySlice } from "../keys/key-probe.js";
import type { LoadedRecord } from "./batch-assembler.js";
import type { HintReceiver } from "./file-loader.js";
import { RecordSink } from "./record-sink.js";

/** Size of the buffer for copies of keys that the keydir has not inserted yet. */
const KEY_COPIES_BYTES = 64 * 1024;

export class IndexLoader extends RecordSink implements HintReceiver {
  readonly keys: BulkLoad;
  readonly #slice = new KeySlice();
  #copies = new Uint8Array(KEY_COPIES_BYTES);
  #copiedBytes = 0;
  readonly #corrections: readonly ExpiryCorrection[];

  /** @throws BitcaskError `BITCASK_INDEX_FULL`, as do all methods */
  constructor(
    keydir: MemoryIndex,
    fileOf: (fileId: number) => DataFile,
    corrections: readonly ExpiryCorrection[] = [],
  ) {
    super();
    this.#corrections = corrections;
    this.keys = keydir.load((dead) => {
      fileOf(dead.fileId).liveBytes -= dead.size;
    });
  }

  load(file: DataFile, record: LoadedRecord, key: KeySlice): void {
    const location = this.note(file, record, record.recordSize);
    if (location === undefined) return;
    if (this.#corrections.length > 0)
      location.expiresAt = correctedExpiry(this.#corrections, record.sequence, record.expiresAt);
    if (record.flags & TOMBSTONE) {
      this.keys.addTombstone(key, location);
      return;
    }
    // The bytes are counted first, because adding may find at once that the record is dead.
    file.liveBytes += record.recordSize;
    this.keys.add(key, location);
  }

  loadCopy(file: DataFile, record: LoadedRecord, key: KeySlice): void {
    if (this.#copiedBytes + key.length > this.#copies.length) {
      this.flush();
      if (key.length > this.#copies.length) this.#copies = new Uint8Array(key.length);
    }
    copyKey(key, this.#copies, this.#copiedBytes);
    const slice = this.#slice.set(this.#copies, this.#copiedBytes, key.length);
    this.#copiedBytes += key.length;
    this.load(file, record, slice);
  }

  flush(): void {
    this.keys.flush();
    this.#copiedBytes = 0;
  }
}
