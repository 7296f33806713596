import { ByteView } from "../../../files/format/byte-view.js";
import { BLOCK_HEADER_BYTES } from "../../../files/format/run-format.js";
import { BlockReader } from "./block-reader.js";
import type { Run, Tier } from "./run.js";

const EMPTY = ByteView.allocate(0);

/**
 * Reads all entries of a *tier*, a sequence of sorted index files (*runs*), for compaction. It uses
 * large asynchronous reads, and bypasses the block cache and the files' index blocks.
 */
export class TierScanner {
  readonly entry: BlockReader = new BlockReader();
  readonly #tier: Tier;
  #runIndex = 0;
  #memory = EMPTY;
  /** The file offset of the buffer. */
  #start = 0;
  /** The unread part of the buffer. */
  #at = 0;
  #end = 0;

  constructor(tier: Tier) {
    this.#tier = tier;
  }

  /** Checks every block of a run. @throws BitcaskError */
  static async verify(run: Run): Promise<void> {
    const scanner = new TierScanner([run]);
    await run.load();
    while (await scanner.#read(run, run.info.bytes - run.info.tailBytes)) {
      while (scanner.#takeBlock() >= 0);
    }
  }

  /** Goes to the next entry if it is buffered. Otherwise the caller awaits `refill`. */
  next(): boolean {
    if (this.entry.next()) return true;
    const base = this.#takeBlock();
    return base >= 0 && this.entry.open(this.#memory.view, base).next();
  }

  /** Reads on and goes to the next entry. @returns false at the end of the tier */
  async refill(): Promise<boolean> {
    for (; this.#runIndex < this.#tier.length; this.#runIndex++) {
      const run = this.#tier[this.#runIndex] as Run;
      await run.load();
      while (await this.#read(run, run.tail.dataBytes)) if (this.next()) return true;
      this.#start = 0;
      this.#at = 0;
      this.#end = 0;
    }
    return false;
  }

  /** The bytes that must be buffered to make progress with the next block. */
  #neededBytes(run: Run): number {
    if (this.#end - this.#at < BLOCK_HEADER_BYTES) return BLOCK_HEADER_BYTES;
    return run.tail.seal.sizeAt(this.#memory, this.#at);
  }

  /** @returns where the next block starts, or -1 if it is not buffered */
  #takeBlock(): number {
    const run = this.#tier[this.#runIndex] as Run;
    const at = this.#at;
    const size = this.#neededBytes(run);
    if (at + size > this.#end) return -1;
    run.unseal(this.#memory, at, size, this.#start + at);
    this.#at += size;
    return at;
  }

  async #read(run: Run, endOffset: number): Promise<boolean> {
    const offset = this.#start + this.#at;
    const left = endOffset - offset;
    if (left === 0) return false;
    const needed = this.#neededBytes(run);
    if (needed > left) throw run.files.damage(run.info.id, "a block has an invalid length", offset);
    const size = Math.min(left, Math.max(needed, run.files.options.sizes.bufferBytes));
    if (size > this.#memory.bytes.length) this.#memory = new ByteView(Buffer.allocUnsafe(size));
    await run.files.read(run.info.id, offset, this.#memory.bytes.subarray(0, size));
    this.#start = offset;
    this.#at = 0;
    this.#end = size;
    return true;
  }
}
