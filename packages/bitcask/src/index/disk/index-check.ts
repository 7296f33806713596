/**
 * Compares a disk index with the records that it covers, in bounded memory and without writing:
 * - every entry describes a record exactly, and no record of its key is newer;
 * - the key count and each file's live bytes equal those in the manifest;
 * - of the records whose keys have no entry, the newest in each hash bucket is a deletion or can
 *   expire. This finds a key that is missing from both the runs and the counters, unless a later
 *   deletion shares its bucket.
 */

import { dataFileName } from "../../files/data-file.js";
import { Descriptors } from "../../files/descriptors.js";
import type { KeyRing } from "../../files/encryption/key-ring.js";
import { type IndexState, MANIFEST_NAME, type Manifest } from "../../files/format/manifest.js";
import { CONTROL, TOMBSTONE } from "../../files/format/record-format.js";
import type { RecordVisitor } from "../../files/record-scanner.js";
import type { BitcaskPorts } from "../../model/options.js";
import { isDamage } from "../../model/system/io-errors.js";
import { WorkSlices } from "../../model/work-slices.js";
import { createLocation, type Location } from "../key-index.js";
import { halfSipHash } from "../keys/half-siphash.js";
import type { KeyWords } from "../keys/key-words.js";
import { BlockCache } from "./runs/block-cache.js";
import { FOUND } from "./runs/run.js";
import { RunFiles } from "./runs/run-files.js";
import { RunKey } from "./runs/run-key.js";
import { RunSet } from "./runs/run-set.js";
import { runSizes } from "./runs/run-sizes.js";
import { SortBuffer } from "./sort-buffer.js";

/** Records are looked up in sorted batches of this size, so that runs are read in order. */
const BATCH_BYTES = 32 * 1024 * 1024;
const CACHE_BYTES = 4 * 1024 * 1024;
const MAX_BUCKETS = 2 ** 20;
const ENTRIES_PER_STEP = 64;
const SEED = { k0: 0, k1: 0 };

export interface CheckContext extends Pick<BitcaskPorts, "fileSystem" | "clock" | "random"> {
  readonly directory: string;
}

/** Receives the valid records of one data file. */
export interface RecordObserver {
  readonly visit: RecordVisitor;
  /** Called about once per megabyte. */
  drain(): Promise<void>;
}

interface IndexFault {
  readonly file: string;
  readonly what: string;
}

export class IndexCheck {
  /** The first run that could not be read. */
  damage: IndexFault | undefined;
  readonly #context: CheckContext;
  readonly #state: IndexState;
  readonly #files: RunFiles;
  readonly #runs: RunSet;
  readonly #slices: WorkSlices;
  readonly #batch = new SortBuffer(BATCH_BYTES);
  readonly #entry = createLocation();
  readonly #liveBytes = new Map<number, number>();
  /**
   * For the records without an index entry, the highest sequence number in each hash bucket. It is
   * negated if that record is a deletion or can expire.
   */
  readonly #unindexed: Float64Array;
  #matches = 0;
  #mismatch: string | undefined;

  private constructor(context: CheckContext, state: IndexState, files: RunFiles) {
    this.#context = context;
    this.#state = state;
    this.#files = files;
    this.#runs = RunSet.of(files, state.layout);
    this.#slices = new WorkSlices(context.clock);
    this.#unindexed = new Float64Array(Math.min(MAX_BUCKETS, 64 * state.highestSequence + 1));
  }

  /** Opens all runs, because a writer may remove them. @returns `undefined` if there is no index */
  static async open(
    context: CheckContext,
    manifest: Manifest | undefined,
    keys: KeyRing,
  ): Promise<IndexCheck | undefined> {
    if (manifest?.indexState === undefined) return undefined;
    const { indexState, storeId } = manifest;
    const cache = new BlockCache(CACHE_BYTES);
    const descriptors = new Descriptors(context.fileSystem, Number.POSITIVE_INFINITY);
    const limits = { cache, sizes: runSizes(MAX_BUCKETS), descriptors };
    const files = await RunFiles.open({ ...context, ...limits, keys, storeId }, indexState.layout);
    const check = new IndexCheck(context, indexState, files);
    try {
      await check.#unlessDamaged(async () => check.#runs.keepOpen());
    } catch (error) {
      await check.close().catch(() => undefined);
      throw error;
    }
    return check;
  }

