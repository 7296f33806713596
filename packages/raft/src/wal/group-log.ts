/**
 * The in-memory state of one Raft group in the shared write-ahead log: its hard state, snapshot and
 * configuration, and the *place* (segment file and offset) of each entry. Recovery and normal appends
 * both update it through `apply`, so they cannot disagree.
 */

import { type Entry, entryBytes } from "../core/entry.js";
import { RaftError } from "../core/errors.js";
import {
  INDEX_ZERO,
  type LogIndex,
  type LogPosition,
  shiftIndex,
  TERM_ZERO,
  type Term,
  toLogIndex,
} from "../core/ids.js";
import { type ConfigState, EMPTY_CONFIG_STATE } from "../core/membership.js";
import { INITIAL_HARD_STATE } from "../core/memory-storage.js";
import type { HardState, LogStorage, Snapshot } from "../core/storage.js";
import { CachedTail } from "./entries/entry-cache.js";
import { storedEntryBytes } from "./entries/entry-codec.js";
import { EntryIndex } from "./entries/entry-index.js";
import { readEntries } from "./entries/entry-reader.js";
import type { LogsByGroup } from "./logs-by-group.js";
import { RECORD_HEADER_BYTES, recordBytes, type WalRecord, withTerms } from "./record.js";

/** The kinds of record of which only a group's newest one is live. */
type StateKind = "hard-state" | "snapshot" | "compact" | "config";

/** Where a record begins. */
interface RecordPlace {
  readonly segment: number;
  readonly offset: number;
}

export class GroupLog implements LogStorage {
  readonly group: number;
  readonly #shared: LogsByGroup;
  readonly index = new EntryIndex();
  readonly #tail = new CachedTail();
  readonly #places = new Map<StateKind, { readonly segment: number; readonly bytes: number }>();
  #hardState: HardState = INITIAL_HARD_STATE;
  #config: ConfigState = EMPTY_CONFIG_STATE;
  #snapshot: Snapshot | undefined;
  #compacted: LogPosition = { index: INDEX_ZERO, term: TERM_ZERO };

  constructor(group: number, shared: LogsByGroup) {
    this.group = group;
    this.#shared = shared;
  }

  /** Whether the log holds anything of this group. */
  get exists(): boolean {
    return this.#places.size > 0 || this.index.count > 0;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  get compacted(): LogPosition {
    return this.#compacted;
  }

