/**
 * A copy-on-write snapshot of the tables of the in-memory key index. It lets the index be saved to a
 * file, block by block, while writes continue.
 *
 * Invariant: a table calls {@link FrozenTables.preserve} before it overwrites saved memory.
 */
import type { SavedBlock } from "./table-image.js";

const PAGE_BYTES = 1024;
/** Copies share allocations of this size, per block. */
const POOL_BYTES = 16 * PAGE_BYTES;

interface FrozenBlock extends SavedBlock {
  /** The original contents of changed pages, by page number. */
  readonly pages: (Uint8Array | undefined)[];
  pool: Uint8Array;
  copiedBytes: number;
}

const EMPTY = new Uint8Array(0);

export class FrozenTables {
  /** The memory that copies take now. */
  copiedBytes = 0;
  readonly #maxCopiedBytes: number;
  readonly #unread = new Map<ArrayBufferLike, FrozenBlock>();

  /** @param blocks each must begin at the start of its own buffer */
  constructor(blocks: readonly SavedBlock[], maxCopiedBytes: number) {
    this.#maxCopiedBytes = maxCopiedBytes;
    for (const block of blocks) {
      this.#unread.set(block.bytes.buffer, { ...block, pages: [], pool: EMPTY, copiedBytes: 0 });
    }
  }

  /**
   * Copies the pages of `count` elements from `from` on, before they are overwritten. If the copies
   * exceed the memory limit, the whole snapshot is released.
   */
  preserve(memory: Int32Array | Float64Array, from: number, count: number): void {
    const block = this.#unread.get(memory.buffer);
    if (block === undefined) return;
    const start = from * memory.BYTES_PER_ELEMENT;
    const end = Math.min(block.bytes.length, start + count * memory.BYTES_PER_ELEMENT);
    for (let page = Math.floor(start / PAGE_BYTES); page * PAGE_BYTES < end; page++) {
      block.pages[page] ??= this.#copy(block, page * PAGE_BYTES);
    }
    if (this.copiedBytes > this.#maxCopiedBytes) this.release();
  }

  /** Copies a block's original contents, and stops tracking it. @throws Error once released */
  take({ bytes }: SavedBlock, into: Uint8Array): void {
    const block = this.#unread.get(bytes.buffer);
    if (block === undefined) throw new Error("the view of the index was released");
    this.#unread.delete(bytes.buffer);
    this.copiedBytes -= block.copiedBytes;
    into.set(bytes);
    for (const [page, copy] of block.pages.entries()) {
      if (copy !== undefined) into.set(copy, page * PAGE_BYTES);
    }
  }

  release(): void {
    this.#unread.clear();
    this.copiedBytes = 0;
  }

  #copy(block: FrozenBlock, at: number): Uint8Array {
    if (block.pool.length === 0) {
      block.pool = new Uint8Array(POOL_BYTES);
      block.copiedBytes += POOL_BYTES;
      this.copiedBytes += POOL_BYTES;
    }
    const page = block.bytes.subarray(at, at + PAGE_BYTES);
    const copy = block.pool.subarray(0, page.length);
    copy.set(page);
    block.pool = block.pool.subarray(PAGE_BYTES);
    return copy;
  }
}
