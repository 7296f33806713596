// Tracks the open snapshots of a key index, and limits their number. A snapshot is identified by the
// last sequence number that it sees. Its *companion* is a resource, such as pinned files, that is
// released with it.

import { BitcaskError } from "../model/errors.js";
import type { IndexSnapshot } from "./key-index.js";

interface Releasable {
  /** True once the snapshot holds only disk space. */
  readonly isSpilled?: boolean;
  release(): void;
}

/** A snapshot's state. It must not refer to the snapshot, or that would never be collected. */
export interface Entry {
  readonly sequence: number;
  isOfScan: boolean;
  isOpen: boolean;
  usedAt: number;
  cursors: number;
  companion: Releasable | undefined;
  older: Entry | undefined;
  newer: Entry | undefined;
}

/**
 * The open snapshots, oldest first. A snapshot that was dropped without a release is released when
 * the garbage collector finds it. That may take long, so when too many are open, the scan that has
 * been idle longest is ended.
 */
export class SnapshotRegistry {
  /** Sequence of the newest open snapshot, or -1. It is a field, since every write reads it. */
  newest = -1;
  /** Sequence of the oldest open snapshot, -1 when there is none. */
  oldest = -1;
  size = 0;
  #first: Entry | undefined;
  #last: Entry | undefined;
  /**
   * A cached list of scans with the least recently used last. An item is skipped if it was used since.
   */
  #idle: { readonly entry: Entry; readonly usedAt: number }[] = [];
  readonly #leaked: FinalizationRegistry<Entry>;
  readonly #maxSnapshots: number;
  #ticks = 0;

  constructor(maxSnapshots: number) {
    this.#maxSnapshots = maxSnapshots;
    this.#leaked = new FinalizationRegistry((entry) => this.#close(entry));
  }

  /** @throws BitcaskError `BITCASK_TOO_MANY_SNAPSHOTS` when no open scan can be ended instead */
  open<T extends KeydirSnapshot>(sequence: number, create: (entry: Entry) => T): T {
    if (this.size >= this.#maxSnapshots && !this.#giveUpIdlest()) {
      throw new BitcaskError({
        code: "BITCASK_TOO_MANY_SNAPSHOTS",
        message: `${this.#maxSnapshots} snapshots are open; release one first`,
      });
    }
    const entry: Entry = {
      sequence,
      isOfScan: false,
      isOpen: true,
      usedAt: ++this.#ticks,
      cursors: 0,
      companion: undefined,
      older: this.#last,
      newer: undefined,
    };
    if (this.#last === undefined) this.#first = entry;
    else this.#last.newer = entry;
    this.#last = entry;
    this.size += 1;
    this.#refresh();
    const snapshot = create(entry);
    this.#leaked.register(snapshot, entry, entry);
    return snapshot;
  }

  /** Ends a snapshot that its owner has released. */
  release(entry: Entry): void {
    if (!entry.isOpen) return;
    this.#close(entry);
    this.#leaked.unregister(entry);
  }

  /** The sequences of the open snapshots, in ascending order. */
  sequences(): number[] {
    return this.#entries().map(({ sequence }) => sequence);
  }

  /** Whether a cursor of an open snapshot has not been closed. */
  get hasCursors(): boolean {
    return this.#entries().some(({ cursors }) => cursors > 0);
  }

  touch(entry: Entry): void {
    entry.usedAt = ++this.#ticks;
  }

  /** Evicts the oldest snapshot. @returns false if none is open */
  giveUpOldest(): boolean {
    const entry = this.#first;
    if (entry !== undefined) this.#close(entry);
    return entry !== undefined;
  }

  /** Evicts the oldest snapshot that holds memory, unless it is the only such snapshot. */
  giveUpOldestInMemory(): boolean {
    const [oldest, second] = this.#entries().filter(({ companion }) => !companion?.isSpilled);
    if (oldest && second) this.#close(oldest);
    return second !== undefined;
  }

  #giveUpIdlest(): boolean {
    if (this.#giveUpListed()) return true;
    const scans = this.#entries().filter(({ isOfScan }) => isOfScan);
    this.#idle = scans.map((entry) => ({ entry, usedAt: entry.usedAt }));
    this.#idle.sort((a, b) => b.usedAt - a.usedAt);
    return this.#giveUpListed();
  }

  #giveUpListed(): boolean {
    for (let idle = this.#idle.pop(); idle !== undefined; idle = this.#idle.pop()) {
      if (!idle.entry.isOpen || idle.entry.usedAt !== idle.usedAt) continue;
      this.#close(idle.entry);
      return true;
    }
    return false;
  }

  #entries(): Entry[] {
    const entries: Entry[] = [];
    for (let entry = this.#first; entry !== undefined; entry = entry.newer) entries.push(entry);
    return entries;
  }

  #close(entry: Entry): void {
    if (!entry.isOpen) return;
    entry.isOpen = false;
    const { older, newer } = entry;
    if (older === undefined) this.#first = newer;
    else older.newer = newer;
    if (newer === undefined) this.#last = older;
    else newer.older = older;
    entry.older = undefined;
    entry.newer = undefined;
    this.size -= 1;
    this.#refresh();
    entry.companion?.release();
  }

  #refresh(): void {
    this.newest = this.#last?.sequence ?? -1;
    this.oldest = this.#first?.sequence ?? -1;
  }
}

export function snapshotGone(): BitcaskError {
  const message = "the snapshot was released or evicted";
  return new BitcaskError({ code: "BITCASK_SNAPSHOT_GONE", message });
}

export class KeydirSnapshot implements IndexSnapshot {
  readonly #entry: Entry;
  readonly #registry: SnapshotRegistry;

  constructor(entry: Entry, registry: SnapshotRegistry) {
    this.#entry = entry;
    this.#registry = registry;
  }

  get sequence(): number {
    return this.#entry.sequence;
  }

  get isOpen(): boolean {
    return this.#entry.isOpen;
  }

  markAsScan(): void {
    this.#entry.isOfScan = true;
  }

  countCursors(change: 1 | -1): void {
    this.#entry.cursors += change;
  }

  releaseWith(companion: Releasable): void {
    this.#entry.companion = companion;
  }

  touch(): void {
    this.#registry.touch(this.#entry);
  }

  release(): void {
    this.#registry.release(this.#entry);
  }
}
