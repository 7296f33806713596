/**
 * Loads one data file into the index: from its *hint* (a file that lists its keys) if there is a
 * valid one, and otherwise from its records. It also classifies damage.
 *
 * Damage is a *torn tail*, an interrupted last write, only if it is in the active file, after
 * everything known to have been synced, and no later record proves that it had been synced too. Any
 * other damage is corruption, and causes an error that gives the file, the offset and what is lost.
 * Truncating at the first bad checksum could drop acknowledged data (Alagappan et al., FAST 2018).
 */

import { closeAfter, type FileHandle, type FileSystem } from "@titan/platform";
import type { DataFile } from "../../files/data-file.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import {
  createHintEntry,
  type HintEntry,
  type HintHeader,
  hintedRecordSize,
  readHintEntry,
} from "../../files/format/hint-format.js";
import {
  CONTROL,
  CONTROL_TIME_FLOOR,
  expiryOrFloor,
  type RecordHeader,
  syncedBefore,
  TIME_FLOOR_BYTES,
} from "../../files/format/record-format.js";
import { HintCursor } from "../../files/hint-cursor.js";
import {
  type ByteRange,
  findWitness,
  isZeroed,
  type RecordVisitor,
  type ScanEnd,
  type ScanPauses,
  type ScanSource,
  scanRecords,
} from "../../files/record-scanner.js";
import { BitcaskError, corruption, RESTORE_OR_REPAIR } from "../../model/errors.js";
import type { WorkSlices } from "../../model/work-slices.js";
import type { BulkLoad } from "../key-index.js";
import { KeySlice } from "../keys/key-probe.js";
import { BatchAssembler, type LoadedRecord } from "./batch-assembler.js";

export interface FileScan {
  /** The end of the last complete record or batch. Anything after it is to be truncated. */
  readonly end: number;
  /** Why scanning stopped before the end of the file. */
  readonly fault: string | undefined;
  /** Bytes that later records prove to have been synced. */
  readonly provenDurable: number;
  readonly recordCount: number;
}

export interface RecordReceiver {
  /** Takes a record whose key's bytes may change after the call. */
  loadCopy(file: DataFile, record: LoadedRecord, key: KeySlice): void;
  /** Applies the records received so far, in steps. */
  applying?(): Generator<void>;
  /** Called between steps, so that the receiver can write its buffered records to disk. */
  drain?(): Promise<void>;
}

export interface HintReceiver extends RecordReceiver {
  readonly keys?: BulkLoad;
  /** Takes a record whose key's bytes stay as they are until `flush`. */
  load(file: DataFile, record: LoadedRecord, key: KeySlice): void;
  /** Inserts the records received so far. Their key buffers may then be reused. */
  flush?(): void;
}

/** Entries loaded in one step, which takes some tenths of a millisecond. */
const ENTRIES_PER_STEP = 512;
/** Bytes scanned between two checks whether the event loop needs a turn. */
const SCANNED_PER_STEP = 16 * 1024;

interface CheckedHint extends HintHeader {
  /**
   * The buffers that hold the entries. An entry that is cut off at the end of one begins the next.
   */
  readonly chunks: readonly Buffer[];
}

/**
 * Reads and validates a whole hint before any entry is loaded, since a hint must not be used in
 * part.
 * @returns the hint, the reason why it is unusable, or `undefined` if there is none
 */
export async function readHint(
  fileSystem: FileSystem,
  path: string,
  file: DataFile,
  storeId: string,
  slices: WorkSlices,
): Promise<CheckedHint | string | undefined> {
  if ((await fileSystem.stat(path)) === undefined) return undefined;
  const about = { fileId: file.id, storeId, salt: file.salt, cipher: file.cipher };
  const hint = await HintCursor.open(await fileSystem.open(path, "read"), about, file.size);
  if (typeof hint !== "object") return hint;
  return closeAfter(hint, () => slices.run(checkEntries(hint, file)));
}

function* checkEntries(hint: HintCursor, file: DataFile): Generator<void, CheckedHint | string> {
  const { entry, header } = hint;
  const chunks: Buffer[] = [];
  for (let count = 1; !hint.isAtEnd; hint.next(), count++) {
    const fault = hintEntryFault(entry, header.coveredBytes, file);
    if (fault !== undefined) return fault;
    if (hint.chunk !== chunks[chunks.length - 1]) chunks.push(hint.chunk);
    if (count % ENTRIES_PER_STEP === 0) yield;
  }
  return hint.fault ?? { ...header, chunks };
}

/** Loads every entry of a hint, in steps. */
export function* loadHint(
  loader: HintReceiver,
  file: DataFile,
  hint: CheckedHint,
): Generator<void> {
  const entry = createHintEntry();
  const key = new KeySlice();
  let count = 0;
  if (loader.keys !== undefined) yield* loader.keys.expecting(hint.entryCount);
  for (const entries of hint.chunks) {
    for (let at = 0; readHintEntry(entries, at, entry); at = entry.end) {
      const { flags, sequence, expiresAt, position } = entry;
      const recordSize = hintedRecordSize(entry);
      key.set(entries, entry.keyStart, entry.keySize);
      loader.load(file, { flags, sequence, expiresAt, position, recordSize }, key);
      if (++count % ENTRIES_PER_STEP === 0) yield;
    }
    loader.flush?.();
    if (loader.applying !== undefined) yield* loader.applying();
  }
}

