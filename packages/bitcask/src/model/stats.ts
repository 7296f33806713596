/** A store's statistics. All figures are bytes or counts since the store was opened. */

/** What opening found and repaired. Empty lists after a clean close. */
export interface OpenReport {
  /** A torn end of the newest file that was cut off; never acknowledged as durable. */
  readonly tornTail: TornTail | undefined;
  /**
   * Zeros cut off the newest file after a crash. Durable writes preallocate them; a synced last
   * group that the disk has since zeroed looks the same, and would be lost with them.
   */
  readonly cutZeros: CutZeros | undefined;
  /** Hint files, or an image of the index, that were unusable and made opening slower. */
  readonly ignoredHints: readonly IgnoredFile[];
  /** Leftovers of an interrupted rotation or merge that were removed. */
  readonly removedFiles: readonly string[];
  /** Names in the directory that are not the store's; they are left alone. */
  readonly foreignFiles: readonly string[];
  /** Records read from data files because no hint covered them. */
  readonly recordsScanned: number;
  /** Keys loaded from the image of the index or from hint files. */
  readonly hintEntriesLoaded: number;
  /** A lock of a dead process was taken over. */
  readonly staleLockTakenOver: boolean;
  /** Why the disk index was rebuilt from the data files, if it was. */
  readonly indexRebuilt?: string;
}

/** How far an opening has come. A data file counts in full even if its hint is read instead. */
export interface OpenProgress {
  readonly loadedBytes: number;
  readonly totalBytes: number;
}

export interface CutZeros {
  readonly file: string;
  /** Where the last whole record ends, which is the first byte that was cut. */
  readonly offset: number;
  readonly bytes: number;
}

export interface TornTail {
  readonly file: string;
  /** Offset of the first byte that was cut. */
  readonly offset: number;
  /** How many bytes were cut, not counting zeros at the end. */
  readonly bytes: number;
  /** Why the bytes are not a record. */
  readonly reason: string;
}

export interface IgnoredFile {
  readonly file: string;
  readonly reason: string;
}

export interface DataFileStats {
  readonly id: number;
  /** Size on disk, header included. */
  readonly bytes: number;
  /** Bytes of records that are some key's newest. */
  readonly liveBytes: number;
  /** The rest, header excluded: overwritten, deleted, tombstones. */
  readonly deadBytes: number;
  /** Whether this is the file that takes writes. */
  readonly isActive: boolean;
  /** Names the key that the file is encrypted with; `undefined`: it is not. */
  readonly encryptionKeyId: number | undefined;
}

export interface MergeStats {
  readonly isRunning: boolean;
  /** Merge steps that were committed. */
  readonly completedSteps: number;
  /** Steps given up without effect, e.g. for lack of space. */
  readonly failedSteps: number;
  readonly filesRemoved: number;
  readonly bytesReclaimed: number;
  /** Bytes read so far by the step in progress, and to be read in all. */
  readonly currentBytes: number;
  readonly currentTotalBytes: number;
}

export interface WriteStats {
  /** Records written: puts, deletes and members of batches. */
  readonly records: number;
  /** Groups, each one contiguous write. */
  readonly groups: number;
  /** Calls of fdatasync on the active file that succeeded. */
  readonly syncs: number;
  readonly bytes: number;
  /** Writes waiting now, and their bytes; those kept outside by `maxQueuedBytes` included. */
  readonly queuedWrites: number;
  readonly queuedBytes: number;
}

export interface CacheStats {
  /** Memory for cached values and their keys. The tables that find them come on top. */
  readonly bytes: number;
  /**
   * Reads of keys that are there, served from memory and from disk. Those of older versions,
   * through a snapshot, do not count.
   */
  readonly hits: number;
  readonly misses: number;
}

/** The state of a disk index. */
export interface IndexStats {
  /** The budget and the size of the block cache. Stores with one `indexMemory` share both. */
  readonly memoryLimitBytes: number;
  readonly cacheBytes: number;
  /** Includes flushed memtables that snapshots still use. */
  readonly memtableBytes: number;
  readonly diskBytes: number;
  /** The levels of sorted runs, newest first. */
  readonly levels: readonly Readonly<Record<"runs" | "bytes" | "entries", number>>[];
  /** Bytes of runs that are due for compaction. */
  readonly compactionBacklogBytes: number;
  readonly flushes: number;
  readonly compactions: number;
  /** How often writes waited for a flush or a compaction. */
  readonly writeStalls: number;
  readonly cacheHits: number;
  readonly cacheMisses: number;
  /** Bloom filter lookups; those that avoided a read; those that caused a needless one. */
  readonly filterChecks: number;
  readonly filterNegatives: number;
  readonly filterFalsePositives: number;
  /** A run is damaged or missing. Calls that need it fail; reopening rebuilds the index. */
  readonly isDamaged: boolean;
  /**
   * Present if damage hides whether some puts added or replaced their keys. `keys` assumes that they
   * replaced them, so the store has up to this many more.
   */
  readonly uncertainKeys?: number;
}

export interface BitcaskStats {
  /** Keys in the index; expired ones count for about a second longer. */
  readonly keys: number;
  /** Memory that the index of keys has taken; what `maxKeydirBytes` bounds. */
  readonly keydirBytes: number;
  /** Memory that the present keys use: 64 bytes each, and the rest of those over 16 bytes. */
  readonly keydirUsedBytes: number;
  /** The part of that which holds overwritten and deleted keys for snapshots; 0 with a disk index. */
  readonly keydirRetainedBytes?: number;
  readonly liveBytes: number;
  readonly deadBytes: number;
  readonly files: readonly DataFileStats[];
  readonly writes: WriteStats;
  readonly cache: CacheStats;
  /** Present only with a disk index. `keydirBytes` then counts its memtables. */
  readonly index?: IndexStats;
  readonly merge: MergeStats;
  readonly open: OpenReport;
}
