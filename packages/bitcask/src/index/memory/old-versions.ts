/**
 * Old versions of keys, kept for the snapshots that can still see them.
 *
 * A snapshot is a sequence number: it sees, of each key, the newest version not above it. When a
 * write replaces a version that the newest open snapshot sees, the old one moves into a record of
 * its own:
 *
 * ```
 * head record ──(column)──▶ newest kept version ──▶ older ──▶ … (link 0)
 * kept version ──▶ the record that replaced it                  (link 3)
 * oldest kept version of all keys ──▶ next ──▶ …               (link 2: the order of being replaced)
 * ```
 * Versions are given up from the front of that queue, a few per write, as soon as the oldest open
 * snapshot does not see them. Behind an old snapshot, a pass over the queue frees those that only
 * closed snapshots saw, whenever the queue has grown by a quarter. At most `maxVersions` are kept: beyond that the oldest snapshots are
 * given up, so that a forgotten one costs a bounded amount of memory. A single snapshot never gets
 * there, unless the bound was set by hand: it sees one version of a key.
 *
 * Invariants: sequences fall along a key's chain; a chain is not longer than there are distinct
 * open or recently closed snapshots; the front of the queue is the end of its key's chain.
 */

import type { SnapshotRegistry } from "../snapshot-registry.js";
import type { KeydirTables } from "./keydir-tables.js";
import { HAS_OLD_VERSIONS, type RecordTable, TOMBSTONE } from "./record-table.js";
import { SparseColumn } from "./sparse-column.js";

const OLDER = 0;
const OWNER = 1;
const NEXT = 2;
const NEWER = 3;
/** Versions freed in one step: about a millisecond. */
const STEP_VERSIONS = 4096;
/** When a pruning pass over the queue starts, and how many versions it examines per write. */
const PRUNING = { growth: 1.25, minVersions: 32, perWrite: 8 };

interface Pass {
  /**
   * The snapshots that were open when the pass started. Later snapshots see no older versions than
   * the last of these does.
   */
  readonly sequences: readonly number[];
  /** The last version that the pass has kept in the queue, or 0 if it is at the front. */
  previous: number;
}

export class OldVersions {
  readonly #newestOf: SparseColumn;
  readonly #records: RecordTable;
  readonly #snapshots: SnapshotRegistry;
  readonly #maxVersions: () => number;
  readonly #forget: (id: number) => void;
  #front = 0;
  #back = 0;
  #kept = 0;
  #pass: Pass | undefined;
  /** The fewest versions that were kept since the last pass. */
  #fewest = 0;

  /** @param forget called with a tombstone's record once no snapshot needs it any more */
  constructor(tables: KeydirTables, maxVersions: () => number, forget: (id: number) => void) {
    this.#newestOf = new SparseColumn(tables.budget);
    this.#records = tables.records;
    this.#snapshots = tables.snapshots;
    this.#maxVersions = maxVersions;
    this.#forget = forget;
  }

  get versionCount(): number {
    return this.#kept;
  }

  /** The front of the queue; 0 if no version is kept. */
  get oldestVersion(): number {
    return this.#front;
  }

  /** Frees the versions in a restored image, from its `oldestVersion` on, one per step. */
  *dropRestored(oldestVersion: number): Generator<void> {
    const records = this.#records;
    for (let version = oldestVersion; version !== 0;) {
      const owner = records.link(version, OWNER);
      const next = records.link(version, NEXT);
      records.free(version, false);
      version = next;
      if (records.hasState(owner, HAS_OLD_VERSIONS)) {
        records.clearState(owner, HAS_OLD_VERSIONS);
        if (records.hasState(owner, TOMBSTONE)) this.#forget(owner);
      }
      yield;
    }
  }

  /** Whether the current version of this record must be kept when it is replaced. */
  mustKeep(id: number): boolean {
    return this.#snapshots.newest >= 0 && this.#records.sequenceOf(id) <= this.#snapshots.newest;
  }