  observerOf(id: number, isMerged: boolean): RecordObserver {
    const { replayFileId, replayPosition, highestSequence } = this.#state;
    const isCovered = isMerged || id < replayFileId;
    const end = isCovered ? Number.POSITIVE_INFINITY : id === replayFileId ? replayPosition : 0;
    const key = new RunKey();
    const location = { ...createLocation(), fileId: id };
    return {
      visit: (record, buffer, at, position) => {
        if (position >= end || record.flags & CONTROL || this.damage !== undefined) return;
        // Skip merged records that are newer than the index's last flush. They are still to be
        // replayed from the merge's inputs.
        if (isMerged && record.sequence > highestSequence) return;
        location.position = position;
        location.size = record.flags & TOMBSTONE ? 0 : record.recordSize;
        location.sequence = record.sequence;
        location.expiresAt = record.expiresAt;
        this.#batch.add(key.setBytes(buffer, at + record.keyStart, record.keySize), location);
      },
      drain: async () => {
        if (this.#batch.isFull)
          await this.#unlessDamaged(() => this.#slices.run(this.#comparing()));
      },
    };
  }

  /** @param hasAllRecords if false, differences are expected and only checksums are checked */
  async finish(hasAllRecords: boolean): Promise<IndexFault | undefined> {
    await this.#unlessDamaged(async () => {
      await this.#runs.verify();
      if (!hasAllRecords) return;
      await this.#slices.run(this.#comparing());
      this.#mismatch ??= this.#compareTotals(await this.#slices.run(this.#counting()));
    });
    if (this.damage !== undefined || !hasAllRecords || this.#mismatch === undefined)
      return this.damage;
    const { fileSystem, directory } = this.#context;
    const what = `the index does not match the data: ${this.#mismatch}`;
    return { file: fileSystem.join(directory, MANIFEST_NAME), what };
  }

  close(): Promise<void> {
    return this.#files.close();
  }

  async #unlessDamaged(work: () => Promise<void>): Promise<void> {
    if (this.damage !== undefined) return;
    try {
      await work();
    } catch (error) {
      if (!isDamage(error)) throw error;
      this.damage = { file: error.file ?? this.#context.directory, what: error.message };
    }
  }

  *#comparing(): Generator<void> {
    const records = yield* this.#batch.sorting();
    const record = createLocation();
    for (let count = 1; records.next(); count++) {
      records.location(record);
      this.#compare(records.key, record);
      if (count % ENTRIES_PER_STEP === 0) yield;
    }
  }

  #compare(key: KeyWords, record: Location): void {
    const entry = this.#entry;
    const { fileId, position, size, sequence, expiresAt } = record;
    if (this.#runs.get(key, entry) !== FOUND) {
      const buckets = this.#unindexed;
      const bucket =
        (halfSipHash(key.words, key.wordCount, key.length, SEED) >>> 0) % buckets.length;
      if (sequence < Math.abs(buckets[bucket] as number)) return;
      buckets[bucket] = size === 0 || expiresAt !== 0 ? -sequence : sequence;
    } else if (entry.sequence < sequence) {
      this.#mismatch ??= `the record at ${position} of ${dataFileName(fileId)} is newer than its entry`;
    } else if (entry.fileId === fileId && entry.position === position) {
      if (entry.size !== size || entry.sequence !== sequence || entry.expiresAt !== expiresAt)
        return;
      this.#matches += 1;
      this.#liveBytes.set(fileId, (this.#liveBytes.get(fileId) ?? 0) + size);
    }
  }

  *#counting(): Generator<void, number> {
    const cursor = this.#runs.cursor({ fillCache: false });
    let keys = 0;
    for (let count = 1, hasMore = cursor.seek(undefined); hasMore; hasMore = cursor.next()) {
      if (!cursor.isTombstone) keys += 1;
      if (count++ % ENTRIES_PER_STEP === 0) yield;
    }
    cursor.close();
    return keys;
  }

  #compareTotals(keys: number): string | undefined {
    const state = this.#state;
    if (keys !== this.#matches) return `${keys - this.#matches} entries describe no record`;
    if (keys !== state.keys) return `it has ${keys} keys, but the manifest counts ${state.keys}`;
    const missing = this.#unindexed.find((sequence) => sequence > 0);
    if (missing !== undefined) return `the record with sequence number ${missing} has no entry`;
    const counted = new Map(state.files.map(({ id, liveBytes }) => [id, liveBytes]));
    const wrong = [...counted.keys(), ...this.#liveBytes.keys()].find(
      (id) => (counted.get(id) ?? 0) !== (this.#liveBytes.get(id) ?? 0),
    );
    return wrong === undefined
      ? undefined
      : `the live bytes of ${dataFileName(wrong)} are miscounted`;
  }
}
