import { bytesOf } from "../../model/bytes.js";
import type { MemoryBudget } from "../tables/memory-budget.js";
import { ImageBlocks, type TableReader, type TableWriter } from "../tables/table-image.js";
import { CHUNK_BITS, CHUNK_MASK } from "./record-chunks.js";

/** Most blocks in a column; enough for 2^31 rows. */
const MAX_BLOCKS = 2 ** 16;
/** Rows that are read from an image at once: 4 KiB. */
const PIECE_BITS = 9;
const PIECE_BYTES = 8 << PIECE_BITS;
const PIECE_MASK = (1 << PIECE_BITS) - 1;

/**
 * A sparse array of numbers, indexed by record number, for attributes that few records of the in-memory
 * index have. A block of rows is allocated only when one of them is set, so a store without expiries
 * uses no memory for them. After a restore, blocks are loaded lazily from the *image*, the index's
 * saved copy.
 */
export class SparseColumn {
  readonly #blocks: (Float64Array | undefined)[] = [];
  readonly #budget: MemoryBudget;
  #blockCount = 0;
  /** The blocks that are still in the image, wholly or in part. */
  #unread: ImageBlocks | undefined;

  constructor(budget: MemoryBudget) {
    this.#budget = budget;
  }

  /** If this is true, all rows are 0. */
  get isEmpty(): boolean {
    return this.#blockCount === 0;
  }

  /** The row's value, 0 when it was never set. */
  get(row: number): number {
    const block = this.#blocks[row >>> CHUNK_BITS];
    if (block === undefined) return 0;
    this.#fetch(row, block);
    return block[row & CHUNK_MASK] as number;
  }

  /** @throws BitcaskError `BITCASK_INDEX_FULL` */
  set(row: number, value: number): void {
    const index = row >>> CHUNK_BITS;
    let block = this.#blocks[index];
    if (block === undefined) {
      if (value === 0) return;
      block = this.#addBlock(index);
    }
    this.#fetch(row, block);
    this.#budget.frozen?.preserve(block, row & CHUNK_MASK, 1);
    block[row & CHUNK_MASK] = value;
  }

  /** Visits every row with a value, one block per step. */
  *visit(visitor: (row: number, value: number) => void): Generator<void> {
    for (const [index, block] of this.#blocks.entries()) {
      if (block === undefined) continue;
      const first = index << CHUNK_BITS;
      for (let at = 0; at < block.length; at++) {
        if ((at & PIECE_MASK) === 0) this.#fetch(first + at, block);
        if (block[at] !== 0) visitor(first + at, block[at] as number);
      }
      yield;
    }
  }

  save(image: TableWriter): void {
    image.number(this.#blockCount);
    for (const [index, block] of this.#blocks.entries()) {
      if (block === undefined) continue;
      image.number(index);
      image.block(bytesOf(block), PIECE_BYTES);
    }
  }

  /** Restores an empty column from an image. @throws BitcaskError `BITCASK_INDEX_FULL` */
  restore(image: TableReader): void {
    const count = image.count(MAX_BLOCKS);
    this.#unread = new ImageBlocks();
    for (let restored = 0; restored < count; restored++) {
      const index = image.count(MAX_BLOCKS);
      this.#unread.set(index, image.block(this.#addBlock(index).byteLength, PIECE_BYTES));
    }
  }

  /** Reads what is still in the image, in steps. */
  *readRest(): Generator<void> {
    if (this.#unread !== undefined) yield* this.#unread.readAll((index) => this.#blocks[index]);
    this.#unread = undefined;
  }

  #fetch(row: number, block: Float64Array): void {
    if (this.#unread === undefined) return;
    const piece = (row & CHUNK_MASK) >>> PIECE_BITS;
    this.#unread.need(row >>> CHUNK_BITS, piece, block);
  }

  #addBlock(index: number): Float64Array {
    this.#budget.take(8 << CHUNK_BITS);
    while (this.#blocks.length <= index) this.#blocks.push(undefined);
    const block = new Float64Array(1 << CHUNK_BITS);
    this.#blocks[index] = block;
    this.#blockCount++;
    return block;
  }

  /** Moves each row to `numbers[row]`, one block per step; rows with the number 0 are dropped. */
  *renumber(numbers: Int32Array): Generator<void> {
    const blocks = [...this.#blocks];
    this.clear();
    for (const [index, block] of blocks.entries()) {
      if (block === undefined) continue;
      const first = index << CHUNK_BITS;
      for (let row = 0; row < block.length; row++) {
        const number = numbers[first + row] ?? 0;
        if (number !== 0) this.set(number, block[row] as number);
      }
      yield;
    }
  }

  /** Clears the rows from `end` on, and frees the blocks that have no earlier rows. */
  truncate(end: number): void {
    const count = this.#blocks.splice(Math.ceil(end / (1 << CHUNK_BITS))).filter(Boolean).length;
    this.#budget.give(count * (8 << CHUNK_BITS));
    this.#blockCount -= count;
    this.#blocks[end >>> CHUNK_BITS]?.fill(0, end & CHUNK_MASK);
  }

  /** Gives all blocks back; every row reads 0 again. */
  clear(): void {
    this.truncate(0);
  }
}
