/**
 * Hashes keys with xxhash-wasm. Its module starts loading asynchronously at the first key.
 * `xxh64.ts` computes the same hashes until it has loaded, for short hash tags, and where there is
 * no WebAssembly.
 */

import xxhash from "xxhash-wasm";
import type { U64 } from "./u64.js";
import { xxh64 } from "./xxh64.js";

/**
 * The module's memory grows to fit its largest input and never shrinks. Inputs up to this size need
 * no growth.
 */
const MAX_WASM_BYTES = 65_536;
/**
 * For a hash tag shorter than this, hashing in JavaScript is faster than creating a view for
 * WebAssembly.
 */
const MIN_VIEW_BYTES = 32;

export class KeyHasher {
  readonly #halves = new DataView(new ArrayBuffer(8));
  #wasm: ((bytes: Uint8Array) => bigint) | undefined;
  #loading: Promise<boolean> | undefined;

  /** Resolves with whether WebAssembly is used from now on. */
  load(): Promise<boolean> {
    this.#loading ??= xxhash().then(
      (module) => {
        this.#wasm = (bytes) => module.h64Raw(bytes);
        return true;
      },
      () => false,
    );
    return this.#loading;
  }

  /** XXH64 of `bytes[from..to)` with seed 0. */
  hash(bytes: Uint8Array, from: number, to: number, into: U64): U64 {
    const isWhole = to - from === bytes.length;
    const suitsWasm = to - from <= MAX_WASM_BYTES && (isWhole || to - from >= MIN_VIEW_BYTES);
    if (this.#wasm === undefined || !suitsWasm) {
      void this.load();
      return xxh64(bytes, from, to, 0, into);
    }
    const part = isWhole ? bytes : bytes.subarray(from, to);
    this.#halves.setBigUint64(0, this.#wasm(part));
    return into.setHalves(this.#halves.getInt32(0), this.#halves.getInt32(4));
  }
}
