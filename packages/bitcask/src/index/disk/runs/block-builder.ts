import { ByteView } from "../../../files/format/byte-view.js";
import { BLOCK_HEADER_BYTES } from "../../../files/format/run-format.js";
import type { KeyWords } from "../../keys/key-words.js";
import { Header, LONG_KEY } from "./block-reader.js";
import { expiryOf, Tag } from "./entry-value.js";
import { RunKey } from "./run-key.js";

/**
 * Builds the blocks of a sorted index file from entries in ascending order. As in LevelDB, keys are
 * prefix-compressed, and periodic *restart* entries store their full key to allow a binary search.
 */
export class BlockBuilder {
  readonly lastKey: RunKey = new RunKey();
  /** The earliest expiry in the current block; Infinity for none. */
  earliestExpiry = Infinity;
  readonly #targetBytes: number;
  readonly #restartInterval: number;
  readonly #restarts: number[] = [];
  #restartCount = 0;
  #memory = new ByteView(Buffer.allocUnsafe(256));
  #at = BLOCK_HEADER_BYTES;
  #maxBytes = 0;
  #untilRestart = 0;
  /** Where the last restart entry ends. */
  #restartEnd = 0;

  constructor(targetBytes: number, restartInterval: number) {
    this.#targetBytes = targetBytes;
    this.#restartInterval = restartInterval;
  }

  /** Appends `key` with the encoded value at `valueAt`. @returns false if the block is full */
  add(key: KeyWords, source: DataView, valueAt: number): boolean {
    const { words, length, wordCount } = key;
    const at = this.#at;
    const isFirst = at === BLOCK_HEADER_BYTES;
    let last = this.lastKey.words;
    const maxShared = isFirst ? 0 : Math.min(length, this.lastKey.length) >> 2;
    let shared = 0;
    while (shared < maxShared && words[shared] === last[shared]) shared++;
    // A long common prefix is repeated less often, so that it takes at most half of the block.
    const isRestart = isFirst || (this.#untilRestart <= 0 && 4 * shared <= at - this.#restartEnd);
    if (isRestart) shared = 0;
    const tag = source.getUint8(valueAt);
    const origin = at + (length < LONG_KEY ? Header.ShortBytes : Header.LongBytes) - 4 * shared;
    const end = origin + length + (tag & Tag.SizeMask);
    const needed = end + 4 * this.#restartCount + 8;
    if (isFirst) this.#maxBytes = Math.max(this.#targetBytes, needed + (needed >> 1));
    else if (needed > this.#maxBytes) return false;
    if (needed > this.#memory.bytes.length) this.#grow(needed);

    const { view } = this.#memory;
    if (length < LONG_KEY) {
      view.setUint16(at, length | (shared << 8), true);
    } else {
      view.setInt32(at, LONG_KEY | (shared << 8), true);
      view.setInt32(at + 3, length, true);
    }
    last = this.lastKey.resize(length);
    for (let index = shared; index < wordCount; index++) {
      const word = words[index] as number;
      last[index] = word;
      view.setInt32(origin + 4 * index, word);
    }
    for (let to = origin + length, from = valueAt; to < end; to += 4, from += 4) {
      view.setInt32(to, source.getInt32(from, true), true);
    }
    if (tag & Tag.Expires)
      this.earliestExpiry = Math.min(this.earliestExpiry, expiryOf(source, valueAt));
    if (isRestart) {
      this.#restarts[this.#restartCount++] = at;
      this.#untilRestart = this.#restartInterval;
      this.#restartEnd = end;
    }
    this.#untilRestart--;
    this.#at = end;
    return true;
  }

  /** Ends the block. @returns its bytes with the header unset, valid until the next `add` */
  finish(): Uint8Array {
    const { view, buffer, byteOffset } = this.#memory;
    let at = this.#at;
    for (let index = 0; index < this.#restartCount; index++, at += 4) {
      view.setInt32(at, this.#restarts[index] as number, true);
    }
    view.setInt32(at, this.#restartCount, true);
    this.#at = BLOCK_HEADER_BYTES;
    this.#restartCount = 0;
    this.earliestExpiry = Infinity;
    return new Uint8Array(buffer, byteOffset, at + 4);
  }

  #grow(bytes: number): void {
    this.#memory = new ByteView(Buffer.concat([this.#memory.bytes], 2 * bytes));
  }
}
