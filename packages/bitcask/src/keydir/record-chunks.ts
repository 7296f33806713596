/**
 * The memory of the record table: chunks of 32,768 records. Those of a table that was restored from an
 * image are made, and read, when one of their records is first needed.
 */
import { ImageBlocks } from "./image-block.js";
import type { MemoryBudget } from "./memory-budget.js";
import { bytesOf, type TableReader, type TableWriter } from "./table-image.js";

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

export class RecordChunks {
  /** Records that there is room for. */
  capacity = 0;
  // Invariant: none but the first chunk is ever smaller than CHUNK_RECORDS, and only while it is alone.
  readonly #chunks: (Int32Array | undefined)[] = [];
  readonly #budget: MemoryBudget;
  /** Of chunks that are still in the image, wholly or in part. */
  #unread: ImageBlocks | undefined;

  constructor(budget: MemoryBudget) {
    this.#budget = budget;
  }

  /** The chunk that holds a record, with that record in it. */
  of(id: number): Int32Array {
    if (this.#unread !== undefined) this.#fetch(this.#unread, id);
    return this.#chunks[id >>> CHUNK_BITS] as Int32Array;
  }

  /** Doubles the first chunk until it is whole, then adds whole ones. @throws BitcaskError `BITCASK_INDEX_FULL` */
  grow(): void {
    this.#addCapacity();
    const outgrown = this.capacity <= CHUNK_RECORDS ? this.#chunks.pop() : undefined;
    this.#chunkAt(this.#chunks.length).set(outgrown ?? []);
  }

  /** Gives back what is behind the records below `next`, but for the rest of the last chunk. */
  truncate(next: number): void {
    const count = next > 1 ? Math.ceil(next / CHUNK_RECORDS) : 0;
    const capacity = Math.min(this.capacity, count * CHUNK_RECORDS);
    this.#budget.give((this.capacity - capacity) * RECORD_BYTES);
    this.capacity = capacity;
    this.#chunks.length = count;
  }

  /** @param next all records below it have been in use */
  save(image: TableWriter, next: number): void {
    for (const index of this.#chunks.keys()) {
      const words = usedIn(index, next) * RECORD_WORDS;
      image.block(bytesOf(this.#chunkAt(index), words), PIECE_BYTES);
    }
  }

  /** Makes room for the records below `next`, which stay in the image. @throws BitcaskError `BITCASK_INDEX_FULL` */
  restore(image: TableReader, next: number): void {
    // Record 0 is nobody's: a table of no other has no chunk.
    const needed = next > 1 ? next : 0;
    while (this.capacity < needed) this.#addCapacity();
    this.#chunks.length = Math.ceil(this.capacity / CHUNK_RECORDS);
    this.#unread = new ImageBlocks();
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
  }
}

/** Records of a chunk that are below `next`. */
function usedIn(chunk: number, next: number): number {
  return Math.max(0, Math.min(CHUNK_RECORDS, next - chunk * CHUNK_RECORDS));
}
