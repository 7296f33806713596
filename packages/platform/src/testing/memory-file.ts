/**
 * A file in memory, under a page cache: what running programs read (`cached`), what is on stable
 * storage (`durable`), and the unsynced changes between the two.
 *
 * The assumptions about disks are deliberately weaker than what Linux file systems give:
 * - A sector of 512 bytes is written whole or not at all. After a power cut each dirty sector holds
 *   its durable content or any that it has had since, independently of all others.
 * - The size is the durable one, any that the file has had since, or, while it grows, any sector
 *   boundary on the way. What was never written reads as zeros.
 * - What a successful sync has covered stays. Bits rot only where a test flips them.
 */
import { SECTOR_BYTES, type Sector, SectorBytes } from "./sector-bytes.js";

/** A later content of one sector, or a later size of the file, in the order of the calls. */
interface Version<T> {
  readonly ordinal: number;
  readonly content: T;
}

/**
 * What a failed sync leaves behind. Linux file systems differ, and none tells the caller:
 * - `"dropped"`: the dirty pages are gone, reads see the old bytes again;
 * - `"marked-clean"`: reads still see the new bytes, no later sync writes them (ext4, XFS);
 * - `"written"`: all of it reached the platter, only the answer was lost.
 */
export type FailedSyncPages = "dropped" | "marked-clean" | "written";

/** What a power cut leaves of one file: a size, and for each dirty sector one of its versions. */
export interface FileSurvival {
  /** Index into {@link MemoryFile.sizeCandidates}. */
  readonly size: number;
  /** For each of {@link MemoryFile.dirtySectors}: 0 for the durable content, `n` for version n. */
  readonly sectors: readonly number[];
}

/** Chooses an integer from `0` to `count - 1`, usually at random. */
export type Choose = (count: number) => number;

export class MemoryFile {
  readonly inode: number;
  /** Handles that keep the file alive when its last name is gone. */
  openHandles = 0;
  #cached: SectorBytes;
  #durable: SectorBytes;
  #lastOrdinal = 0;
  readonly #dirty = new Map<number, Version<Sector>[]>();
  #sizes: Version<number>[] = [];
  /**
   * Maps a dirty sector to the ordinal up to which a failed sync has marked its changes clean
   * without writing them.
   */
  readonly #abandoned = new Map<number, number>();

  /** @internal */
  constructor(inode: number, content: SectorBytes = new SectorBytes()) {
    this.inode = inode;
    this.#cached = content.clone();
    this.#durable = content.clone();
  }

  get size(): number {
    return this.#cached.size;
  }

  /**
   * The sequence number of the latest change. A sync that takes effect after a delay uses it to
   * cover only earlier changes.
   */
  get ordinal(): number {
    return this.#lastOrdinal;
  }

  /** Whether a power cut now could lose a change. */
  get isDirty(): boolean {
    return this.#dirty.size > 0 || this.#sizes.length > 0;
  }

  read(into: Uint8Array, position: number): number {
    return this.#cached.read(into, position);
  }

