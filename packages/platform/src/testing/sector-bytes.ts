/**
 * The bytes of a file as an array of 512-byte sectors that are never changed in place: a write puts
 * new sectors where the old ones were. So two images of a file share what they have in common, and a
 * copy of a whole disk costs one array of pointers per file.
 */

/** The unit that a disk writes atomically. */
export const SECTOR_BYTES = 512;

/** One sector; `undefined` stands for zeros, as a hole in a sparse file reads. */
export type Sector = Uint8Array | undefined;

const EMPTY = new Uint8Array(SECTOR_BYTES);

/** A growable run of bytes. Bytes past `size` are zero unless `setSector` has put them there. */
export class SectorBytes {
  #sectors: Sector[] = [];
  #length = 0;

  /** The length in bytes. */
  get size(): number {
    return this.#length;
  }

  /** The sector at `index`, which the caller must not change. */
  sector(index: number): Sector {
    return this.#sectors[index];
  }

  clone(): SectorBytes {
    const twin = new SectorBytes();
    twin.#sectors = [...this.#sectors];
    twin.#length = this.#length;
    return twin;
  }

  /** Copies bytes from `position` into `into`; returns how many there were. */
  read(into: Uint8Array, position: number): number {
    const end = Math.min(position + into.length, this.#length);
    let at = position;
    while (at < end) {
      const start = at % SECTOR_BYTES;
      const count = Math.min(SECTOR_BYTES - start, end - at);
      const source = this.#sectors[Math.floor(at / SECTOR_BYTES)] ?? EMPTY;
      into.set(
        count === SECTOR_BYTES ? source : source.subarray(start, start + count),
        at - position,
      );
      at += count;
    }
    return Math.max(0, end - position);
  }

  /** Puts `chunk` at `position`, growing with zeros when needed. */
  write(chunk: Uint8Array, position: number): void {
    if (chunk.length === 0) return;
    if (position + chunk.length > this.#length) this.resize(position + chunk.length);
    const first = Math.floor(position / SECTOR_BYTES);
    const count = Math.ceil((position + chunk.length) / SECTOR_BYTES) - first;
    // The sectors share one buffer, since allocating and collecting buffers is slow.
    const bytes = new Uint8Array(count * SECTOR_BYTES);
    for (const at of [0, count - 1])
      bytes.set(this.#sectors[first + at] ?? EMPTY, at * SECTOR_BYTES);
    bytes.set(chunk, position % SECTOR_BYTES);
    for (let at = 0; at < count; at += 1)
      this.#sectors[first + at] = bytes.subarray(at * SECTOR_BYTES, (at + 1) * SECTOR_BYTES);
  }

  /** Replaces a whole sector; bytes past the end of the file are cleared. */
  replaceSector(index: number, sector: Sector): void {
    if (index * SECTOR_BYTES >= this.#length) return;
    this.#sectors[index] = sector;
    if ((index + 1) * SECTOR_BYTES > this.#length) this.#clearAfterEnd();
  }

  /**
   * Sets a sector that may lie past the end of the file. Bytes past the end become visible once the
   * file has grown.
   */
  setSector(index: number, sector: Sector): void {
    this.#sectors[index] = sector;
  }

  /** Cuts, or extends with zeros. */
  resize(size: number): void {
    const isCut = size < this.#length;
    this.#length = size;
    if (!isCut) return;
    this.#sectors.length = Math.ceil(size / SECTOR_BYTES);
    this.#clearAfterEnd();
  }

  #clearAfterEnd(): void {
    const used = this.#length % SECTOR_BYTES;
    const last = Math.floor(this.#length / SECTOR_BYTES);
    const sector = this.#sectors[last];
    if (used === 0 || sector === undefined) return;
    const cleared = new Uint8Array(SECTOR_BYTES);
    cleared.set(sector.subarray(0, used));
    this.#sectors[last] = cleared;
  }
}
