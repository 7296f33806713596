/**
 * Serializes the tables of the *keydir* (the in-memory key index) to an *image* file, and restores
 * them. A table is saved as a sequence of numbers and *blocks* of raw memory, and must read them back
 * in the same order. docs/formats/index-image.md describes their meaning.
 *
 * The numbers are loaded at once. A block is loaded lazily in fixed-size *pieces*, like the pages of a
 * memory-mapped file.
 *
 * Invariant: a table calls `need` before it reads or changes any part of a piece. Loading a piece never
 * overwrites what a table has appended after the end of its block.
 */

/** A block of memory for the file, and the size of the pieces in which it is read back. */
export interface SavedBlock {
  readonly bytes: Uint8Array;
  readonly pieceBytes: number;
}

/**
 * Collects the numbers and blocks of a keydir's tables. The blocks are views, valid only until the
 * keydir changes.
 */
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

/** Reads the saved numbers in order, and returns blocks that are loaded lazily. */
export class TableReader {
  readonly #blocks: ImageBlock[] = [];
  readonly #numbers: Float64Array;
  readonly #source: PieceSource;
  #next: number;
  #pieceCount = 0;
  #position = 0;

  /** @param from the index of the first number that belongs to the tables */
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

  /**
   * Reads a number that sizes memory or a loop.
   * @throws RangeError unless it is an integer from `least` to `most`
   */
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

  get blockBytes(): number {
    return this.#position;
  }
}

/** Reads the pieces of an image. */
export interface PieceSource {
  /**
   * Fills `into` from `position`, which is relative to the first block, and verifies the checksum
   * of `piece`.
   * @throws if the piece is unreadable or damaged. The table is then unusable.
   */
  read(into: Uint8Array, position: number, piece: number): void;
}

interface BlockPlace {
  readonly position: number;
  /** Number of its first piece among those of all blocks. */
  readonly firstPiece: number;
  readonly bytes: number;
  readonly pieceBytes: number;
}

/** Bytes read in one step of reading a whole table, which takes about a millisecond. */
const STEP_BYTES = 256 * 1024;

/** The memory that a block is to be read into: at least as long as the block. */
type TableMemory = Int32Array | Float64Array;

/** Memory of a table that is still in the image. Each piece is read when it is first needed. */
export class ImageBlock {
  readonly #source: PieceSource;
  readonly #place: BlockPlace;
  /** 1 for each piece that has been read. */
  readonly #states: Uint8Array;
  #unreadCount: number;

  constructor(source: PieceSource, place: BlockPlace) {
    this.#source = source;
    this.#place = place;
    this.#unreadCount = Math.ceil(place.bytes / place.pieceBytes);
    this.#states = new Uint8Array(this.#unreadCount);
  }

  get pieceCount(): number {
    return this.#states.length;
  }

  /** Puts the bytes of each piece into `sizes`, at the pieces' numbers. */
  listSizes(sizes: Float64Array): void {
    const { firstPiece, pieceBytes } = this.#place;
    const last = this.pieceCount - 1;
    if (last < 0) return;
    sizes.fill(pieceBytes, firstPiece, firstPiece + last);
    sizes[firstPiece + last] = this.#sizeOf(last);
  }

  /** Loads a piece, unless it is already loaded or lies beyond the end of the block. */
  need(piece: number, memory: TableMemory): void {
    if (this.#states[piece] === 0) this.#read(piece, memory);
  }

  needAll(memory: TableMemory): void {
    for (let piece = 0; this.#unreadCount > 0; piece++) this.need(piece, memory);
  }

  /**
   * Loads all pieces, in steps. It calls `memory` for each piece, because the table may replace its
   * array between steps.
   */
  *readAll(memory: () => TableMemory | undefined): Generator<void> {
    const pieces = Math.ceil(STEP_BYTES / this.#place.pieceBytes);
    for (let piece = 0; this.#unreadCount > 0; piece++) {
      const into = memory();
      if (into === undefined) return;
      this.need(piece, into);
      if (piece % pieces === pieces - 1) yield;
    }
  }

  /** Returns the size of a piece. The last one may be shorter. */
  #sizeOf(piece: number): number {
    const { bytes, pieceBytes } = this.#place;
    return Math.min(pieceBytes, bytes - piece * pieceBytes);
  }

  #read(piece: number, { buffer, byteOffset }: TableMemory): void {
    const { position, firstPiece, pieceBytes } = this.#place;
    const from = piece * pieceBytes;
    const into = new Uint8Array(buffer, byteOffset + from, this.#sizeOf(piece));
    this.#source.read(into, position + from, firstPiece + piece);
    this.#states[piece] = 1;
    this.#unreadCount--;
  }
}

/** The blocks of a table whose memory is in chunks, one block for each of them. */
export class ImageBlocks {
  readonly #blocks: (ImageBlock | undefined)[] = [];

  set(chunk: number, block: ImageBlock): void {
    this.#blocks[chunk] = block;
  }

  /** Reads a piece of a chunk unless it has been read. */
  need(chunk: number, piece: number, memory: TableMemory): void {
    this.#blocks[chunk]?.need(piece, memory);
  }

  needAll(chunk: number, memory: TableMemory): void {
    this.#blocks[chunk]?.needAll(memory);
    this.#blocks[chunk] = undefined;
  }

  /** Reads all chunks, in steps. @param memoryOf see {@link ImageBlock.readAll} */
  *readAll(memoryOf: (chunk: number) => TableMemory | undefined): Generator<void> {
    for (const [chunk, block] of this.#blocks.entries()) {
      if (block === undefined) continue;
      yield* block.readAll(() => memoryOf(chunk));
      yield;
    }
  }
}