  write(chunk: Uint8Array, position: number): void {
    if (chunk.length === 0) return;
    const before = this.#cached.size;
    this.#cached.write(chunk, position);
    this.#lastOrdinal += 1;
    this.#recordSectors(position, position + chunk.length);
    if (this.#cached.size !== before) this.#recordSize();
  }

  truncate(size: number): void {
    const before = this.#cached.size;
    if (size === before) return;
    this.#cached.resize(size);
    this.#lastOrdinal += 1;
    this.#recordSectors(Math.min(size, before), before);
    this.#recordSize();
  }

  /** Makes the changes up to `upTo`, an earlier value of {@link MemoryFile.ordinal}, durable. */
  sync(upTo: number = this.#lastOrdinal): void {
    const size = this.#sizes.findLast((version) => version.ordinal <= upTo);
    if (size !== undefined) this.#durable.resize(size.content);
    for (const [index, versions] of this.#dirty) {
      const kept = versions.findLast((version) => version.ordinal <= upTo);
      if (kept === undefined || kept.ordinal <= (this.#abandoned.get(index) ?? 0)) continue;
      this.#durable.replaceSector(index, kept.content);
      this.#forgetVersions(index, upTo);
    }
    this.#sizes = this.#sizes.filter((version) => version.ordinal > upTo);
  }

  /**
   * Simulates a failed sync. Afterwards no change is pending, and `pages` decides what was kept.
   */
  failSync(pages: FailedSyncPages): void {
    if (pages === "written") this.sync();
    this.#dirty.clear();
    this.#sizes = [];
    if (pages === "dropped") this.#cached = this.#durable.clone();
  }

  /**
   * Simulates a failed sync that has written only the sectors for which `choose(2)` returns 1. The
   * others are marked clean: programs still read them, later syncs skip them, and a power cut may
   * lose them.
   */
  failSyncBySector(upTo: number, choose: Choose): void {
    for (const [index, versions] of this.#dirty) {
      const kept = versions.findLast((version) => version.ordinal <= upTo);
      if (choose(2) === 0) this.#abandoned.set(index, upTo);
      else if (kept !== undefined) {
        this.#durable.setSector(index, kept.content);
        this.#forgetVersions(index, upTo);
      }
    }
  }

  /** Flips one bit, on the disk and in the page cache alike. */
  flipBit(offset: number, bit: number): void {
    for (const image of [this.#cached, this.#durable]) {
      if (offset >= image.size) continue;
      const byte = new Uint8Array(1);
      image.read(byte, offset);
      byte[0] = (byte[0] ?? 0) ^ (1 << bit);
      image.write(byte, offset);
    }
    // Sectors are copied, because other images may share them.
    const index = Math.floor(offset / SECTOR_BYTES);
    const versions = this.#dirty.get(index);
    if (versions === undefined) return;
    const flipped = versions.map((version) => {
      const content = new Uint8Array(SECTOR_BYTES);
      if (version.content !== undefined) content.set(version.content);
      content[offset % SECTOR_BYTES] = (content[offset % SECTOR_BYTES] ?? 0) ^ (1 << bit);
      return { ordinal: version.ordinal, content };
    });
    this.#dirty.set(index, flipped);
  }

  /** Indices of sectors with unsynced changes, ascending. */
  dirtySectors(): readonly number[] {
    return [...this.#dirty.keys()].sort((left, right) => left - right);
  }

  /** How many unsynced contents the sector has had. */
  versionCount(sector: number): number {
    return this.#dirty.get(sector)?.length ?? 0;
  }

  /**
   * Lists the sizes that a power cut may leave, oldest first. The list starts with the durable
   * size. For each unsynced change, it continues with every sector boundary that the growing file
   * passes, and then the new size.
   */
  sizeCandidates(): readonly number[] {
    const candidates = [this.#durable.size];
    for (const { content: size } of this.#sizes) {
      const from = candidates.at(-1) ?? 0;
      let boundary = (Math.floor(from / SECTOR_BYTES) + 1) * SECTOR_BYTES;
      for (; boundary < size; boundary += SECTOR_BYTES) candidates.push(boundary);
      candidates.push(size);
    }
    return candidates;
  }

  /** Returns the file as it is after a power cut with the outcome `survival`. */
  survive(survival: FileSurvival): MemoryFile {
    const content = this.#durable.clone();
    content.resize(this.sizeCandidates()[survival.size] ?? content.size);
    this.dirtySectors().forEach((index, position) => {
      const version = survival.sectors[position] ?? 0;
      if (version > 0) content.replaceSector(index, this.#dirty.get(index)?.[version - 1]?.content);
    });
    return new MemoryFile(this.inode, content);
  }

  /** As {@link MemoryFile.survive}, with `choose` asked for each sector and then for the size. */
  surviveByChance(choose: Choose): MemoryFile {
    const content = this.#durable.clone();
    content.resize(this.size);
    for (const [index, versions] of this.#dirty) {
      const version = versions[choose(versions.length + 1) - 1];
      if (version !== undefined) content.replaceSector(index, version.content);
    }
    const sizes = [this.#durable.size, ...this.#sizes.map((version) => version.content)];
    const at = choose(sizes.length);
    const size = sizes[at] ?? 0;
    const lastBoundary = Math.floor(size / SECTOR_BYTES);
    const passed = lastBoundary - Math.floor((sizes[at - 1] ?? size) / SECTOR_BYTES);
    const back = choose(Math.max(0, passed) + 1);
    content.resize(back === 0 ? size : (lastBoundary + 1 - back) * SECTOR_BYTES);
    return new MemoryFile(this.inode, content);
  }

  /** A copy with the same images and changes, and no handles. */
  clone(): MemoryFile {
    const twin = new MemoryFile(this.inode);
    twin.#cached = this.#cached.clone();
    twin.#durable = this.#durable.clone();
    twin.#lastOrdinal = this.#lastOrdinal;
    for (const [index, versions] of this.#dirty) twin.#dirty.set(index, [...versions]);
    for (const [index, upTo] of this.#abandoned) twin.#abandoned.set(index, upTo);
    twin.#sizes = [...this.#sizes];
    return twin;
  }

  /** Takes on the contents of a file that has survived a power cut, and forgets the changes. */
  protected replaceWith(survivor: MemoryFile): void {
    this.#cached = survivor.#cached;
    this.#durable = survivor.#durable;
    this.#dirty.clear();
    this.#abandoned.clear();
    this.#sizes = [];
  }

  #forgetVersions(index: number, upTo: number): void {
    const later = this.#dirty.get(index)?.filter((version) => version.ordinal > upTo) ?? [];
    if (later.length > 0) this.#dirty.set(index, later);
    else {
      this.#dirty.delete(index);
      this.#abandoned.delete(index);
    }
  }

  #recordSectors(from: number, to: number): void {
    const first = Math.floor(from / SECTOR_BYTES);
    for (let index = first; index * SECTOR_BYTES < to; index += 1) {
      const versions = this.#dirty.get(index) ?? [];
      versions.push({ ordinal: this.#lastOrdinal, content: this.#cached.sector(index) });
      this.#dirty.set(index, versions);
    }
  }

  #recordSize(): void {
    this.#sizes.push({ ordinal: this.#lastOrdinal, content: this.#cached.size });
  }
}
