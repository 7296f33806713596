/**
 * Extendible hashing over small open-addressing segments: key hash → record number.
 *
 * ```
 * directory   top `depth` bits of the hash → segment         (int32 each, doubled when needed)
 * segment     64 to 8192 slots of [hash, record], linear probing, at most 4/5 full
 * slab        16 segments in one allocation of 1 MiB; the first begins with 2
 * ```
 * A full segment grows in place by a quarter of its final size and, once full-grown, splits in two.
 * The stored hash makes both a pass over 64 KiB that touches no record: at most about 0.1 ms, so
 * growth never stops the world. Deletion shifts back what follows: there are no tombstones to clean
 * up.
 *
 * Invariant: between a slot and the home of the hash in it no slot is empty.
 *
 * A hash's *home* is the slot at which its probing starts. An *image* is a saved copy of the index,
 * from which segments are loaded lazily.
 */

import { bytesOf } from "../../model/bytes.js";
import type { KeyProbe } from "../keys/key-probe.js";
import { grownSlots, MAX_SLOTS, MIN_SLOTS, SegmentScratch, slotsFor } from "./hash-segment.js";
import { indexFull, type MemoryBudget } from "./memory-budget.js";
import { ImageBlocks, type TableReader, type TableWriter } from "./table-image.js";

const SEGMENT_BITS = 14;
const SEGMENT_BYTES = 4 * (1 << SEGMENT_BITS);
const SLAB_SEGMENTS = 16;
/** The first slab begins small, so that a store of few keys takes few pages. */
const FIRST_SEGMENTS = 2;
/** The low 16 bits of a hash choose the slot, the high ones the segment. */
const MAX_DEPTH = 16;
/**
 * The most records in the table. At an average of 5,500 per segment, of a possible 6,553, none of
 * the 65,536 segments overflows.
 */
const MAX_TOTAL = 65_536 * 5500;
/** All stores share it, since it holds nothing once a segment has grown or split. */
const scratch = new SegmentScratch();

/** The records that the numbers in the index refer to. */
export interface KeyedRecords {
  /** Whether the key of a record is the probe's. */
  keyEquals(id: number, probe: KeyProbe): boolean;
}

export class HashIndex {
  /** The slabs of a restored table are allocated when they are first needed. */
  readonly #slabs: (Int32Array | undefined)[] = [];
  readonly #slots: number[] = [];
  readonly #counts: number[] = [];
  readonly #depths: number[] = [];
  /** The top `depths[segment]` bits that all hashes of a segment share. */
  readonly #prefixes: number[] = [];
  /** Holds the entries of a segment while it grows or splits. */
  readonly #records: KeyedRecords;
  readonly #budget: MemoryBudget;
  /** The slabs that are still in the image, wholly or in part. */
  #unread: ImageBlocks | undefined;
  /**
   * 1 for each segment that has been loaded. Until the whole image is loaded, every lookup checks
   * this.
   */
  #fetched = new Uint8Array(0);
  #directory: Int32Array;
  #depth = 1;
  #total = 0;
  /** Where the last successful `find` saw the record: for `removeFound` right after it. */
  #foundSegment = 0;
  #foundSlot = 0;

  /** @throws BitcaskError `BITCASK_INDEX_FULL` when the budget does not allow for the first slab */
  constructor(records: KeyedRecords, budget: MemoryBudget) {
    this.#records = records;
    this.#budget = budget;
    this.#directory = new Int32Array(2);
    this.#directory[0] = this.#createSegment(1, 0);
    this.#directory[1] = this.#createSegment(1, 1);
  }

  /** Whether `count` more records fit, however unevenly their hashes fall. */
  hasRoomFor(count: number): boolean {
    return this.#total + count <= MAX_TOTAL;
  }

  get size(): number {
    return this.#total;
  }

  /**
   * Whether most of the table's memory is unused after deletions. Segments split, but never merge.
   */
  get isSparse(): boolean {
    const segments = this.#slots.length;
    return segments > SLAB_SEGMENTS && this.#total < (segments * MAX_SLOTS) / 8;
  }

  /** @returns the record of the probe's key, 0 when there is none */
  find(probe: KeyProbe): number {
    const hash = probe.hash;
    const segment = this.#directory[hash >>> (32 - this.#depth)] as number;
    const slab = this.#slabOf(segment);
    const base = baseOf(segment);
    const slots = this.#slots[segment] as number;
    let slot = ((hash & 0xffff) * slots) >>> 16;
    for (;;) {
      const at = base + slot + slot;
      const id = slab[at + 1] as number;
      if (id === 0) return 0;
      if (slab[at] === hash && this.#records.keyEquals(id, probe)) {
        this.#foundSegment = segment;
        this.#foundSlot = slot;
        return id;
      }
      slot = slot + 1 === slots ? 0 : slot + 1;
    }
  }

