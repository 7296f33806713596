/**
 * An actor is a node and an incarnation of its copy of one record. Its next dot covers all its
 * earlier ones, so it may write only while that copy has lost none of them. Peers receive a write
 * before it is synced here, so a crash or a failed disk write retires every actor of the node.
 */

import { ByteReader, ByteWriter, type Random } from "@titan/platform";

export class Actors {
  readonly #random: Random;
  /** Incarnations from `#first` up to but excluding `#next` are valid. */
  #first = 0;
  #next = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  isValid(incarnation: number): boolean {
    return incarnation >= this.#first && incarnation < this.#next;
  }

  create(): number {
    this.#next += 1;
    return this.#next - 1;
  }

  /** The new range starts at a random 52-bit number, so it does not depend on what the disk kept. */
  retireAll(): void {
    this.#first = 1 + this.#random.nextInt(2 ** 20) * 2 ** 32 + this.#random.nextInt(2 ** 32);
    this.#next = this.#first;
  }

  /** Saved at a clean stop, so that a restart does not enlarge contexts. */
  encode(): Uint8Array {
    const writer = new ByteWriter();
    writer.varint(this.#first);
    writer.varint(this.#next);
    return writer.finish();
  }

  restore(saved: Uint8Array): void {
    const reader = new ByteReader(saved);
    [this.#first, this.#next] = [reader.varint(), reader.varint()];
  }
}
