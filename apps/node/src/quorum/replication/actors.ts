/**
 * Allocates the actor IDs under which this node writes to quorum keyspaces.
 *
 * Records use dotted version vectors: each value is identified by a *dot*, which is an actor and that
 * actor's counter. An *actor* is a node together with an *incarnation* number for its copy of one
 * record. A new dot implies knowledge of all the actor's earlier dots, so an actor may write only while
 * its copy has lost none of them. Peers receive a write before it is synced here, so a crash or a
 * failed disk write retires every actor of the node.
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

  /**
   * Invalidates all incarnations. The new range starts at a random 52-bit number, so that it does not
   * depend on what survived on disk.
   */
  retireAll(): void {
    this.#first = 1 + this.#random.nextInt(2 ** 20) * 2 ** 32 + this.#random.nextInt(2 ** 32);
    this.#next = this.#first;
  }

  /** Encodes the valid range. A clean stop saves it, so that a restart adds no actors to records. */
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
