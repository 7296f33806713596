/**
 * Allocates the fixed-size records of the in-memory index, in *chunks* of 32,768. If the index was
 * restored from an *image* (its saved copy on disk), a chunk is allocated on first use, and is read in
 * small *pieces* as its records are needed.
 */

import { bytesOf } from "../../model/bytes.js";
import type { MemoryBudget } from "../tables/memory-budget.js";
import { ImageBlocks, type TableReader, type TableWriter } from "../tables/table-image.js";

export const RECORD_WORDS = 10;
export const CHUNK_BITS = 15;
export const CHUNK_MASK = (1 << CHUNK_BITS) - 1;
const CHUNK_RECORDS = 1 << CHUNK_BITS;
const RECORD_BYTES = RECORD_WORDS * 4;
/** The first chunk begins small and doubles, so that a store of few keys takes few pages. */
const FIRST_RECORDS = 256;
/** Records that are read from an image at once: 5 KiB. */
const PIECE_BITS = 7;
const PIECE_BYTES = RECORD_BYTES << PIECE_BITS;
/** Records that a move prefetches at once. */
const BATCH = 128;
/** Records looked at in one step of a move, which takes about half a millisecond. */
const STEP_RECORDS = 8192;

export class RecordChunks {
  /** Records that there is room for. */
  capacity = 0;
  // Invariant: only the first chunk can be smaller than CHUNK_RECORDS, and only while it is the
  // only one.
  readonly #chunks: (Int32Array | undefined)[] = [];
  readonly #budget: MemoryBudget;
  /** The chunks that are still in the image, wholly or in part. */
  #unread: ImageBlocks | undefined;
  /**
   * 1 for each piece that has been loaded. Until the whole image is loaded, every record access
   * checks this.
   */
  #fetched = new Uint8Array(0);

  constructor(budget: MemoryBudget) {
    this.#budget = budget;
  }

