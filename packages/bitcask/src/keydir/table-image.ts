/**
 * The tables of a keydir, taken apart for a file and put together again: numbers, and blocks of memory.
 * Both sides go through the same steps in the same order; what they mean is told by
 * docs/formats/index-image.md.
 *
 * Numbers are there at once. The memory of a block stays in the file until somebody needs it, and comes
 * piece by piece; see `image-block.ts`.
 */
import { ImageBlock, type PieceSource } from "./image-block.js";

/** Memory as it goes into the file, and how much of it is read back at once. */
export interface SavedBlock {
  readonly bytes: Uint8Array;
  readonly pieceBytes: number;
}

/** Takes a keydir's tables. The blocks are views: valid until the keydir changes. */
export class TableWriter {
  readonly numbers: number[] = [];
  readonly blocks: SavedBlock[] = [];

  /** Numbers up to 2^53, of either sign. */
  number(...values: readonly number[]): void {
    for (const value of values) this.numbers.push(value);
  }

  block(bytes: Uint8Array, pieceBytes: number): void {
    this.blocks.push({ bytes, pieceBytes });
  }
}

/** Gives the numbers back, and blocks that read themselves when they are needed. */
export class TableReader {
  readonly #blocks: ImageBlock[] = [];
  readonly #numbers: Float64Array;
  readonly #source: PieceSource;
  #next: number;
  #pieceCount = 0;
  #position = 0;

  /** @param from index of the first number that is the tables' */
  constructor(numbers: Float64Array, from: number, source: PieceSource) {
    this.#numbers = numbers;
    this.#next = from;
    this.#source = source;
  }

  /** @throws RangeError when there are no more */
  number(): number {
    const value = this.#numbers[this.#next++];
    if (value === undefined) throw new RangeError("the image has too few numbers");
    return value;
  }

  /** A number that sizes memory or a loop. @throws RangeError when it makes no sense */
  count(most: number, least = 0): number {
    const value = this.number();
    if (Number.isInteger(value) && value >= least && value <= most) return value;
    throw new RangeError(`a count in the image is ${value}`);
  }

  /** The next block. Sizes are those that it was written with. */
  block(bytes: number, pieceBytes: number): ImageBlock {
    const position = this.#position;
    const firstPiece = this.#pieceCount;
    const block = new ImageBlock(this.#source, { position, firstPiece, bytes, pieceBytes });
    this.#position += bytes;
    this.#pieceCount += block.pieceCount;
    this.#blocks.push(block);
    return block;
  }

  get isAtEnd(): boolean {
    return this.#next === this.#numbers.length;
  }

  /** Bytes of each piece of the blocks so far, in the order of the file. */
  pieceSizes(): Float64Array {
    const sizes = new Float64Array(this.#pieceCount);
    for (const block of this.#blocks) block.listSizes(sizes);
    return sizes;
  }

  /** Bytes of the blocks so far. */
  get blockBytes(): number {
    return this.#position;
  }
}

/** The first `count` elements of a typed array as bytes, in the same memory. */
export function bytesOf(
  array: Int32Array | Float64Array,
  count: number = array.length,
): Uint8Array {
  return new Uint8Array(array.buffer, array.byteOffset, count * array.BYTES_PER_ELEMENT);
}
