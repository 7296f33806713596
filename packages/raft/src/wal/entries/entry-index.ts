/**
 * Where each entry of one group is: five 32-bit words per entry, off the JavaScript heap.
 *
 *     0  segment; 0 says "a hole": only while a log is being read, where a copy of the entry may
 *        stand further on than its successors
 *     1  offset of the entry in the segment
 *     2  bytes of the entry there
 *     3  term, low word
 *     4  term, high word
 *
 * Invariant: slots are those of the indexes `[first, first + count)`.
 */

const WORDS = 5;
const MIN_CAPACITY = 4;
const TWO_TO_32 = 2 ** 32;
/** A larger gap between two entries of one group can only come from damage. */
const MAX_HOLE_ENTRIES = 2 ** 24;

/** Where an entry is on disk. */
export interface EntryPlace {
  readonly segment: number;
  readonly offset: number;
  readonly bytes: number;
}

/** Called for every entry that leaves the index. */
export type OnDropped = (segment: number, bytes: number) => void;

const EMPTY = new Uint32Array(0);

export class EntryIndex {
  #words: Uint32Array = EMPTY;
  /** Slot of the first entry in `#words`. */
  #head = 0;
  #first = 0;
  #count = 0;

  /** Index of the first entry; meaningless when {@link EntryIndex.count} is 0. */
  get first(): number {
    return this.#first;
  }

  get count(): number {
    return this.#count;
  }

  /** Index after the last entry. */
  get end(): number {
    return this.#first + this.#count;
  }

  get memoryBytes(): number {
    return this.#words.byteLength;
  }

  has(index: number): boolean {
    return this.segmentAt(index) !== 0;
  }

  /** @returns 0 for a hole and for an index out of range */
  segmentAt(index: number): number {
    if (index < this.#first || index >= this.end) return 0;
    return this.#words[this.#slot(index)] ?? 0;
  }

  /** @returns undefined for a hole and for an index out of range */
  placeAt(index: number): EntryPlace | undefined {
    const segment = this.segmentAt(index);
    if (segment === 0) return undefined;
    const slot = this.#slot(index);
    return { segment, offset: this.#words[slot + 1] ?? 0, bytes: this.#words[slot + 2] ?? 0 };
  }

  bytesAt(index: number): number {
    return this.#words[this.#slot(index) + 2] ?? 0;
  }

  /** @returns undefined for a hole and for an index out of range */
  termAt(index: number): number | undefined {
    if (this.segmentAt(index) === 0) return undefined;
    const slot = this.#slot(index);
    return (this.#words[slot + 4] ?? 0) * TWO_TO_32 + (this.#words[slot + 3] ?? 0);
  }

  /**
   * Records where entry `index` is. Slots between it and the others become holes.
   * @returns false, with nothing changed, when the gap is implausibly large
   */
  set(index: number, term: number, place: EntryPlace): boolean {
    if (!this.#cover(index)) return false;
    const slot = this.#slot(index);
    this.#words[slot] = place.segment;
    this.#words[slot + 1] = place.offset;
    this.#words[slot + 2] = place.bytes;
    this.#words[slot + 3] = term % TWO_TO_32;
    this.#words[slot + 4] = Math.floor(term / TWO_TO_32);
    return true;
  }

  /** Drops the entries from `index` on. */
  dropFrom(index: number, onDropped: OnDropped): void {
    const from = Math.max(index, this.#first);
    for (let at = from; at < this.end; at += 1) this.#tell(at, onDropped);
    if (from < this.end) this.#count = from - this.#first;
    this.#shrink();
  }

  /** Drops the entries up to and including `index`. */
  dropThrough(index: number, onDropped: OnDropped): void {
    const upTo = Math.min(index + 1, this.end);
    for (let at = this.#first; at < upTo; at += 1) this.#tell(at, onDropped);
    if (upTo <= this.#first) return;
    this.#head += upTo - this.#first;
    this.#count -= upTo - this.#first;
    this.#first = upTo;
    this.#shrink();
  }

  /** Frees unused slots, except for some room to grow. */
  trim(): void {
    if (this.#count === 0) this.#words = EMPTY;
    else if (roomFor(this.#count) * WORDS < this.#words.length) this.#move(this.#count, 0);
  }

  /** The holes in `[from, end)`, as half-open ranges. */
  *holes(from: number): Generator<readonly [number, number]> {
    let begin: number | undefined;
    for (let at = from; at < this.end; at += 1) {
      if (!this.has(at)) begin ??= at;
      else if (begin !== undefined) {
        yield [begin, at];
        begin = undefined;
      }
    }
    if (begin !== undefined) yield [begin, this.end];
  }

  #slot(index: number): number {
    return (this.#head + index - this.#first) * WORDS;
  }

  #tell(index: number, onDropped: OnDropped): void {
    const segment = this.segmentAt(index);
    if (segment !== 0) onDropped(segment, this.bytesAt(index));
  }

  #cover(index: number): boolean {
    if (this.#count === 0) {
      this.#first = index;
      this.#head = 0;
    }
    const before = Math.max(0, this.#first - index);
    const after = Math.max(0, index + 1 - this.end);
    if (before > MAX_HOLE_ENTRIES || after > MAX_HOLE_ENTRIES) return false;
    if (before === 0 && after === 0) return true;
    const needed = before + this.#count + after;
    const from = this.#head - before;
    if (from < 0 || (from + needed) * WORDS > this.#words.length) this.#move(needed, before);
    else this.#head = from;
    this.#first -= before;
    this.#count = needed;
    this.#clear(this.#first, this.#first + before);
    // The caller fills the last slot, so appending clears nothing.
    this.#clear(this.end - after, this.end - 1);
    return true;
  }

  /** Turns the slots in `[from, to)` into holes. Freed slots still contain their old values. */
  #clear(from: number, to: number): void {
    if (from < to) this.#words.fill(0, this.#slot(from), this.#slot(to));
  }

  /**
   * Copies the slots to a new array with room for `needed` entries, leaving `before` free slots in
   * front.
   */
  #move(needed: number, before: number): void {
    const used = this.#head * WORDS;
    const slots = this.#words.subarray(used, used + this.#count * WORDS);
    const words = new Uint32Array(roomFor(needed) * WORDS);
    words.set(slots, before * WORDS);
    this.#words = words;
    this.#head = 0;
  }

  #shrink(): void {
    if (this.#count === 0) {
      this.#words = this.#words.length > MIN_CAPACITY * WORDS ? EMPTY : this.#words;
      this.#head = 0;
      return;
    }
    const capacity = this.#words.length / WORDS;
    // Shrink only below an eighth of the capacity, so that a log that is compacted and refilled is
    // not copied each time.
    if (capacity > MIN_CAPACITY && this.#count * 8 < capacity) this.#move(this.#count, 0);
  }
}

/**
 * Returns a capacity with at least 25% to spare, so that a log that keeps being appended to and
 * compacted is not copied every few entries.
 */
function roomFor(count: number): number {
  const needed = Math.ceil(count * 1.25);
  let capacity = MIN_CAPACITY;
  while (capacity < needed) capacity *= 2;
  return capacity;
}