/** Why an entry cannot describe a record of `file`; `undefined` if it can. */
export function hintEntryFault(
  entry: HintEntry,
  coveredBytes: number,
  file: DataFile,
): string | undefined {
  const end = entry.position + hintedRecordSize(entry);
  const isControl = (entry.flags & CONTROL) !== 0;
  if (entry.position < DATA_HEADER_BYTES || (end > coveredBytes && !isControl)) {
    return `an entry points outside of ${file.path}`;
  }
  return entry.keySize === 0 && !isControl ? "an entry has no key" : undefined;
}

/** Loads a range of records. @throws BitcaskError `BITCASK_CORRUPT`, `BITCASK_NEWER_FORMAT` */
export async function loadRecords(
  loader: RecordReceiver,
  file: DataFile,
  handle: FileHandle,
  range: ByteRange,
  slices: WorkSlices,
): Promise<FileScan> {
  const { from, to } = range;
  let recordCount = 0;
  let provenDurable = 0;
  let lastSequence = 0;
  let whole = from;
  let refusal: BitcaskError | undefined;
  let brokenAt: number | undefined;
  const batches = new BatchAssembler((record, key) => loader.loadCopy(file, record, key));
  const source = { handle, salt: file.salt, cipher: file.cipher, path: file.path };
  const slice = new KeySlice();
  const visit: RecordVisitor = (header, buffer, at, position) => {
    if (brokenAt !== undefined || refusal !== undefined) return;
    refusal = unsupported(file, header, buffer, at, position);
    if (refusal !== undefined) return;
    const { flags, sequence, recordSize } = header;
    const expiresAt = expiryOrFloor(header, buffer, at);
    const record = { flags, sequence, recordSize, position, expiresAt };
    slice.set(buffer, at + header.keyStart, header.keySize);
    if (!batches.add(record, slice, position)) {
      brokenAt = position;
      return;
    }
    recordCount += 1;
    lastSequence = header.sequence;
    provenDurable = Math.max(provenDurable, syncedBefore(header, position));
    if (batches.openSince === undefined) whole = position + header.recordSize;
  };
  const stop = await scanToReserve(file, source, range, visit, {
    sliceBytes: SCANNED_PER_STEP,
    pause: async () => {
      await deliver(batches, loader, slices);
      if (loader.applying !== undefined) await slices.run(loader.applying());
      await slices.pause();
    },
  });
  await deliver(batches, loader, slices);
  if (refusal !== undefined) throw refusal;
  if (brokenAt !== undefined) {
    throw corrupt(file, brokenAt, to, batches.fault ?? "broken batch");
  }
  const fault = stop.fault ?? (batches.openSince === undefined ? undefined : "an incomplete batch");
  if (fault === undefined) return { end: stop.offset, fault, provenDurable, recordCount };
  const isSynced = file.isSealed || stop.offset < file.durableSize || whole < file.durableSize;
  if (isSynced || stop.offset < provenDurable) throw corrupt(file, stop.offset, to, fault);
  if (stop.fault !== undefined) {
    const witness = await findWitness(source, stop.offset, to, lastSequence);
    const proof = `${fault}, but the record at ${witness} shows that it was synced`;
    if (witness !== undefined) throw corrupt(file, stop.offset, to, proof);
  }
  return { end: whole, fault, provenDurable: Math.min(provenDurable, whole), recordCount };
}

async function deliver(
  batches: BatchAssembler,
  loader: RecordReceiver,
  slices: WorkSlices,
): Promise<void> {
  if (loader.drain === undefined) return slices.run(batches.delivering());
  for (const _ of batches.delivering()) {
    await loader.drain();
    await slices.pause();
  }
  await loader.drain();
}

/** Scans the records. The preallocated zeros at the end of an active file are no fault. */
async function scanToReserve(
  file: DataFile,
  source: ScanSource,
  { from, to }: ByteRange,
  visit: RecordVisitor,
  pauses: ScanPauses,
): Promise<ScanEnd> {
  let stop = await scanRecords(source, from, to, visit, pauses);
  while (stop.fault !== undefined) {
    const { offset } = stop;
    const mayBeReserve = !file.isSealed && offset >= file.durableSize;
    if (mayBeReserve && (await isZeroed(source, offset, to))) return { offset, fault: undefined };
    // A writer in another process may have filled this position meanwhile, so read it once more
    // before treating it as damage.
    stop = await scanRecords(source, offset, to, visit, pauses);
    if (stop.offset === offset) break;
  }
  return stop;
}

/** Returns an error if a valid record is of a kind that this release does not know. */
export function unsupported(
  file: Pick<DataFile, "path">,
  header: Readonly<RecordHeader>,
  buffer: Buffer,
  at: number,
  position: number,
): BitcaskError | undefined {
  const valueStart = at + header.keyStart + header.keySize;
  const isKnownControl =
    buffer[valueStart] === CONTROL_TIME_FLOOR && header.valueSize === TIME_FLOOR_BYTES;
  if (!(header.flags & CONTROL) || isKnownControl) return undefined;
  return new BitcaskError({
    code: "BITCASK_NEWER_FORMAT",
    message:
      `${file.path} has a record at ${position} of a type that this release does not support; ` +
      "open the store with a newer release of @titan/bitcask",
    file: file.path,
    offset: position,
  });
}

function corrupt(file: DataFile, offset: number, to: number, fault: string): BitcaskError {
  const message =
    `${file.path} is damaged at offset ${offset}: ${fault}. The ${to - offset} bytes from there ` +
    `on had been stored durably and cannot be trusted; nothing was changed. ${RESTORE_OR_REPAIR}`;
  return corruption(message, file.path, offset);
}
