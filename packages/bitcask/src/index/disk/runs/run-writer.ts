import { ByteView } from "../../../files/format/byte-view.js";
import { FOOTER_BYTES, type RunInfo, SUMMARY } from "../../../files/format/run-format.js";
import { INDEX_SLICE_MS, WorkSlices } from "../../../model/work-slices.js";
import type { Location } from "../../key-index.js";
import {
  bytesOfWords,
  compareKeyWords,
  type KeyWords,
  shortestBetween,
} from "../../keys/key-words.js";
import { BlockBuilder } from "./block-builder.js";
import {
  addToLine,
  FIRST_LINE,
  filterHash,
  LINE_BYTES,
  lineOf,
  MAX_LINES,
  pageOf,
} from "./bloom-filter.js";
import { Tag, writeLocation, writePointer, writeTombstone } from "./entry-value.js";
import type { RunFiles } from "./run-files.js";
import { RunKey } from "./run-key.js";
import { RunOutput } from "./run-output.js";
import type { RunSizes } from "./run-sizes.js";

const DATA_RESTART_INTERVAL = 8;
const INDEX_RESTART_INTERVAL = 4;
const ENTRIES_PER_STEP = 1024;
const HASHES_PER_STEP = 16_384;

const value = new DataView(new ArrayBuffer(Tag.SizeMask + 1));
const pointer = new DataView(new ArrayBuffer(Tag.SizeMask + 1));

/**
 * Writes distinct keys, in ascending order, to *runs*: the sorted files of the disk index. It starts a
 * new file whenever one is full. When a method that adds an entry returns true, the caller must await
 * `drain` before it adds another.
 */
export class RunWriter {
  readonly #sizes: RunSizes;
  readonly #slices: WorkSlices;
  readonly #output: RunOutput;
  readonly #data: BlockBuilder;
  readonly #index: BlockBuilder;
  readonly #first = new RunKey();
  readonly #runs: RunInfo[] = [];
  readonly #indexBlocks: { last: RunKey; expiry: number; bytes: Uint8Array }[] = [];
  #hashes = new Int32Array(16);
  #entries = 0;
  #tombstones = 0;

  constructor(files: RunFiles, slices = new WorkSlices(files.options.clock, INDEX_SLICE_MS)) {
    this.#sizes = files.options.sizes;
    this.#slices = slices;
    this.#output = new RunOutput(files);
    this.#data = new BlockBuilder(this.#sizes.blockBytes, DATA_RESTART_INTERVAL);
    this.#index = new BlockBuilder(this.#sizes.blockBytes, INDEX_RESTART_INTERVAL);
  }

  add(key: KeyWords, location: Location): boolean {
    writeLocation(value, location);
    return this.#addChecked(key);
  }

  addTombstone(key: KeyWords, sequence: number): boolean {
    writeTombstone(value, sequence);
    return this.#addChecked(key);
  }

