import { expect, test } from "vitest";
import { SeededRandom } from "../../testing/index.js";
import { createLocation } from "../location.js";
import { Keydir } from "./keydir.js";

/** The keys as the order has them, by way of its sorting. */
function sorted(keys: readonly Buffer[]): Buffer[] {
  const keydir = new Keydir({ random: new SeededRandom(1) });
  for (const [index, key] of keys.entries()) {
    keydir.set(key, Object.assign(createLocation(), { fileId: 1, sequence: index + 1, size: 30 }));
  }
  const cursor = keydir.cursor();
  const found: Buffer[] = [];
  while (cursor.next()) found.push(Buffer.from(cursor.key()));
  return found;
}

function inOrder(keys: readonly Buffer[]): Buffer[] {
  return [...keys].sort((a, b) => Buffer.compare(a, b));
}

test("keys that differ around a word boundary are distinguished, at any common prefix length", () => {
  // The least key decides where heads are cut, the greatest how coarsely.
  for (const least of ["0000000000001000", "0000000000fff000", "000000001234f000"]) {
    const keys = [Buffer.from(least, "hex"), Buffer.from("ffffffffffffffff", "hex")];
    // So many that they are no short run, which is sorted otherwise.
    for (let pair = 0; pair < 4000; pair++) {
      const word = 7919 * (1 + Math.floor(pair / 20));
      const [before, after] = [Buffer.alloc(8), Buffer.alloc(8)];
      before.writeUInt32BE(word);
      before.writeUInt32BE(0xffff_f000 + (pair % 20), 4);
      after.writeUInt32BE(word + 1);
      after.writeUInt32BE(pair % 20, 4);
      keys.push(after, before);
    }
    expect(sorted(keys)).toEqual(inOrder(keys));
  }
});

test("keys that lie close together are sorted like any others", () => {
  const random = new SeededRandom(5);
  for (const bytes of [1, 2, 4, 6, 9]) {
    const keys = new Map<string, Buffer>();
    for (let index = 0; index < 3000; index++) {
      const end = Buffer.from(Array.from({ length: bytes }, () => random.nextInt(256)));
      const key = Buffer.concat([Buffer.from("user:00"), end]);
      keys.set(key.toString("hex"), key);
    }
    expect(sorted([...keys.values()])).toEqual(inOrder([...keys.values()]));
  }
});

test("keys of all lengths are sorted, wherever they first differ", () => {
  // Zero bytes look like the padding of a shorter key.
  for (const filler of [0, 0x80]) {
    const keys: Buffer[] = [];
    for (let length = 40; length > 0; length--) {
      keys.push(Buffer.alloc(length, filler));
      for (let at = 0; at < length; at++)
        keys.push(Buffer.alloc(length, filler).fill(1, at, at + 1));
    }
    expect(sorted(keys)).toEqual(inOrder(keys));
  }
});
