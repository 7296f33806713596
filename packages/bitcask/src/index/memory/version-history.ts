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
 * snapshot does not see them. At most `maxVersions` are kept: beyond that the oldest snapshots are
 * given up, so that a forgotten one costs a bounded amount of memory. A single snapshot never gets
 * there, unless the bound was set by hand: it sees one version of a key.
 *
 * Invariants: sequences fall along a key's chain; a chain is not longer than there are distinct
 * open or recently closed snapshots; the front of the queue is the end of its key's chain.
 */

import type { SnapshotRegistry } from "../snapshot-registry.js";
import type { KeydirTables } from "./keydir-tables.js";
import { HAS_HISTORY, type RecordTable, TOMBSTONE } from "./record-table.js";
import { SparseColumn } from "./sparse-column.js";

const OLDER = 0;
const OWNER = 1;
const NEXT = 2;
const NEWER = 3;
/** Versions freed in one step: about a millisecond. */
const STEP_VERSIONS = 4096;

export class VersionHistory {
  readonly #newestOf: SparseColumn;
  readonly #records: RecordTable;
  readonly #snapshots: SnapshotRegistry;
  readonly #maxVersions: () => number;
  readonly #forget: (id: number) => void;
  #front = 0;
  #back = 0;
  #kept = 0;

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
    for (let version = oldestVersion; version !== 0; ) {
      const owner = records.link(version, OWNER);
      const next = records.link(version, NEXT);
      records.free(version, false);
      version = next;
      if (records.hasState(owner, HAS_HISTORY)) {
        records.clearState(owner, HAS_HISTORY);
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
   * Gives up old snapshots when the next version kept would be one too many. May take tombstones
   * out of the tables, so it comes before the lookup of the key that is to be kept.
   */
  makeRoom(): void {
    while (this.#kept >= this.#maxVersions() && this.#snapshots.giveUpOldest()) this.trim(64);
  }

  /** Keeps the record's current version. The record table has one record reserved. */
  keep(id: number): void {
    const records = this.#records;
    const version = records.allocate();
    records.copyLocation(id, version);
    const older = records.hasState(id, HAS_HISTORY) ? this.#newestOf.get(id) : 0;
    if (older !== 0) records.setLink(older, NEWER, version);
    records.setLink(version, OLDER, older);
    records.setLink(version, NEWER, id);
    records.setLink(version, OWNER, id);
    records.setLink(version, NEXT, 0);
    records.setState(id, HAS_HISTORY);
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
      if (!records.hasState(id, HAS_HISTORY)) return 0;
      version = this.#newestOf.get(id);
      while (version !== 0 && records.sequenceOf(version) > sequence) {
        version = records.link(version, OLDER);
      }
      if (version === 0) return 0;
    }
    return records.hasState(version, TOMBSTONE) ? 0 : version;
  }

  /** @returns the kept version or head of this key that lies there, 0 for none */
  versionAt(id: number, fileId: number, position: number): number {
    const records = this.#records;
    let version = id;
    let next = records.hasState(id, HAS_HISTORY) ? this.#newestOf.get(id) : 0;
    for (;;) {
      const found = records.isAt(version, fileId, position);
      if (found && !records.hasState(version, TOMBSTONE)) return version;
      if (next === 0) return 0;
      version = next;
      next = records.link(version, OLDER);
    }
  }

  /** Frees up to `limit` versions that no snapshot sees. @returns whether more are due */
  trim(limit: number): boolean {
    const oldest = this.#snapshots.oldest;
    for (let done = 0; done < limit; done++) {
      if (this.#front === 0) return false;
      if (!this.#dropFront(oldest)) return false;
    }
    return this.#front !== 0;
  }

  /** Gives up all snapshots and what was kept for them, in steps. */
  *giveUpAll(): Generator<void> {
    while (this.#snapshots.giveUpOldest());
    while (this.trim(STEP_VERSIONS)) yield;
  }

  #dropFront(oldestSnapshot: number): boolean {
    const records = this.#records;
    const version = this.#front;
    const owner = records.link(version, OWNER);
    const replacedBy = records.link(version, NEWER);
    if (oldestSnapshot >= 0 && records.sequenceOf(replacedBy) > oldestSnapshot) return false;
    this.#front = records.link(version, NEXT);
    if (this.#front === 0) this.#back = 0;
    this.#kept--;
    records.free(version, false);
    if (replacedBy !== owner) {
      records.setLink(replacedBy, OLDER, 0);
    } else {
      this.#newestOf.set(owner, 0);
      records.clearState(owner, HAS_HISTORY);
      if (records.hasState(owner, TOMBSTONE)) this.#forget(owner);
    }
    if (this.#kept === 0) this.#newestOf.clear();
    return true;
  }
}
