/**
 * The recent changes of a disk index, off the JavaScript heap. Entries are appended to one array of
 * words and addressed by their offset. An entry is overwritten in place; if a snapshot may see it,
 * its fields are first copied to a chain of older versions.
 *
 * ```
 * 0 sequence (f64)   2 expiry (f64)   4 position, low bits   5 file   6 size   7 epoch
 * 8 older version    9 key length (17 bits), flags (4), position, high bits (11)   10.. key
 * ```
 *
 * An *epoch* is a version number that advances when a snapshot is taken. The *layers below* are the
 * older parts of the LSM tree: the memtable that is being flushed, and the sorted runs.
 */
import type { Location } from "../key-index.js";
import type { KeyProbe } from "../keys/key-probe.js";
import type { KeyWords } from "../keys/key-words.js";
import { KEY, LENGTH_MASK, META, MemtableOrder } from "./memtable-order.js";

const POSITION = 4;
const FILE = 5;
const SIZE = 6;
const EPOCH = 7;
const OLDER = 8;
const TOMBSTONE = 1 << 17;
/** The entry is an unchanged copy from the layers below. */
const UNCHANGED = 1 << 18;
/** The layers below do not have the key, so deleting it needs no tombstone on disk. */
const NEW_KEY = 1 << 19;
/** The runs may have an entry of the key that still counts as live. */
const UNCOUNTED = 1 << 20;
const POSITION_SHIFT = 21;
/** Address 0 means "no entry". */
const FIRST_ADDRESS = 2;
/** The average size of a key's hash slots and its place in the order. */
const TABLE_BYTES_PER_KEY = 24;

/** About what an entry takes besides its key. */
export const ENTRY_BYTES: number = 4 * KEY + TABLE_BYTES_PER_KEY;

export class Memtable {
  words: Int32Array = new Int32Array(256);
  #numbers = new Float64Array(this.words.buffer);
  #end = FIRST_ADDRESS;
  /** Pairs of hash and address, with linear probing. */
  #slots = new Int32Array(32);
  readonly #order = new MemtableOrder();
  #epoch = 0;
  #isEpochUsed = false;
  count = 0;
  /** The number of entries that were inserted blindly and not looked up since. */
  uncounted = 0;
  /** The number of snapshots that read this table. */
  pins = 0;
  /** A lower bound of the stored expiries. */
  earliestExpiry: number = Number.POSITIVE_INFINITY;