  /**
   * Evicts the oldest snapshots if keeping another version would exceed the limit. It may remove
   * tombstones from the tables, so call it before looking up the key to be written.
   */
  makeRoom(): void {
    while (this.#kept >= this.#maxVersions() && this.#snapshots.giveUpOldest()) this.trim(64);
  }

  /** Keeps the record's current version. The record table has one record reserved. */
  keep(id: number): void {
    const records = this.#records;
    const version = records.allocate();
    records.copyLocation(id, version);
    const older = records.hasState(id, HAS_OLD_VERSIONS) ? this.#newestOf.get(id) : 0;
    if (older !== 0) records.setLink(older, NEWER, version);
    records.setLink(version, OLDER, older);
    records.setLink(version, NEWER, id);
    records.setLink(version, OWNER, id);
    records.setLink(version, NEXT, 0);
    records.setState(id, HAS_OLD_VERSIONS);
    this.#newestOf.set(id, version);
    if (this.#back === 0) this.#front = version;
    else records.setLink(this.#back, NEXT, version);
    this.#back = version;
    this.#kept++;
  }

  /** @returns the record of the version that `sequence` sees, 0 for none or a deletion */
  visibleAt(id: number, sequence: number): number {
    const records = this.#records;
    let version = id;
    if (records.sequenceOf(id) > sequence) {
      if (!records.hasState(id, HAS_OLD_VERSIONS)) return 0;
      version = this.#newestOf.get(id);
      while (version !== 0 && records.sequenceOf(version) > sequence) {
        version = records.link(version, OLDER);
      }
      if (version === 0) return 0;
    }
    return records.hasState(version, TOMBSTONE) ? 0 : version;
  }

  /** @returns the current or kept version of this key that is at `position` of the file, or 0 */
  versionAt(id: number, fileId: number, position: number): number {
    const records = this.#records;
    let version = id;
    let next = records.hasState(id, HAS_OLD_VERSIONS) ? this.#newestOf.get(id) : 0;
    for (;;) {
      const found = records.isAt(version, fileId, position);
      if (found && !records.hasState(version, TOMBSTONE)) return version;
      if (next === 0) return 0;
      version = next;
      next = records.link(version, OLDER);
    }
  }

  /** Frees up to `limit` versions that no snapshot sees. @returns whether more are due */
  trim(limit = STEP_VERSIONS): boolean {
    const oldest = this.#snapshots.oldest;
    for (let done = 0; done < limit; done++) {
      if (this.#front === 0) return false;
      if (!this.#dropFront(oldest)) return false;
    }
    return this.#front !== 0;
  }

  /**
   * Frees a few versions that no open snapshot sees, although an older snapshot is open. It may
   * remove tombstones from the tables.
   */
  prune(): void {
    if (this.#pass === undefined) {
      const isDue = this.#kept >= PRUNING.growth * this.#fewest + PRUNING.minVersions;
      if (!isDue || this.#snapshots.size < 2) return;
      this.#pass = { sequences: this.#snapshots.sequences(), previous: 0 };
    }
    for (let step = 0; step < PRUNING.perWrite; step++) {
      if (this.#pruneNext(this.#pass)) continue;
      this.#pass = undefined;
      this.#fewest = this.#kept;
      return;
    }
  }

  /**
   * Updates the links after {@link RecordTable.shrink} has given the records from `end` on new
   * `numbers`.
   */
  replaceFrom(end: number, numbers: Int32Array): void {
    const records = this.#records;
    const moved = (id: number): number => (id < end ? id : (numbers[id - end] as number));
    this.#pass = undefined;
    this.#front = moved(this.#front);
    this.#back = moved(this.#back);
    this.#newestOf.clear();
    // The versions of a key are queued in the order of their age, so its newest is set last.
    for (let version = this.#front; version !== 0; version = records.link(version, NEXT)) {
      for (const slot of [OLDER, OWNER, NEXT, NEWER] as const) {
        records.setLink(version, slot, moved(records.link(version, slot)));
      }
      this.#newestOf.set(records.link(version, OWNER), version);
    }
  }

  /** Evicts all snapshots and frees their versions, in steps. */
  *giveUpAll(): Generator<void> {
    while (this.#snapshots.giveUpOldest());
    while (this.trim()) yield;
  }

  /** @returns false at the end of the pass */
  #pruneNext(pass: Pass): boolean {
    const records = this.#records;
    const { sequences, previous } = pass;
    const version = previous === 0 ? this.#front : records.link(previous, NEXT);
    if (version === 0) return false;
    const replacedAt = records.sequenceOf(records.link(version, NEWER));
    const next = firstFrom(sequences, records.sequenceOf(version));
    if (next === undefined) return false;
    if (next >= replacedAt) this.#drop(version, previous);
    else pass.previous = version;
    return true;
  }

  #dropFront(oldestSnapshot: number): boolean {
    const records = this.#records;
    const replacedBy = records.link(this.#front, NEWER);
    if (oldestSnapshot >= 0 && records.sequenceOf(replacedBy) > oldestSnapshot) return false;
    if (this.#pass?.previous === this.#front) this.#pass.previous = 0;
    this.#drop(this.#front, 0);
    return true;
  }

  /** @param previous the version before it in the queue; 0 for none */
  #drop(version: number, previous: number): void {
    const records = this.#records;
    const owner = records.link(version, OWNER);
    const replacedBy = records.link(version, NEWER);
    const older = records.link(version, OLDER);
    const next = records.link(version, NEXT);
    if (previous === 0) this.#front = next;
    else records.setLink(previous, NEXT, next);
    if (next === 0) this.#back = previous;
    this.#kept--;
    if (this.#kept < this.#fewest) this.#fewest = this.#kept;
    records.free(version, false);
    if (older !== 0) records.setLink(older, NEWER, replacedBy);
    if (replacedBy !== owner) records.setLink(replacedBy, OLDER, older);
    else this.#newestOf.set(owner, older);
    if (replacedBy === owner && older === 0) {
      records.clearState(owner, HAS_OLD_VERSIONS);
      if (records.hasState(owner, TOMBSTONE)) this.#forget(owner);
    }
    if (this.#kept === 0) this.#newestOf.clear();
  }
}

/** The first of the ascending `sequences` that is at least `sequence`. */
function firstFrom(sequences: readonly number[], sequence: number): number | undefined {
  let low = 0;
  for (let high = sequences.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((sequences[middle] as number) < sequence) low = middle + 1;
    else high = middle;
  }
  return sequences[low];
}
