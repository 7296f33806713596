import { markAsUntransferable } from "node:worker_threads";
import { ByteView } from "../../files/format/byte-view.js";

const SLAB_BYTES = 16 * 1024;
/** Allocations above this size come from a slab of `LARGE_SLAB_BYTES`. */
const MAX_SMALL_BYTES = 2048;
const LARGE_SLAB_BYTES = 64 * 1024;
/** V8 collects young buffers once they add up to 32 MiB. */
const SLABS_PER_COLLECTION = (32 * 1024 * 1024) / LARGE_SLAB_BYTES;
/** Larger records get memory of their own. */
export const MAX_SLAB_RECORD_BYTES = 16 * 1024;

/** Just below 32 MiB, the largest block to which glibc adapts its thresholds. */
const PRIMING_BYTES = 31 * 1024 * 1024;

/** Counts for all stores of this thread, since they share the allocator. */
let largeSlabCount = 0;

/**
 * A bump allocator for the records and values that reads return. It carves them out of shared buffers,
 * called *slabs*, which is much cheaper than allocating a buffer for each.
 *
 * The values in a slab belong to different callers, so a program gets copies unless it asks for
 * `pooledBuffers`. A value that it then retains keeps its whole slab alive: 16 KiB, or 64 KiB for a
 * value over 2 KiB.
 */
export class ReadSlab {
  #small = new Slab(SLAB_BYTES);
  #large: Slab | undefined;
  #current = this.#small;
  readonly #keepFreedMemory: boolean;

  constructor(options = { keepFreedMemory: false }) {
    this.#keepFreedMemory = options.keepFreedMemory;
  }

  /** The slab in which the last call of `claim` reserved its bytes. */
  get source(): ByteView {
    return this.#current.source;
  }

  /** Reserves `bytes` bytes, at most {@link MAX_SLAB_RECORD_BYTES}. @returns their offset */
  claim(bytes: number): number {
    const slab = this.#slabFor(bytes);
    if (slab !== this.#current) this.#current = slab;
    const at = slab.next;
    // Claims are whole words, because `copyOfWords` copies words.
    slab.next = at + ((bytes + 3) & ~3);
    return at;
  }

  /** A copy in a slab, or in memory of its own if it is too large for one. */
  copyOf(bytes: Uint8Array): Uint8Array {
    const size = bytes.length;
    if (size > MAX_SLAB_RECORD_BYTES) return new Uint8Array(bytes);
    const at = this.claim(size);
    const copy = new Uint8Array(this.#current.source.buffer, at, size);
    copy.set(bytes);
    return copy;
  }

  /**
   * Copies from word `from` of `words` on. The last word is read as a whole.
   * @param size in bytes, at most {@link MAX_SLAB_RECORD_BYTES}
   */
  copyOfWords(words: Int32Array, from: number, size: number): Uint8Array {
    const at = this.claim(size);
    const { source, words: target } = this.#current;
    const count = (size + 3) >>> 2;
    const to = at >>> 2;
    for (let index = 0; index < count; index++) target[to + index] = words[from + index] as number;
    return new Uint8Array(source.buffer, at, size);
  }

  #slabFor(bytes: number): Slab {
    if (bytes <= MAX_SMALL_BYTES) {
      if (this.#small.next + bytes > SLAB_BYTES) this.#small = new Slab(SLAB_BYTES);
      return this.#small;
    }
    if (this.#large === undefined || this.#large.next + bytes > LARGE_SLAB_BYTES) {
      this.#large = new Slab(LARGE_SLAB_BYTES);
      if (this.#keepFreedMemory && ++largeSlabCount === SLABS_PER_COLLECTION) keepFreedMemory();
    }
    return this.#large;
  }
}

/**
 * Makes glibc keep freed memory, by allocating one large block that is never used.
 *
 * A garbage collection frees hundreds of slabs at once. If glibc returns them to the kernel, new slabs
 * cause a page fault for each page, which halves the read rate. But after glibc has freed a large
 * block, it keeps up to twice that size for the process (mallopt(3), `M_MMAP_THRESHOLD`). The next
 * garbage collection frees this block, and so raises that threshold.
 */
function keepFreedMemory(): void {
  try {
    Buffer.allocUnsafeSlow(PRIMING_BYTES);
  } catch {
    // Address space is short. Reads work without this optimization.
  }
}

class Slab {
  readonly source: ByteView;
  readonly words: Int32Array;
  next = 0;

  constructor(bytes: number) {
    this.source = ByteView.allocate(bytes);
    const { buffer } = this.source;
    // Transferring the buffer would detach all other values in the slab, and its unused space.
    markAsUntransferable(buffer);
    this.words = new Int32Array(buffer, 0, bytes >>> 2);
  }
}