  /** Adds an entry of another run without decoding its value. */
  copy(key: KeyWords, source: DataView, valueAt: number): boolean {
    let isFull = false;
    while (!this.#data.add(key, source, valueAt)) {
      const between = shortestBetween(this.#data.lastKey, key);
      this.#endDataBlock(between.length < key.length ? between : this.#data.lastKey);
      isFull = this.#output.isFull;
    }
    if (this.#entries === 0) this.#first.copy(key);
    if (this.#entries === this.#hashes.length) this.#growHashes();
    this.#hashes[this.#entries++] = filterHash(key);
    if (source.getUint8(valueAt) & Tag.Tombstone) this.#tombstones++;
    return (
      isFull ||
      (this.#entries & (ENTRIES_PER_STEP - 1)) === 0 ||
      this.#entries >= this.#sizes.runEntries
    );
  }

  async drain(): Promise<void> {
    const { runEntries, runBytes } = this.#sizes;
    if (this.#entries >= runEntries || this.#output.offset >= runBytes) await this.#endRun();
    else if (this.#output.isFull) await this.#output.write();
    await this.#slices.pause();
  }

  /** Makes the files and their names durable. */
  async finish(): Promise<RunInfo[]> {
    if (this.#entries > 0) await this.#endRun();
    if (this.#runs.length > 0) await this.#output.syncDirectory();
    return this.#runs;
  }

  /** Removes what was written. Never rejects. */
  abort(): Promise<void> {
    return this.#output.abort();
  }

  #addChecked(key: KeyWords): boolean {
    if (compareKeyWords(this.#data.lastKey, key) >= 0) {
      throw new RangeError("the keys of a run must be distinct, ascending and not empty");
    }
    return this.copy(key, value, 0);
  }

  #growHashes(): void {
    const hashes = new Int32Array(
      Math.max(this.#entries + 1, Math.min(8 * this.#entries, this.#sizes.runEntries)),
    );
    hashes.set(this.#hashes);
    this.#hashes = hashes;
  }

  /** @param separator at or after the keys of this block, and before those of the next */
  #endDataBlock(separator: KeyWords): void {
    const expiry = this.#data.earliestExpiry;
    writePointer(pointer, this.#output.offset, this.#output.append(this.#data.finish()), expiry);
    while (!this.#index.add(separator, pointer, 0)) this.#endIndexBlock();
  }

  #endIndexBlock(): void {
    const last = new RunKey().copy(this.#index.lastKey);
    const expiry = this.#index.earliestExpiry;
    this.#indexBlocks.push({ last, expiry, bytes: Buffer.from(this.#index.finish()) });
  }

  async #endRun(): Promise<void> {
    const output = this.#output;
    const last = this.#data.lastKey;
    this.#endDataBlock(last);
    this.#endIndexBlock();
    const summary = Buffer.concat([
      Buffer.alloc(SUMMARY.keys),
      bytesOfWords(this.#first),
      bytesOfWords(last),
    ]);
    summary.writeUInt32LE(this.#first.length, SUMMARY.firstLength);
    summary.writeUInt32LE(last.length, SUMMARY.lastLength);
    summary.writeUInt32LE(output.offset, SUMMARY.dataBytes);
    const directory = new BlockBuilder(2 ** 29, 1);
    for (const block of this.#indexBlocks.splice(0)) {
      writePointer(pointer, output.offset, output.append(block.bytes), block.expiry);
      directory.add(block.last, pointer, 0);
      if (output.isFull) await output.write();
    }
    await this.#writeFilter(summary);
    const earliestExpiry = Number.isFinite(directory.earliestExpiry) ? directory.earliestExpiry : 0;
    const tailBytes = output.append(summary) + output.append(directory.finish()) + FOOTER_BYTES;
    const counts = { entries: this.#entries, tombstones: this.#tombstones };
    this.#runs.push(await output.endFile({ tailBytes, ...counts, earliestExpiry }));
    this.#entries = 0;
    this.#tombstones = 0;
  }

  async #writeFilter(summary: Buffer): Promise<void> {
    const allLines = Math.ceil((this.#entries * this.#sizes.filterBits) / (8 * LINE_BYTES));
    const pages = Math.ceil(allLines / MAX_LINES);
    const lines = Math.min(allLines, MAX_LINES);
    const pageBytes = FIRST_LINE + lines * LINE_BYTES;
    summary.writeUInt32LE(this.#output.offset, SUMMARY.filterOffset);
    summary.writeUInt32LE(pages, SUMMARY.filterPages);
    summary.writeUInt32LE(lines, SUMMARY.filterLines);
    const filter = new ByteView(Buffer.alloc(pages * pageBytes));
    for (let from = 0; from < this.#entries; from += HASHES_PER_STEP) {
      const hashes = this.#hashes.subarray(from, Math.min(this.#entries, from + HASHES_PER_STEP));
      fillFilter(filter.view, pages, lines, hashes);
      await this.#slices.pause();
    }
    for (let at = 0; at < filter.bytes.length; at += pageBytes) {
      this.#output.append(filter.bytes.subarray(at, at + pageBytes));
      if (this.#output.isFull) await this.#output.write();
    }
  }
}

function fillFilter(filter: DataView, pages: number, lines: number, hashes: Int32Array): void {
  const pageBytes = FIRST_LINE + lines * LINE_BYTES;
  for (let index = 0; index < hashes.length; index++) {
    const hash = hashes[index] as number;
    addToLine(filter, pageOf(hash, pages) * pageBytes + lineOf(hash, lines), hash);
  }
}
