/**
 * Counts the *transient* keys of a store's files: those that are deleted or may have expired. They stay in
 * the files until a merge, so a load needs memory for them beyond the index's limit.
 */
import type { DataFile } from "../../files/data-file.js";
import { TOMBSTONE } from "../../files/format/record-format.js";
import type { KeySlice } from "../keys/key-probe.js";
import type { LoadedRecord } from "./batch-assembler.js";
import type { HintReceiver } from "./file-loader.js";
import { RecordSink } from "./record-sink.js";

export class TransientKeys extends RecordSink implements HintReceiver {
  count = 0;
  keyBytes = 0;

  load(_file: DataFile, { flags, expiresAt }: LoadedRecord, key: KeySlice): void {
    if (key.length === 0 || (expiresAt === 0 && !(flags & TOMBSTONE))) return;
    this.count += 1;
    this.keyBytes += key.length;
  }

  loadCopy(file: DataFile, record: LoadedRecord, key: KeySlice): void {
    this.load(file, record, key);
  }
}
