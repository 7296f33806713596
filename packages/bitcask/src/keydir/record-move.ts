/** Puts the records of a table into other places of the memory that they are in. */
import { CHUNK_MASK, RECORD_WORDS, type RecordChunks } from "./record-chunks.js";

/** Records whose cache lines are fetched side by side. */
const BATCH = 128;
/** Records looked at in one step: about half a millisecond. */
const STEP_RECORDS = 8192;

/**
 * Moves record `id` to place `numbers[id]`, in steps; one with the number 0 is in nobody's way.
 * @param numbers used up: 0 for every place that has been seen to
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
 * Takes up a record, puts it where it belongs, takes up the one that was there, and so on, until it comes
 * to a place whose record has gone, or was nobody's.
 */
class RecordMove {
  readonly #chunks: RecordChunks;
  readonly #numbers: Int32Array;
  readonly #record = new Int32Array(RECORD_WORDS);
  readonly #places = new Int32Array(BATCH);
  /** Where the record in hand belongs; 0 when there is none. */
  #target = 0;
  /** What fetching cache lines has read: kept, so that the reads are not optimised away. */
  touched = 0;

  constructor(chunks: RecordChunks, numbers: Int32Array) {
    this.#chunks = chunks;
    this.#numbers = numbers;
  }

  get isUnderWay(): boolean {
    return this.#target !== 0;
  }

  /** Begins with a record, unless it is nobody's, has moved, or is in its place. */
  takeUp(id: number): void {
    const target = this.#numbers[id] as number;
    this.#numbers[id] = 0;
    if (target === 0 || target === id) return;
    this.#target = target;
    this.#exchange(id);
  }

  /** Goes on for up to {@link BATCH} records. @returns how many have come to their places */
  putDown(): number {
    const places = this.#places;
    const count = this.#lookAhead();
    for (let index = 0; index < count; index++) this.#exchange(places[index] as number);
    return count;
  }

  /** Lists the places that come next, and fetches what lies there from memory. */
  #lookAhead(): number {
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
