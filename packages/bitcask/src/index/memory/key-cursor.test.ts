import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { SeededRandom } from "../../testing/index.js";
import type { IndexSnapshot } from "../key-index.js";
import { type KeyWords, latin1OfWords } from "../keys/key-words.js";
import { createLocation } from "../location.js";
import { Keydir } from "./keydir.js";
import { Leaf } from "./leaf.js";
import { SampleCache } from "./leaf-samples.js";

const seed = Number(process.env["TITAN_SEED"] ?? 1);
/** They end at each byte of a word, and give keys that fit a record as well as longer ones. */
const HEADS = ["", "\0\0\0\0\0", "\xff\xfe", "posts#i#author#s:the-author"];
const time = { now: () => 2000, noteExpired: () => undefined };

/** A keydir of several leaves, beside the set of its visible keys. */
class Twins {
  readonly random = new SeededRandom(seed);
  readonly keydir = new Keydir({ random: this.random });
  readonly names = new Set<string>();
  #sequence = 0;

  constructor() {
    this.write(20_000, "set");
  }

  write(count: number, kind: "set" | "delete" | "expire"): void {
    for (let done = 0; done < count; done++) {
      const name = this.#head() + this.#tail();
      const [key, sequence] = [Buffer.from(name, "latin1"), ++this.#sequence];
      const expiresAt = kind === "expire" ? 1000 : 0;
      if (kind === "delete") this.keydir.delete(key, sequence);
      else this.keydir.set(key, { ...createLocation(), sequence, expiresAt });
      if (kind === "set") this.names.add(name);
      else this.names.delete(name);
    }
  }

  check(names: ReadonlySet<string> = this.names, snapshot?: IndexSnapshot): void {
    const sorted = [...names].sort();
    for (let round = 0; round < 40; round++) {
      const head = this.#head();
      const [from = "", to = ""] = [this.#tail(), this.#tail()].sort();
      const [low, high] = [head + from, head + to];
      const reverse = this.random.nextInt(2) === 0;
      const inside = sorted.filter((name) => low <= name && name < high);
      if (reverse) inside.reverse();
      const cursor = this.keydir.cursor({ part: { head, from, to }, reverse, snapshot, time });
      const [skip, limit] = [this.random.nextInt(2 * inside.length + 1), this.random.nextInt(200)];
      const message = `TITAN_SEED=${seed}`;
      assert.equal(cursor.pass(skip), Math.min(skip, inside.length), message);
      if (skip > 0 && skip <= inside.length)
        assert.equal(Buffer.from(cursor.key()).toString("latin1"), inside[skip - 1], message);
      const listed: string[] = [];
      const list = (key: KeyWords): void =>
        void listed.push(head + latin1OfWords(key, head.length));
      assert.equal(cursor.pass(limit, list), listed.length, message);
      assert.deepEqual(listed, inside.slice(skip, skip + limit), message);
      cursor.close();
    }
  }

  #head(): string {
    return HEADS[this.random.nextInt(HEADS.length)] as string;
  }

  #tail(): string {
    const number = this.random.nextInt(8000);
    const padding = number % 500 === 0 ? 1100 : [0, 1, 40][number % 3];
    return `${number >> 1}`.padStart(4, "0") + "\0\xe9"[number & 1]?.repeat(padding ?? 0);
  }
}

test("passing and listing a part agree with a sorted array while leaves change", () => {
  const twins = new Twins();
  for (const kind of ["set", "set", "delete", "set", "expire"] as const) {
    twins.check();
    twins.write(4000, kind);
  }
  twins.check();
  expect(twins.keydir.tables.order?.leafCount).toBeGreaterThan(3);
});

test("passing leaves out keys that are newer than the snapshot, or deleted beside an older one", () => {
  const twins = new Twins();
  const { keydir } = twins;
  const [names, snapshot] = [new Set(twins.names), keydir.snapshot()];
  keydir.set("4000 is new", { ...createLocation(), sequence: 30_000 });
  const count = (view?: IndexSnapshot): number => keydir.cursor({ snapshot: view }).pass(Infinity);
  expect([count(snapshot), count()]).toEqual([names.size, names.size + 1]);
  keydir.delete(Buffer.from([...names][0] as string, "latin1"), 30_001);
  expect([count(snapshot), count()]).toEqual([names.size, names.size]);
  twins.check(names, snapshot);
});

test("a leaf gets the samples' slot of another only after many requests", () => {
  const { budget, records } = new Keydir({ random: new SeededRandom(1) }).tables;
  const cache = new SampleCache({ version: 0, separators: { sharedWords: () => 0 } }, records);
  const leaf = Object.assign(new Leaf(8192, budget), { sorted: 8192 });
  expect(cache.of(leaf, 1)).toBeDefined();
  const grants = Array.from({ length: 17 }, () => cache.of(leaf, 129) !== undefined);
  expect(grants).toEqual([...Array.from({ length: 15 }, () => false), true, true]);
  expect(cache.of(leaf, 1)).toBeUndefined();
});
