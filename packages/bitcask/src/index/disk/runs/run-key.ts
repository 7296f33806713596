import type { KeyWords } from "../../keys/key-words.js";

/**
 * A reusable, growable key buffer. It stores the key as big-endian 32-bit words for fast comparison.
 */
export class RunKey implements KeyWords {
  words: Int32Array = new Int32Array(16);
  length = 0;
  wordCount = 0;

  /** Sets the length in bytes and keeps the words. */
  resize(length: number): Int32Array {
    this.length = length;
    this.wordCount = (length + 3) >>> 2;
    if (this.wordCount > this.words.length) this.#grow();
    return this.words;
  }

  copy(key: KeyWords): this {
    const words = this.resize(key.length);
    for (let index = 0; index < key.wordCount; index++) words[index] = key.words[index] as number;
    return this;
  }

  setBytes(bytes: Uint8Array, start = 0, length = bytes.length): this {
    const words = this.resize(length);
    let word = 0;
    for (let at = 0; at < length; at++) {
      word = (word << 8) | (bytes[start + at] as number);
      if ((at & 3) === 3) words[at >>> 2] = word;
    }
    if (length & 3) words[length >>> 2] = word << (-length << 3);
    return this;
  }

  #grow(): void {
    const words = new Int32Array(Math.max(this.wordCount, 2 * this.words.length));
    words.set(this.words);
    this.words = words;
  }
}
