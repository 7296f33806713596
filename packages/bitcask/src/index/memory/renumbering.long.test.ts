import assert from "node:assert/strict";
import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../testing/index.js";
import { createLocation, type Location } from "../location.js";
import { TableReader, TableWriter } from "../tables/table-image.js";
import { Keydir } from "./keydir.js";

type Model = Map<string, Location>;

const toBytes = (key: string): Uint8Array => Buffer.from(key, "latin1");
/** Each character of a key is one byte. */
const byBytes = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

/** Keys that fit their record and keys that do not, up to the longest there are. */
function randomKey(random: SeededRandom): string {
  const number = random.nextInt(30_000);
  if (number === 0) return "";
  const head = ((number * 7919) % 30_000).toString(36);
  if (number % 10_000 === 1) return head + "x".repeat(70_000 + number);
  return head + "y".repeat(number % 3 === 0 ? number % 50 : 0);
}

/** A keydir, and what it should hold. */
class Subject {
  readonly random: SeededRandom;
  readonly model: Model = new Map();
  keydir: Keydir;
  sequence = 0;
  /** No piece of the image can be had any more. */
  isImageClosed = false;

  constructor(seed: number, ordered = true) {
    this.random = new SeededRandom(seed);
    this.keydir = new Keydir({ random: this.random }, { ordered });
  }

  /** Fresh keys, overwrites and deletions; a third of what is written expires. */
  write(count: number): void {
    for (let done = 0; done < count; done++) {
      const key = randomKey(this.random);
      if (this.random.nextInt(3) === 0) this.delete(key);
      else this.set(key);
    }
  }

  set(key: string): void {
    const sequence = ++this.sequence;
    const expiresAt = this.random.nextInt(3) === 0 ? 1 + this.random.nextInt(2 ** 32) * 1000 : 0;
    const place = { fileId: sequence % 7, position: sequence * 2 ** 20, size: sequence % 1000 };
    const location = { ...createLocation(), ...place, sequence, expiresAt };
    this.keydir.set(toBytes(key), location);
    this.model.set(key, location);
  }

  delete(key: string): void {
    const was = this.keydir.delete(toBytes(key), ++this.sequence);
    assert.equal(was, this.model.delete(key) ? "location" : "none");
  }

  /** Closes the keydir and opens it again, without a file between. */
  reopen(): void {
    for (const _step of this.keydir.tables.prepare());
    const image = new TableWriter();
    this.keydir.save(image);
    const bytes = Buffer.concat(image.blocks.map((block) => block.bytes));
    const source = {
      read: (into: Uint8Array, position: number) => {
        if (this.isImageClosed) throw new Error("the image has been closed");
        into.set(bytes.subarray(position).subarray(0, into.length));
      },
    };
    const ordered = image.numbers[3] === 1;
    this.keydir = new Keydir({ random: this.random }, { ordered });
    const reader = new TableReader(Float64Array.from(image.numbers), 0, source);
    expect(this.keydir.restore(reader)).toBe(true);
    expect(reader.isAtEnd).toBe(true);
    expect(reader.blockBytes).toBe(bytes.length);
  }

  check(): void {
    const { keydir, model } = this;
    assert.equal(keydir.size, model.size);
    const out = createLocation();
    for (const [key, location] of model) {
      assert.equal(keydir.get(toBytes(key), out), true);
      assert.deepEqual(out, { ...location, isNewest: true });
    }
    for (let miss = 0; miss < 500; miss++) {
      const key = randomKey(this.random);
      assert.equal(keydir.has(toBytes(key)), model.has(key));
    }
  }

  checkScans(): void {
    const keys = [...this.model.keys()].sort(byBytes);
    for (const reverse of [false, true]) {
      const seen: string[] = [];
      const cursor = this.keydir.cursor({ reverse });
      while (cursor.next()) seen.push(Buffer.from(cursor.key()).toString("latin1"));
      assert.deepEqual(seen, reverse ? [...keys].reverse() : keys);
    }
  }
}