  initialState(): { readonly hardState: HardState; readonly config: ConfigState } {
    return { hardState: this.#hardState, config: this.#config };
  }

  firstIndex(): LogIndex {
    return shiftIndex(this.#compacted.index, 1);
  }

  lastIndex(): LogIndex {
    return this.index.count === 0 ? this.#compacted.index : toLogIndex(this.index.end - 1);
  }

  term(index: LogIndex): Term | undefined {
    if (index === this.#compacted.index) return this.#compacted.term;
    return this.index.termAt(index) as Term | undefined;
  }

  /**
   * Blocks when the entries are no longer in the cache.
   * @throws RaftError `RAFT_LOG_COMPACTED`, `RAFT_LOG_UNAVAILABLE`; RaftWalError
   *   `RAFT_WAL_DAMAGED`, `RAFT_WAL_READ_FAILED`
   */
  entries(low: LogIndex, high: LogIndex, maxBytes: number): readonly Entry[] {
    if (low <= this.#compacted.index) {
      throw new RaftError({ code: "RAFT_LOG_COMPACTED", message: `entry ${low} is compacted` });
    }
    if (high > this.lastIndex() + 1) {
      throw new RaftError({ code: "RAFT_LOG_UNAVAILABLE", message: `no entry ${high - 1}` });
    }
    const found: Entry[] = [];
    let bytes = 0;
    let at: number = low;
    while (at < high) {
      const batch = this.#cachedOrRead(at, high, maxBytes - bytes);
      for (const entry of batch) {
        bytes += entryBytes(entry);
        if (found.length > 0 && bytes > maxBytes) return found;
        found.push(entry);
      }
      at += batch.length;
    }
    return found;
  }

  bytesAt(index: LogIndex): number {
    return this.index.bytesAt(index);
  }

  snapshot(): Snapshot | undefined {
    return this.#snapshot;
  }

  /** The group's live records in `segment` other than entries, for garbage collection to copy. */
  *stateRecordsIn(segment: number): Generator<WalRecord> {
    const { group } = this;
    for (const [kind, place] of this.#places) {
      if (place.segment !== segment) continue;
      if (kind === "hard-state") yield { kind, group, hardState: this.#hardState };
      else if (kind === "config") yield { kind, group, config: this.#config };
      else if (kind === "compact") yield { kind, group, position: this.#compacted };
      else if (this.#snapshot !== undefined) yield { kind, group, snapshot: this.#snapshot };
    }
  }

  /**
   * Applies a record of this group.
   * @param keepEntries whether the entries' data will not change, so that they may be cached
   * @returns what is wrong with a record that cannot follow the earlier ones
   */
  apply(record: WalRecord, place: RecordPlace, keepEntries: boolean): string | undefined {
    const indexBytes = this.index.memoryBytes;
    const problem = this.#take(record, place, keepEntries);
    this.#shared.indexBytes += this.index.memoryBytes - indexBytes;
    return problem;
  }

  trimIndex(): void {
    const indexBytes = this.index.memoryBytes;
    this.index.trim();
    this.#shared.indexBytes += this.index.memoryBytes - indexBytes;
  }

  #take(record: WalRecord, place: RecordPlace, keepEntries: boolean): string | undefined {
    switch (record.kind) {
      case "entries":
        this.#dropFrom(record.entries[0]?.index ?? INDEX_ZERO);
        if (keepEntries) this.#shared.cache.append(this.#tail, record.entries);
        return this.#placeEntries(record.entries, place);
      case "relocated":
        return this.#placeEntries(record.entries, place);
      case "hard-state":
        this.#takeHardState(record, place.segment);
        return undefined;
      case "snapshot":
        this.#takeSnapshot(record, place.segment);
        return undefined;
      case "install":
        this.#dropFrom(0);
        this.#compacted = { index: record.snapshot.meta.index, term: record.snapshot.meta.term };
        // An install record also implies a compaction. Garbage collection copies it as two records.
        this.#takeSnapshot(record, place.segment);
        this.#note("compact", record, place.segment);
        return undefined;
      case "compact":
        this.#compacted = record.position;
        this.#dropThrough(record.position.index);
        this.#note("compact", record, place.segment);
        return undefined;
      case "config":
        // An older configuration is ignored, so it must not replace the record that is kept.
        if (record.config.changedAt < this.#config.changedAt) return undefined;
        this.#config = record.config;
        this.#note("config", record, place.segment);
        return undefined;
      case "remove":
        this.#reset();
        return undefined;
    }
  }

  #takeHardState(record: WalRecord & { readonly hardState: HardState }, segment: number): void {
    const { hardState } = record;
    const isAbridged = hardState.history?.terms?.length === 0;
    const kept = isAbridged ? this.#hardState.history?.terms : undefined;
    this.#hardState = isAbridged ? withTerms(hardState, kept) : hardState;
    // If this record omits the list of terms, the earlier record with that list remains the live one.
    // When its segment is collected, the whole current hard state is copied.
    if (kept === undefined) this.#note("hard-state", record, segment);
  }

  #takeSnapshot(record: WalRecord & { readonly snapshot: Snapshot }, segment: number): void {
    this.#snapshot = record.snapshot;
    this.#note("snapshot", record, segment);
    // Garbage collection can reorder snapshot and config records. So the configuration with the higher
    // `changedAt` wins regardless of record order, and the config record wins a tie.
    const { config } = record.snapshot.meta;
    const isLater = config.changedAt > this.#config.changedAt || !this.#places.has("config");
    if (record.kind === "install" || isLater) this.#config = config;
  }

  #placeEntries(entries: readonly Entry[], place: RecordPlace): string | undefined {
    const { segment } = place;
    let offset = place.offset + RECORD_HEADER_BYTES;
    for (const entry of entries) {
      const bytes = storedEntryBytes(entry);
      if (entry.index > this.#compacted.index) {
        const before = this.index.placeAt(entry.index);
        const isPlaced = this.index.set(entry.index, entry.term, { segment, offset, bytes });
        if (!isPlaced) return `entry ${entry.index} is too far from the other entries of its group`;
        if (before !== undefined) this.#free(before.segment, before.bytes);
        this.#shared.live.add(segment, this.group, bytes);
      }
      offset += bytes;
    }
    return undefined;
  }

  #cachedOrRead(from: number, to: number, maxBytes: number): readonly Entry[] {
    const cached: Entry[] = [];
    for (let at = from; at < to; at += 1) {
      const entry = this.#tail.get(at);
      if (entry === undefined) break;
      cached.push(entry);
      maxBytes -= storedEntryBytes(entry);
      if (maxBytes < 0) break;
    }
    if (cached.length > 0) return cached;
    let end = from;
    for (let bytes = 0; end < to && (end === from || bytes <= maxBytes); end += 1) {
      bytes += this.index.bytesAt(end);
      if (this.#tail.get(end) !== undefined) break;
    }
    return readEntries(this.#shared.files, this, from, end);
  }

  #note(kind: StateKind, record: WalRecord, segment: number): void {
    const before = this.#places.get(kind);
    if (before !== undefined) this.#free(before.segment, before.bytes);
    const bytes = recordBytes(record);
    this.#places.set(kind, { segment, bytes });
    this.#shared.live.add(segment, this.group, bytes);
  }

  #dropFrom(index: number): void {
    this.index.dropFrom(index, this.#free);
    this.#shared.cache.dropFrom(this.#tail, index);
  }

  #dropThrough(index: number): void {
    this.index.dropThrough(index, this.#free);
    this.#shared.cache.dropThrough(this.#tail, index);
  }

  #reset(): void {
    this.#dropFrom(0);
    for (const { segment, bytes } of this.#places.values()) this.#free(segment, bytes);
    this.#places.clear();
    this.#hardState = INITIAL_HARD_STATE;
    this.#config = EMPTY_CONFIG_STATE;
    this.#snapshot = undefined;
    this.#compacted = { index: INDEX_ZERO, term: TERM_ZERO };
  }

  readonly #free = (segment: number, bytes: number): void => {
    this.#shared.live.remove(segment, this.group, bytes);
  };
}