  /**
   * Reads the home slots of many hashes in one tight loop, so that the processor fetches their
   * cache lines in parallel before the lookups need them.
   * @returns a meaningless value that keeps the reads from being optimized away
   */
  touch(hashes: Int32Array, count: number): number {
    let seen = 0;
    for (let index = 0; index < count; index++) {
      const hash = hashes[index] as number;
      const segment = this.#directory[hash >>> (32 - this.#depth)] as number;
      const slab = this.#slabOf(segment);
      const slot = ((hash & 0xffff) * (this.#slots[segment] as number)) >>> 16;
      seen ^= slab[baseOf(segment) + slot + slot] as number;
    }
    return seen;
  }

  /**
   * Looks many hashes up without comparing keys, in one tight loop as {@link HashIndex.touch} does.
   * @param ids receives for each hash a record with that hash, or 0: a guess at the key's record
   */
  guess(hashes: Int32Array, count: number, ids: Int32Array): void {
    this.touch(hashes, count);
    for (let index = 0; index < count; index++) {
      const hash = hashes[index] as number;
      const segment = this.#directory[hash >>> (32 - this.#depth)] as number;
      const slab = this.#slabOf(segment);
      const base = baseOf(segment);
      const slots = this.#slots[segment] as number;
      let slot = ((hash & 0xffff) * slots) >>> 16;
      while (slab[base + slot + slot] !== hash && slab[base + slot + slot + 1] !== 0) {
        slot = slot + 1 === slots ? 0 : slot + 1;
      }
      ids[index] = slab[base + slot + slot + 1] as number;
    }
  }

  /** Makes room for one more record of this hash. @throws BitcaskError `BITCASK_INDEX_FULL` */
  reserve(hash: number): void {
    for (;;) {
      const segment = this.#directory[hash >>> (32 - this.#depth)] as number;
      const slots = this.#slots[segment] as number;
      if (((this.#counts[segment] as number) + 1) * 5 <= slots * 4) return;
      if (slots < MAX_SLOTS) this.#resize(segment, grownSlots(slots));
      else this.#split(segment);
    }
  }

  /** Adds a record that is not there yet. {@link reserve} must have been called. */
  insert(hash: number, id: number): void {
    const segment = this.#directory[hash >>> (32 - this.#depth)] as number;
    this.#place(segment, hash, id);
    this.#counts[segment] = (this.#counts[segment] as number) + 1;
    this.#total++;
  }

  /** Puts another record of the same key in the place of what `find` just returned. */
  replaceFound(id: number): void {
    const slab = this.#slabs[this.#foundSegment >>> 4] as Int32Array;
    const base = baseOf(this.#foundSegment);
    this.#budget.frozen?.preserve(slab, base + 2 * this.#foundSlot, 2);
    slab[base + 2 * this.#foundSlot + 1] = id;
  }

  /** Removes what `find` just returned. */
  removeFound(): void {
    const segment = this.#foundSegment;
    const slab = this.#slabOf(segment);
    const base = baseOf(segment);
    const slots = this.#slots[segment] as number;
    let hole = this.#foundSlot;
    let next = hole;
    for (;;) {
      next = next + 1 === slots ? 0 : next + 1;
      const id = slab[base + 2 * next + 1] as number;
      if (id === 0) break;
      const hash = slab[base + 2 * next] as number;
      const home = ((hash & 0xffff) * slots) >>> 16;
      // Move `next` into the hole unless its home lies cyclically within (hole, next].
      const fromHome = next >= home ? next - home : next - home + slots;
      const fromHole = next >= hole ? next - hole : next - hole + slots;
      if (fromHome < fromHole) continue;
      this.#budget.frozen?.preserve(slab, base + 2 * hole, 2);
      slab[base + 2 * hole] = hash;
      slab[base + 2 * hole + 1] = id;
      hole = next;
    }
    this.#budget.frozen?.preserve(slab, base + 2 * hole, 2);
    slab[base + 2 * hole] = 0;
    slab[base + 2 * hole + 1] = 0;
    this.#counts[segment] = (this.#counts[segment] as number) - 1;
    this.#total--;
  }

  /** Grows ahead of a bulk load, in steps, so that the load splits no segment. */
  *reserving(records: number): Generator<void> {
    // A ninth more is reserved, because random hashes fill segments unevenly.
    const wanted = Math.ceil((records * 10) / 9 / ((MAX_SLOTS * 4) / 5));
    while (this.#depth < MAX_DEPTH && 1 << this.#depth < wanted) {
      const width = 1 << this.#depth;
      for (let index = 0; index < width; index++) {
        if (index % SLAB_SEGMENTS === 0) yield;
        this.#split(this.#directory[index * (this.#directory.length / width)] as number);
      }
    }
    const share = records / this.#counts.length;
    const slots = slotsFor(Math.ceil(share + 3 * Math.sqrt(share)));
    for (let segment = 0; segment < this.#slots.length; segment++) {
      if (segment % SLAB_SEGMENTS === 0) yield;
      if ((this.#slots[segment] as number) < slots) this.#resize(segment, slots);
    }
  }

  /** Replaces a sparse table with the smallest that holds the same records, in steps. */
  *compacted(): Generator<void, HashIndex> {
    const smaller = new HashIndex(this.#records, this.#budget);
    yield* smaller.reserving(this.#total);
    for (const index of this.#slabs.keys()) {
      const slab = this.#slabAt(index);
      for (let at = 0; at < slab.length; at += 2) {
        if (slab[at + 1] === 0) continue;
        smaller.reserve(slab[at] as number);
        smaller.insert(slab[at] as number, slab[at + 1] as number);
      }
      yield;
    }
    for (const index of this.#slabs.keys()) {
      this.#budget.give(this.#segmentsIn(index) * SEGMENT_BYTES);
    }
    return smaller;
  }

  save(image: TableWriter): void {
    image.number(this.#depth, this.#total, this.#slots.length);
    for (let segment = 0; segment < this.#slots.length; segment++) {
      image.number(this.#slots[segment] as number, this.#counts[segment] as number);
      image.number(this.#depths[segment] as number, this.#prefixes[segment] as number);
    }
    for (const index of this.#slabs.keys())
      image.block(bytesOf(this.#slabAt(index)), SEGMENT_BYTES);
  }

  /** Restores an empty table from an image. @throws BitcaskError `BITCASK_INDEX_FULL` */
  restore(image: TableReader): void {
    this.#depth = image.count(MAX_DEPTH, 1);
    this.#total = image.count(MAX_TOTAL);
    const segments = image.count(2 ** this.#depth, FIRST_SEGMENTS);
    this.#directory = new Int32Array(2 ** this.#depth);
    for (let segment = 0; segment < segments; segment++) {
      if (segment >= this.#slots.length) this.#addSegment(0, 0);
      const slots = image.count(MAX_SLOTS, MIN_SLOTS);
      this.#slots[segment] = slots;
      this.#counts[segment] = image.count(slots - 1);
      const depth = image.count(this.#depth);
      const prefix = image.count(2 ** depth - 1);
      this.#depths[segment] = depth;
      this.#prefixes[segment] = prefix;
      const width = 1 << (this.#depth - depth);
      this.#directory.fill(segment, prefix * width, (prefix + 1) * width);
    }
    this.#unread = new ImageBlocks();
    this.#fetched = new Uint8Array(segments);
    for (const index of this.#slabs.keys()) {
      this.#unread.set(index, image.block(this.#segmentsIn(index) * SEGMENT_BYTES, SEGMENT_BYTES));
    }
  }

  /** Reads what is still in the image, in steps. */
  *readRest(): Generator<void> {
    if (this.#unread !== undefined) yield* this.#unread.readAll((index) => this.#slabAt(index));
    this.#unread = undefined;
  }

  /** Replaces each record `id` with `numbers[id]`, one slab per step. `numbers[0]` must be 0. */
  *renumber(numbers: Int32Array): Generator<void> {
    for (const index of this.#slabs.keys()) {
      const slab = this.#slabAt(index);
      for (let at = 1; at < slab.length; at += 2) slab[at] = numbers[slab[at] as number] as number;
      yield;
    }
  }

  /** Gives each record `id` from `end` on the number `numbers[id - end]`. `end` must be above 0. */
  replaceFrom(end: number, numbers: Int32Array): void {
    for (const index of this.#slabs.keys()) {
      const slab = this.#slabAt(index);
      for (let at = 1; at < slab.length; at += 2) {
        const id = slab[at] as number;
        if (id >= end) slab[at] = numbers[id - end] as number;
      }
    }
  }

  /** The slab that holds a segment. The segment is read from the image if necessary. */
  #slabOf(segment: number): Int32Array {
    const unread = this.#unread;
    if (unread !== undefined && this.#fetched[segment] !== 1) this.#fetch(unread, segment);
    return this.#slabs[segment >>> 4] as Int32Array;
  }

  #fetch(unread: ImageBlocks, segment: number): void {
    const index = segment >>> 4;
    unread.need(index, segment & (SLAB_SEGMENTS - 1), this.#slabAt(index));
    this.#fetched[segment] = 1;
  }

  /** A slab, made when it is first asked for. */
  #slabAt(index: number): Int32Array {
    const slab =
      this.#slabs[index] ?? new Int32Array((this.#segmentsIn(index) * SEGMENT_BYTES) / 4);
    this.#slabs[index] = slab;
    return slab;
  }

  #segmentsIn(slab: number): number {
    return slab === 0 && this.#slots.length <= FIRST_SEGMENTS ? FIRST_SEGMENTS : SLAB_SEGMENTS;
  }

  #place(segment: number, hash: number, id: number): void {
    const slab = this.#slabOf(segment);
    const base = baseOf(segment);
    const slots = this.#slots[segment] as number;
    let slot = ((hash & 0xffff) * slots) >>> 16;
    while (slab[base + slot + slot + 1] !== 0) slot = slot + 1 === slots ? 0 : slot + 1;
    this.#budget.frozen?.preserve(slab, base + slot + slot, 2);
    slab[base + slot + slot] = hash;
    slab[base + slot + slot + 1] = id;
  }

  #createSegment(depth: number, prefix: number): number {
    const segment = this.#addSegment(depth, prefix);
    this.#slabAt(segment >>> 4);
    return segment;
  }

  /** Registers a segment without allocating its slab. @throws BitcaskError `BITCASK_INDEX_FULL` */
  #addSegment(depth: number, prefix: number): number {
    const segment = this.#slots.length;
    const outgrown = segment === FIRST_SEGMENTS ? this.#slabs[0] : undefined;
    if (segment === 0) this.#addSlab(FIRST_SEGMENTS);
    else if (segment === FIRST_SEGMENTS) {
      this.#budget.take((SLAB_SEGMENTS - FIRST_SEGMENTS) * SEGMENT_BYTES);
      this.#slabs[0] = undefined;
    } else if (segment === this.#slabs.length * SLAB_SEGMENTS) this.#addSlab(SLAB_SEGMENTS);
    this.#slots.push(MIN_SLOTS);
    this.#counts.push(0);
    this.#depths.push(depth);
    this.#prefixes.push(prefix);
    if (outgrown !== undefined) this.#slabAt(0).set(outgrown);
    return segment;
  }

  #addSlab(segments: number): void {
    this.#budget.take(segments * SEGMENT_BYTES);
    this.#slabs.push(undefined);
  }

  /** The slab of a segment that is about to be rewritten. */
  #writableSlabOf(segment: number): Int32Array {
    const slab = this.#slabOf(segment);
    this.#budget.frozen?.preserve(slab, baseOf(segment), 1 << SEGMENT_BITS);
    return slab;
  }

  #resize(segment: number, slots: number): void {
    const slab = this.#writableSlabOf(segment);
    const base = baseOf(segment);
    scratch.takeAll(slab, base, this.#slots[segment] as number);
    this.#slots[segment] = slots;
    scratch.putStaying(slab, base, slots);
  }

  #split(segment: number): void {
    const depth = this.#depths[segment] as number;
    if (depth === MAX_DEPTH) throw indexFull("the hash table is at its limit of 65536 segments");
    const prefix = 2 * (this.#prefixes[segment] as number);
    const twin = this.#createSegment(depth + 1, prefix + 1);
    this.#depths[segment] = depth + 1;
    this.#prefixes[segment] = prefix;
    if (depth === this.#depth) this.#doubleDirectory();
    const slab = this.#writableSlabOf(segment);
    scratch.takeHalves(slab, baseOf(segment), this.#slots[segment] as number, 31 - depth);
    this.#counts[segment] = scratch.staying;
    this.#counts[twin] = scratch.moving;
    this.#slots[segment] = slotsFor(scratch.staying);
    this.#slots[twin] = slotsFor(scratch.moving);
    scratch.putStaying(slab, baseOf(segment), this.#slots[segment]);
    scratch.putMoving(this.#writableSlabOf(twin), baseOf(twin), this.#slots[twin]);
    const width = 1 << (this.#depth - depth - 1);
    this.#directory.fill(twin, (prefix + 1) * width, (prefix + 2) * width);
  }

  #doubleDirectory(): void {
    const wider = new Int32Array(this.#directory.length * 2);
    for (let index = 0; index < this.#directory.length; index++) {
      wider[2 * index] = this.#directory[index] as number;
      wider[2 * index + 1] = this.#directory[index] as number;
    }
    this.#directory = wider;
    this.#depth++;
  }
}

/** Where a segment begins in its slab, in int32s. */
function baseOf(segment: number): number {
  return (segment & (SLAB_SEGMENTS - 1)) << SEGMENT_BITS;
}