describe("a keydir that was saved and restored", () => {
  const seed = Number(process.env["TITAN_SEED"] ?? 1);
  process.stdout.write(`TITAN_SEED=${seed}\n`);

  test("keeps its keys in order and accepts writes, through several saves", () => {
    const subject = new Subject(seed);
    for (const writes of [0, 10, 60_000, 0, 20_000, 300]) {
      subject.write(writes);
      subject.reopen();
      subject.checkScans();
      subject.check();
    }
  });

  test("keeps its keys if it is unordered", () => {
    const subject = new Subject(seed, false);
    subject.write(20_000);
    subject.reopen();
    subject.check();
    subject.write(2000);
    subject.check();
  });

  test("retains no snapshots or old versions from before the save", () => {
    const subject = new Subject(seed);
    subject.write(5000);
    const snapshot = subject.keydir.snapshot();
    subject.write(10_000);
    subject.reopen();
    expect(snapshot.isOpen).toBe(false);
    expect(subject.keydir.stats()).toMatchObject({ keptVersions: 0, openSnapshots: 0 });
    subject.checkScans();
    subject.check();
  });

  test("takes no memory for records of keys that were deleted", () => {
    const subject = new Subject(seed);
    const keys = Array.from({ length: 100_000 }, (_, index) => `key ${(index * 7919) % 100_000}`);
    for (const key of keys) subject.set(key);
    for (const key of keys.slice(100)) subject.delete(key);
    const before = subject.keydir.stats().bytes;
    subject.reopen();
    // Four chunks of records, 40 bytes each, were needed; now it is one, which begins small.
    expect(subject.keydir.stats().bytes).toBeLessThan(before - 3.9 * 32_768 * 40);
    subject.checkScans();
    for (const key of keys.slice(0, 100)) subject.delete(key);
    subject.reopen();
    expect([...subject.model]).toEqual([]);
    subject.checkScans();
    subject.write(1000);
    subject.checkScans();
    subject.check();
  });

  test("does not confuse the suffixes of existing, deleted and new long keys", () => {
    const subject = new Subject(seed);
    const keys = Array.from({ length: 50_000 }, (_, index) => {
      return `${"a key of a hundred bytes ".repeat(3)}${String((index * 7919) % 50_000).padStart(25)}`;
    });
    for (const key of keys.slice(0, 40_000)) subject.set(key);
    subject.reopen();
    for (const key of keys.slice(100, 39_000)) subject.delete(key);
    for (const key of keys.slice(30_000)) subject.set(key);
    subject.check();
    subject.checkScans();
  });

  test("no longer needs its image once fully loaded, despite concurrent deletes and writes", () => {
    const keys = Array.from({ length: 40_000 }, (_, index) => `${(index * 7919) % 40_000}`);
    const inOrder = [...keys].sort(byBytes);
    const reopened = (): Subject => {
      const subject = new Subject(seed);
      for (const key of keys) subject.set(key);
      subject.reopen();
      return subject;
    };
    const steps = [...reopened().keydir.tables.readRest()].length;
    // Leaves come last.
    for (let before = steps - 12; before < steps; before++) {
      const subject = reopened();
      const reading = subject.keydir.tables.readRest();
      for (let step = 0; step < before; step++) reading.next();
      // Some leaves are joined, and others divided.
      for (const key of inOrder.slice(0, 15_000)) subject.delete(key);
      for (let index = 0; index < 6000; index++) subject.set(`7 ${(index * 7919) % 6000}`);
      for (const _step of reading);
      subject.isImageClosed = true;
      subject.checkScans();
    }
  });

  test("keeps its keys if it is asked to shrink at any step of loading its image", () => {
    const keys = Array.from({ length: 40_000 }, (_, index) => `${index}`.padStart(20, "0"));
    const reopened = (): Subject => {
      const subject = new Subject(seed);
      for (const key of keys) subject.set(key);
      subject.reopen();
      return subject;
    };
    const steps = [...reopened().keydir.tables.readRest()].length;
    for (let before = 0; before <= steps; before++) {
      const subject = reopened();
      const reading = subject.keydir.tables.readRest();
      // A few deletions leave most of the hash table unread.
      for (const key of keys.slice(0, 2)) subject.delete(key);
      for (let step = 0; step < before; step++) reading.next();
      subject.keydir.image.shrink();
      for (const _step of reading);
      subject.check();
      expect(subject.keydir.image.shrink()).toBe(true);
    }
  });

  test("stores adjacent keys together, whatever their insertion order", () => {
    const subject = new Subject(seed);
    subject.write(50_000);
    for (const _step of subject.keydir.tables.prepare());
    const cursor = subject.keydir.cursor({
      onPrefetch: (ids, { from, to }) => {
        for (let at = from; at < to; at++) seen.push(ids[at] as number);
      },
    });
    const seen: number[] = [];
    while (cursor.next());
    expect(seen).toEqual(Array.from({ length: subject.model.size }, (_, index) => index + 1));
  });
});
