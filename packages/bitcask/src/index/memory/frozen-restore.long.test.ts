import assert from "node:assert/strict";
import { test } from "vitest";
import { SeededRandom, seedFrom } from "../../testing/index.js";
import type { IndexSnapshot } from "../key-index.js";
import { createLocation } from "../location.js";
import { TableReader, TableWriter } from "../tables/table-image.js";
import { Keydir } from "./keydir.js";

const SEED = seedFrom(process.env, 1);
const KEYS = 40_000;

const keyOf = (number: number): string =>
  String(number).padEnd(number % 4 ? 20 + (number % 500) : 8, "-");

/** An index, and the sequence number that each of its keys should have. */
class Subject {
  readonly #random = new SeededRandom(SEED);
  #keydir = new Keydir({ random: this.#random });
  #model = new Map<number, number>();
  #snapshot: IndexSnapshot | undefined;

  /** Writes within a moving range of keys, so that leaves fill up while they hold deleted keys. */
  write(count: number): void {
    const random = this.#random;
    const from = random.nextInt(KEYS);
    const deletedPercent = 10 + random.nextInt(50);
    this.#snapshot?.release();
    this.#snapshot = random.nextInt(3) === 0 ? this.#keydir.snapshot() : undefined;
    for (let done = 0; done < count; done++) {
      const number = from + random.nextInt(KEYS);
      const sequence = this.#keydir.highestSequence + 1;
      if (random.nextInt(100) < deletedPercent) {
        this.#keydir.delete(keyOf(number), sequence);
        this.#model.delete(number);
      } else {
        this.#keydir.set(keyOf(number), { ...createLocation(), fileId: 1, size: 30, sequence });
        this.#model.set(number, sequence);
      }
    }
  }

  addKeys(count: number): void {
    for (let done = 0; done < count; done++) {
      const number = this.#random.nextInt(2 * KEYS);
      const sequence = this.#keydir.highestSequence + 1;
      this.#keydir.set(keyOf(number), { ...createLocation(), fileId: 1, size: 30, sequence });
      this.#model.set(number, sequence);
    }
  }

  /** Saves the index beside further writes, and goes on with what was saved. */
  crash(): void {
    const tables = new TableWriter();
    const frozen = this.#keydir.image.freeze(tables, Number.POSITIVE_INFINITY);
    const saved = new Map(this.#model);
    this.write(2_000);
    const blocks = tables.blocks.map((block) => {
      const bytes = Buffer.alloc(block.bytes.length);
      frozen.take(block, bytes);
      return bytes;
    });
    const bytes = Buffer.concat(blocks);
    const reader = new TableReader(Float64Array.from(tables.numbers), 0, {
      read: (into, position) => into.set(bytes.subarray(position, position + into.length)),
    });
    this.#keydir = new Keydir({ random: this.#random });
    this.#model = saved;
    this.#keydir.restore(reader);
    for (const _step of this.#keydir.image.restoreFrozen(reader));
  }

  /** Loads the rest of the image between writes and attempts to shrink. */
  loadRest(): void {
    for (const _step of this.#keydir.image.readRest()) {
      this.write(2);
      this.#keydir.image.shrink();
    }
  }

  shrink(): void {
    for (const _step of this.#keydir.image.readRest());
    assert.ok(this.#keydir.image.shrink());
  }

  check(): void {
    const found = createLocation();
    assert.equal(this.#keydir.size, this.#model.size);
    for (const [number, sequence] of this.#model) {
      assert.ok(this.#keydir.get(keyOf(number), found), `key ${number} is missing`);
      assert.equal(found.sequence, sequence);
    }
  }

  /** No record may be left over that neither a key nor the free list owns. */
  checkEmptying(): void {
    this.#snapshot?.release();
    for (const number of this.#model.keys()) {
      this.#keydir.delete(keyOf(number), this.#keydir.highestSequence + 1);
    }
    this.#model.clear();
    this.shrink();
    assert.equal(this.#keydir.usedBytes, 0);
  }
}

test(`an index that is saved during writes restores whole, TITAN_SEED=${SEED}`, () => {
  const subject = new Subject();
  for (let round = 1; round <= 40; round++) {
    subject.write(8_000);
    subject.addKeys(4_000);
    subject.crash();
    if (round % 2 === 0) subject.loadRest();
    subject.write(500);
    if (round % 3 === 0) subject.shrink();
    subject.check();
    if (round % 10 === 0) subject.checkEmptying();
  }
});
