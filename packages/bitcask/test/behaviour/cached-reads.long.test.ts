/**
 * Every way to read, through a cache that is always too small, beside a map: whatever was overwritten,
 * deleted, merged or has expired since, no read tells of it. `TITAN_SEED` replays a run.
 */
import assert from "node:assert/strict";
import { expect, test } from "vitest";
import type { BatchOperation, Bitcask, Snapshot } from "../../src/index.js";
import { SeededRandom, seedFrom } from "../../src/testing/index.js";
import { FORM_NAMES, FORMS, type FormName } from "../crash/forms.js";
import { StoreFixture, text } from "./store-fixture.js";

const KEYS = 400;
const STEPS = 3000;
/** A tenth of the values. */
const CACHE_BYTES = 4096;
const MAX_VIEWS = 3;

interface Version {
  readonly value: string;
  /** Infinity: never. */
  readonly expiresAtMs: number;
}

type Contents = Map<string, Version>;
type Reader = Pick<Bitcask | Snapshot, "get" | "getSync" | "getMany" | "entriesSync">;

class Twins {
  readonly #fixture = new StoreFixture();
  readonly #random: SeededRandom;
  readonly #form: FormName;
  #contents: Contents = new Map();
  #views: { readonly snapshot: Snapshot; readonly contents: Contents }[] = [];
  #step = 0;
  #hits = 0;
  #misses = 0;

  constructor(form: FormName, seed: number) {
    this.#form = form;
    this.#random = new SeededRandom(seed);
  }

  async run(): Promise<void> {
    let db = await this.#open();
    for (this.#step = 1; this.#step <= STEPS; this.#step++) {
      if (this.#isOneIn(500)) {
        await this.#close(db);
        db = await this.#open();
      }
      if (this.#isOneIn(100)) await db.merge();
      if (this.#isOneIn(20)) this.#fixture.clock.advance(this.#random.nextInt(500));
      if (this.#isOneIn(50)) this.#changeViews(db);
      if (this.#isOneIn(3)) await this.#write(db);
      await this.#compare(db, this.#contents, this.#fixture.clock.wallMs());
      // What had not expired when the view was taken stays in it.
      for (const { snapshot, contents } of this.#views) await this.#compare(snapshot, contents, 0);
    }
    await this.#close(db);
    expect(Math.min(this.#hits, this.#misses)).toBeGreaterThan(STEPS);
  }

  async #close(db: Bitcask): Promise<void> {
    const { hits, misses } = db.stats().cache;
    this.#hits += hits;
    this.#misses += misses;
    this.#views = [];
    await db.close();
  }

  #open(): Promise<Bitcask> {
    const options = {
      valueCacheBytes: CACHE_BYTES,
      dataFileMaxBytes: 16_384,
      sync: "never",
    } as const;
    return this.#fixture.open({ ...options, ...FORMS[this.#form] });
  }

  #changeViews(db: Bitcask): void {
    if (this.#views.length === MAX_VIEWS) this.#views.shift()?.snapshot.release();
    const now = this.#fixture.clock.wallMs();
    const rows = [...this.#contents].filter(([, { expiresAtMs }]) => expiresAtMs > now);
    this.#views.push({ snapshot: db.snapshot(), contents: new Map(rows) });
  }

  async #write(db: Bitcask): Promise<void> {
    const count = this.#isOneIn(4) ? 30 : 1;
    const operations = Array.from({ length: count }, () => this.#operation());
    const [first] = operations;
    if (count > 1 || first === undefined) await db.batch(operations);
    else if (first.type === "delete") await db.delete(first.key);
    else await db.put(first.key, first.value, { ttlMs: first.ttlMs });
  }

  #operation(): BatchOperation {
    const key = this.#key();
    if (this.#isOneIn(5)) {
      this.#contents.delete(key);
      return { type: "delete", key };
    }
    // Often of the size that it had: such a value is replaced in the cache.
    const value = `${this.#step}/${this.#random.nextInt(1000)}`.padEnd(
      this.#isOneIn(4) ? 90 : 60,
      "-",
    );
    const ttlMs = this.#isOneIn(4) ? 1 + this.#random.nextInt(2000) : undefined;
    const expiresAtMs = this.#fixture.clock.wallMs() + (ttlMs ?? Number.POSITIVE_INFINITY);
    this.#contents.set(key, { value, expiresAtMs });
    return { type: "put", key, value, ttlMs };
  }

  async #compare(db: Reader, contents: Contents, now: number): Promise<void> {
    const expected = (key: string) => {
      const version = contents.get(key);
      return version !== undefined && version.expiresAtMs > now ? version.value : undefined;
    };
    const keys = Array.from({ length: 3 }, () => this.#key());
    const [first = "", second = ""] = keys;
    assert.equal(text(db.getSync(first)), expected(first), first);
    assert.equal(text(await db.get(second)), expected(second), second);
    assert.deepEqual((await db.getMany(keys)).map(text), keys.map(expected), keys.join());
    if (!this.#isOneIn(10)) return;
    const rows = [...db.entriesSync({ gte: first, limit: 20 })];
    const sorted = [...contents.keys()].filter((key) => key >= first && expected(key)).sort();
    expect(rows.map(({ key, value }) => [text(key), text(value)])).toEqual(
      sorted.slice(0, 20).map((key) => [key, expected(key)]),
    );
  }

  /** Half of all calls go to a tenth of the keys. */
  #key(): string {
    return `key ${1000 + this.#random.nextInt(this.#isOneIn(2) ? KEYS / 10 : KEYS)}`;
  }

  #isOneIn(count: number): boolean {
    return this.#random.nextInt(count) === 0;
  }
}

const seed = seedFrom(process.env, 1);

test.each(FORM_NAMES)(`no read of a %s store tells of an old version, TITAN_SEED=${seed}`, (form) =>
  new Twins(form, seed).run(),
);