  /** The chunk that holds a record. The record is read from the image if necessary. */
  of(id: number): Int32Array {
    const unread = this.#unread;
    if (unread !== undefined && this.#fetched[id >>> PIECE_BITS] !== 1) this.#fetch(unread, id);
    return this.#chunks[id >>> CHUNK_BITS] as Int32Array;
  }

  /** As {@link RecordChunks.of}, for a record that is about to change. */
  writable(id: number): Int32Array {
    const chunk = this.of(id);
    this.#budget.frozen?.preserve(chunk, (id & CHUNK_MASK) * RECORD_WORDS, RECORD_WORDS);
    return chunk;
  }

  /**
   * Doubles the first chunk until it is whole, then adds whole ones.
   * @throws BitcaskError `BITCASK_INDEX_FULL`
   */
  grow(): void {
    this.#addCapacity();
    const outgrown = this.capacity <= CHUNK_RECORDS ? this.#chunks.pop() : undefined;
    this.#chunkAt(this.#chunks.length).set(outgrown ?? []);
  }

  /** Frees the chunks that hold no record below `next`. */
  truncate(next: number): void {
    const count = next > 1 ? Math.ceil(next / CHUNK_RECORDS) : 0;
    const capacity = Math.min(this.capacity, count * CHUNK_RECORDS);
    this.#budget.give((this.capacity - capacity) * RECORD_BYTES);
    this.capacity = capacity;
    this.#chunks.length = count;
  }

  /** @param next the lowest record number that has never been used */
  save(image: TableWriter, next: number): void {
    for (const index of this.#chunks.keys()) {
      const words = usedIn(index, next) * RECORD_WORDS;
      image.block(bytesOf(this.#chunkAt(index), words), PIECE_BYTES);
    }
  }

  /**
   * Makes room for the records below `next`, which stay in the image.
   * @throws BitcaskError `BITCASK_INDEX_FULL`
   */
  restore(image: TableReader, next: number): void {
    // Record 0 is never used, so a table without others needs no chunk.
    const needed = next > 1 ? next : 0;
    while (this.capacity < needed) this.#addCapacity();
    this.#chunks.length = Math.ceil(this.capacity / CHUNK_RECORDS);
    this.#unread = new ImageBlocks();
    this.#fetched = new Uint8Array(this.capacity >>> PIECE_BITS);
    for (const index of this.#chunks.keys()) {
      this.#unread.set(index, image.block(usedIn(index, next) * RECORD_BYTES, PIECE_BYTES));
    }
  }

  /** Reads what is still in the image, in steps. */
  *readRest(): Generator<void> {
    if (this.#unread !== undefined) yield* this.#unread.readAll((index) => this.#chunkAt(index));
    this.#unread = undefined;
  }

  #addCapacity(): void {
    const isFirst = this.capacity < CHUNK_RECORDS;
    const records = isFirst ? Math.max(this.capacity, FIRST_RECORDS) : CHUNK_RECORDS;
    this.#budget.take(records * RECORD_BYTES);
    this.capacity += records;
  }

  /** A chunk, made when it is first asked for. */
  #chunkAt(index: number): Int32Array {
    const records = Math.min(this.capacity, CHUNK_RECORDS);
    const chunk = this.#chunks[index] ?? new Int32Array(records * RECORD_WORDS);
    this.#chunks[index] = chunk;
    return chunk;
  }

  #fetch(unread: ImageBlocks, id: number): void {
    const index = id >>> CHUNK_BITS;
    unread.need(index, (id & CHUNK_MASK) >>> PIECE_BITS, this.#chunkAt(index));
    this.#fetched[id >>> PIECE_BITS] = 1;
  }
}

/** Records of a chunk that are below `next`. */
function usedIn(chunk: number, next: number): number {
  return Math.max(0, Math.min(CHUNK_RECORDS, next - chunk * CHUNK_RECORDS));
}

/**
 * Moves record `id` to place `numbers[id]`, in steps. A record with the number 0 is dropped.
 * @param numbers is overwritten with zeros
 */
export function* moveRecords(chunks: RecordChunks, numbers: Int32Array): Generator<void> {
  const move = new RecordMove(chunks, numbers);
  let seen = 0;
  for (let id = 1; id < numbers.length; id++) {
    seen++;
    move.takeUp(id);
    do {
      seen += move.putDown();
      if (seen < STEP_RECORDS) continue;
      seen = 0;
      yield;
    } while (move.isUnderWay);
  }
}

/**
 * Follows one cycle of a permutation: puts a record in its place and picks up the one that was
 * there, until it reaches a place that is free.
 */
class RecordMove {
  readonly #chunks: RecordChunks;
  readonly #numbers: Int32Array;
  readonly #record = new Int32Array(RECORD_WORDS);
  readonly #places = new Int32Array(BATCH);
  /** The destination of the record that is being carried, or 0 if there is none. */
  #target = 0;
  /** The result of prefetching, kept so that the reads are not optimised away. */
  touched = 0;

  constructor(chunks: RecordChunks, numbers: Int32Array) {
    this.#chunks = chunks;
    this.#numbers = numbers;
  }

  get isUnderWay(): boolean {
    return this.#target !== 0;
  }

  /**
   * Starts a cycle by picking up a record, unless it is dropped, has already moved, or is in its
   * place.
   */
  takeUp(id: number): void {
    const target = this.#numbers[id] as number;
    this.#numbers[id] = 0;
    if (target === 0 || target === id) return;
    this.#target = target;
    this.#exchange(id);
  }

  /** Moves up to {@link BATCH} records. @returns how many it moved */
  putDown(): number {
    const places = this.#places;
    const count = this.#prefetch();
    for (let index = 0; index < count; index++) this.#exchange(places[index] as number);
    return count;
  }

  /** Lists the places that come next, and prefetches their records. */
  #prefetch(): number {
    const chunks = this.#chunks;
    const numbers = this.#numbers;
    const places = this.#places;
    let count = 0;
    let target = this.#target;
    while (target !== 0 && count < BATCH) {
      places[count++] = target;
      const next = numbers[target] as number;
      numbers[target] = 0;
      target = next;
    }
    this.#target = target;
    let seen = 0;
    for (let index = 0; index < count; index++) {
      const id = places[index] as number;
      const chunk = chunks.of(id);
      const base = (id & CHUNK_MASK) * RECORD_WORDS;
      seen ^= (chunk[base] as number) ^ (chunk[base + RECORD_WORDS - 1] as number);
    }
    this.touched ^= seen;
    return count;
  }

  #exchange(id: number): void {
    const record = this.#record;
    const chunk = this.#chunks.of(id);
    const base = (id & CHUNK_MASK) * RECORD_WORDS;
    for (let word = 0; word < RECORD_WORDS; word++) {
      const there = chunk[base + word] as number;
      chunk[base + word] = record[word] as number;
      record[word] = there;
    }
  }
}