  get bytes(): number {
    return 4 * (this.#end - FIRST_ADDRESS) + TABLE_BYTES_PER_KEY * this.count;
  }

  /** @returns the address of the key's entry, or 0 */
  find(probe: KeyProbe): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    for (let slot = (probe.hash << 1) & mask; ; slot = (slot + 2) & mask) {
      const at = slots[slot + 1] as number;
      if (at === 0 || (slots[slot] === probe.hash && this.#hasKey(at, probe))) return at;
    }
  }

  /** Adds a key that has no entry. @param below its location in the layers below, if any */
  insert(probe: KeyProbe, below: Location | undefined): number {
    const at = this.#allocate(KEY + probe.wordCount);
    const { words } = this;
    for (let index = 0; index < probe.wordCount; index++) {
      words[at + KEY + index] = probe.words[index] as number;
    }
    if (below === undefined) words[at + META] = probe.length | UNCHANGED | TOMBSTONE | NEW_KEY;
    else this.#store(at, below, probe.length | UNCHANGED);
    words[at + EPOCH] = this.#epoch;
    this.#isEpochUsed = true;
    if (++this.count * 3 > this.#slots.length) this.#growSlots();
    place(this.#slots, probe.hash, at);
    this.#order.add(words, at);
    return at;
  }

  /**
   * Adds a key, marked as absent, without looking it up in the layers below. The caller must set or
   * delete it next.
   */
  insertBlind(probe: KeyProbe): number {
    const at = this.insert(probe, undefined);
    (this.words[at + META] as number) ^= NEW_KEY | UNCOUNTED;
    this.uncounted += 1;
    return at;
  }

  isUncounted(at: number): boolean {
    return ((this.words[at + META] as number) & UNCOUNTED) !== 0;
  }

  /** @param isNew whether the layers below turned out not to have the key */
  markCounted(at: number, isNew: boolean): void {
    (this.words[at + META] as number) ^= isNew ? UNCOUNTED | NEW_KEY : UNCOUNTED;
    this.uncounted -= 1;
  }

  set(at: number, location: Location): void {
    this.#store(at, location, this.#beginChange(at));
    const { expiresAt } = location;
    if (expiresAt !== 0 && expiresAt < this.earliestExpiry) this.earliestExpiry = expiresAt;
  }

  setTombstone(at: number, sequence: number): void {
    const meta = this.#beginChange(at);
    this.words[at + META] = meta | TOMBSTONE;
    this.#numbers[at >> 1] = sequence;
  }

  /** @returns false for a tombstone, of which only the sequence number is read */
  read(at: number, out: Location): boolean {
    const { words } = this;
    const meta = words[at + META] as number;
    out.sequence = this.#numbers[at >> 1] as number;
    if (meta & TOMBSTONE) return false;
    const low = (words[at + POSITION] as number) >>> 0;
    const high = meta >>> POSITION_SHIFT;
    out.position = high === 0 ? low : high * 2 ** 32 + low;
    out.expiresAt = this.#numbers[(at >> 1) + 1] as number;
    out.fileId = (words[at + FILE] as number) >>> 0;
    out.size = (words[at + SIZE] as number) >>> 0;
    return true;
  }

  /** Whether the entry differs from the layers below. */
  needsFlush(at: number): boolean {
    const meta = this.words[at + META] as number;
    return !(meta & UNCHANGED) && !(meta & TOMBSTONE && meta & NEW_KEY);
  }

  /** @returns an epoch that includes all changes so far and no later one */
  endEpoch(): number {
    if (this.#isEpochUsed) this.#epoch += 1;
    this.#isEpochUsed = false;
    return this.#epoch - 1;
  }

  /** @returns the address of the entry's version in that epoch, or 0 */
  versionAt(entry: number, epoch: number): number {
    const { words } = this;
    let at = entry;
    while (at !== 0 && (words[at + EPOCH] as number) > epoch) at = words[at + OLDER] as number;
    return at;
  }

  /** The epoch in which a version was written. */
  epochOf(version: number): number {
    return this.words[version + EPOCH] as number;
  }

  /** The addresses of all present entries, in sorted segments that never change. */
  segments(): Int32Array[] {
    return this.#order.segments(this.words);
  }

  /**
   * Prepares an entry for a change, and saves its old version if a snapshot may see it.
   * @returns the key length and the flags that stay set
   */
  #beginChange(at: number): number {
    if (this.pins > 0 && this.words[at + EPOCH] !== this.#epoch) {
      const older = this.#allocate(KEY);
      this.words.copyWithin(older, at, at + KEY);
      this.words[at + OLDER] = older;
    }
    this.words[at + EPOCH] = this.#epoch;
    this.#isEpochUsed = true;
    return (this.words[at + META] as number) & (LENGTH_MASK | NEW_KEY | UNCOUNTED);
  }

  #store(at: number, location: Location, meta: number): void {
    const { words } = this;
    this.#numbers[at >> 1] = location.sequence;
    this.#numbers[(at >> 1) + 1] = location.expiresAt;
    words[at + POSITION] = location.position;
    words[at + FILE] = location.fileId;
    words[at + SIZE] = location.size;
    words[at + META] = meta | ((location.position / 2 ** 32) << POSITION_SHIFT);
  }

  #hasKey(at: number, key: KeyWords): boolean {
    const { words } = this;
    if (((words[at + META] as number) & LENGTH_MASK) !== key.length) return false;
    for (let index = 0; index < key.wordCount; index++) {
      if (words[at + KEY + index] !== key.words[index]) return false;
    }
    return true;
  }

  #allocate(wordCount: number): number {
    const at = this.#end;
    const end = at + ((wordCount + 1) & ~1);
    if (end > this.words.length) {
      // Growing fourfold copies less, and untouched pages take no memory.
      const words = new Int32Array(Math.max(end, 4 * this.words.length));
      words.set(this.words);
      this.words = words;
      this.#numbers = new Float64Array(words.buffer);
    }
    this.#end = end;
    return at;
  }

  #growSlots(): void {
    const old = this.#slots;
    const slots = new Int32Array(2 * old.length);
    for (let slot = 0; slot < old.length; slot += 2) {
      if (old[slot + 1] !== 0) place(slots, old[slot] as number, old[slot + 1] as number);
    }
    this.#slots = slots;
  }
}

function place(slots: Int32Array, hash: number, at: number): void {
  const mask = slots.length - 1;
  let slot = (hash << 1) & mask;
  while (slots[slot + 1] !== 0) slot = (slot + 2) & mask;
  slots[slot] = hash;
  slots[slot + 1] = at;
}
