import assert from "node:assert/strict";
import { describe, expect, test, vi } from "vitest";
import { isBitcaskError } from "../../model/errors.js";
import { SeededRandom } from "../../testing/index.js";
import { createLocation, type Location } from "../location.js";
import type { KeydirSnapshot } from "../snapshot-registry.js";
import { Keydir } from "./keydir.js";

// A crowded machine may take long; what is tested is not time.
vi.setConfig({ testTimeout: 120_000 });

/** The obvious twin: a map of copies, and a copy of the map for each snapshot. */
type Model = Map<string, Location>;
interface View {
  readonly snapshot: KeydirSnapshot;
  readonly model: Model;
}

const toKey = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
const toBytes = (key: string): Uint8Array => Buffer.from(key, "latin1");
const byBytes = (a: string, b: string): number => Buffer.compare(toBytes(a), toBytes(b));

/** Keys that share prefixes, end in zero bytes, are empty, high-bit, or too long for a record. */
function randomKey(random: SeededRandom, spread: number): string {
  const stem =
    ["", "user:0000:profile:", "\xff\xff", "a\0\0", "k".repeat(40)][random.nextInt(5)] ?? "";
  const number = random.nextInt(spread);
  const tail = random.nextInt(3) === 0 ? "\0".repeat(random.nextInt(4)) : "";
  const long = number % 97 === 0 ? "x".repeat(1 + (number % 5) * 400) : "";
  return stem + number.toString(36).padStart(number % 7, "0") + long + tail;
}

function randomLocation(random: SeededRandom, sequence: number): Location {
  return {
    ...createLocation(),
    fileId: random.nextInt(2) === 0 ? random.nextInt(5) : random.nextInt(2 ** 32),
    position: random.nextInt(2 ** 32) * 2 ** random.nextInt(17),
    size: random.nextInt(2 ** 32),
    sequence,
    expiresAt: random.nextInt(3) === 0 ? 1 + random.nextInt(2 ** 32) * 1000 : 0,
    flags: random.nextInt(64),
  };
}

class Run {
  readonly random: SeededRandom;
  readonly keydir: Keydir;
  readonly model: Model = new Map();
  readonly views: View[] = [];
  readonly out = createLocation();
  sequence = 0;
  readonly spread: number;

  constructor(seed: number, options: { ordered: boolean; spread: number; maxVersions?: number }) {
    this.random = new SeededRandom(seed);
    this.spread = options.spread;
    const { ordered, maxVersions = 1_000_000 } = options;
    this.keydir = new Keydir({ random: this.random }, { ordered, maxVersions });
  }

  /** A key that is there, most of the time. */
  pick(): string {
    return randomKey(this.random, this.spread);
  }

  /** Strings and bytes must mean the same; ASCII strings have a path of their own. */
  asKey(key: string): string | Uint8Array {
    // eslint-disable-next-line no-control-regex
    return this.random.nextInt(2) === 0 && /^[\0-\x7f]*$/.test(key) ? key : toBytes(key);
  }

  set(): void {
    const key = this.pick();
    this.sequence += 1 + this.random.nextInt(2) * 2 * this.random.nextInt(2 ** 32);
    const location = randomLocation(this.random, this.sequence);
    const was = this.keydir.set(this.asKey(key), location, this.out);
    const old = this.model.get(key);
    assert.equal(was, old === undefined ? "none" : "location");
    if (old !== undefined)
      assert.deepEqual({ ...this.out, isNewest: false }, { ...old, isNewest: false });
    this.model.set(key, location);
  }

  delete(): void {
    const key = this.pick();
    this.sequence++;
    const was = this.keydir.delete(this.asKey(key), this.sequence, this.out);
    const old = this.model.get(key);
    assert.equal(was, old === undefined ? "none" : "location");
    if (old !== undefined)
      assert.deepEqual({ ...this.out, isNewest: false }, { ...old, isNewest: false });
    this.model.delete(key);
  }

  get(): void {
    const key = this.pick();
    const view = this.views[this.random.nextInt(this.views.length + 1)];
    const model = view?.model ?? this.model;
    const found = this.keydir.get(this.asKey(key), this.out, view?.snapshot);
    assert.equal(found, model.has(key));
    if (found)
      assert.deepEqual({ ...this.out, isNewest: false }, { ...model.get(key), isNewest: false });
    assert.equal(this.keydir.has(key === "" ? "" : toBytes(key)), this.model.has(key));
  }

  /** A merge takes out a key that has expired; open views go on seeing it. */
  forget(): void {
    const key = this.pick();
    const location = this.model.get(key);
    if (location === undefined) return;
    const elsewhere = { fileId: location.fileId, position: location.position + 1 };
    assert.equal(this.keydir.forget(this.asKey(key), elsewhere, this.out), false);
    assert.equal(this.keydir.forget(this.asKey(key), location, this.out), true);
    assert.deepEqual({ ...this.out, isNewest: false }, { ...location, isNewest: false });
    this.model.delete(key);
    // Views opened before the next write may still see the key: there are none.
    this.set();
  }

  /** A merge moves a version: of the present, or one that only a snapshot sees. */
  relocate(): void {
    const key = this.pick();
    const view = this.views[this.random.nextInt(this.views.length + 1)];
    const from = (view?.model ?? this.model).get(key);
    if (from === undefined) return;
    const to = {
      fileId: this.random.nextInt(2 ** 32),
      position: this.random.nextInt(2 ** 32),
      size: this.random.nextInt(2 ** 32),
    };
    assert.equal(this.keydir.relocate(this.asKey(key), { fileId: 1, position: 0.5 }, to), false);
    assert.equal(this.keydir.relocate(this.asKey(key), from, to), true);
    for (const model of [this.model, ...this.views.map((other) => other.model)]) {
      const location = model.get(key);
      if (location?.sequence === from.sequence) model.set(key, { ...location, ...to });
    }
  }

  openView(): void {
    if (this.views.length >= 5 || this.sequence === 0) return;
    this.views.push({ snapshot: this.keydir.snapshot(), model: new Map(this.model) });
  }

  closeView(): void {
    if (this.views.length === 0) return;
    const [view] = this.views.splice(this.random.nextInt(this.views.length), 1);
    view?.snapshot.release();
  }

  /** Walks a random range, with writes between the steps, and compares with the twin's copy. */
  scan(mostWrites = Number.POSITIVE_INFINITY): void {
    const { random } = this;
    const view = this.views[random.nextInt(this.views.length + 1)];
    const model = new Map(view?.model ?? this.model);
    const bound = (): string | undefined => (random.nextInt(3) === 0 ? this.pick() : undefined);
    const [gt, gte, lt, lte] = [bound(), bound(), bound(), bound()];
    const prefix = random.nextInt(3) === 0 ? this.pick().slice(0, random.nextInt(20)) : undefined;
    const reverse = random.nextInt(2) === 0;
    const limit = random.nextInt(2) === 0 ? random.nextInt(50) : Number.POSITIVE_INFINITY;
    let expected = [...model.keys()]
      .sort(byBytes)
      .filter(
        (key) =>
          (gt === undefined || byBytes(key, gt) > 0) &&
          (gte === undefined || byBytes(key, gte) >= 0) &&
          (lt === undefined || byBytes(key, lt) < 0) &&
          (lte === undefined || byBytes(key, lte) <= 0) &&
          (prefix === undefined || key.startsWith(prefix)),
      );
    if (reverse) expected.reverse();
    const cursor = this.keydir.cursor({
      ...(gt === undefined ? {} : { gt: toBytes(gt) }),
      ...(gte === undefined ? {} : { gte: toBytes(gte) }),
      ...(lt === undefined ? {} : { lt: toBytes(lt) }),
      ...(lte === undefined ? {} : { lte: toBytes(lte) }),
      ...(prefix === undefined ? {} : { prefix: toBytes(prefix) }),
      ...(view === undefined ? {} : { snapshot: view.snapshot }),
      reverse,
      limit,
    });
    expected = expected.slice(0, limit);
    const seen: string[] = [];
    let writes = 0;
    while (cursor.next()) {
      const key = toKey(cursor.key());
      seen.push(key);
      if (random.nextInt(8) === 0 && writes++ < mostWrites) this.write();
      cursor.location(this.out);
      assert.deepEqual({ ...this.out, isNewest: false }, { ...model.get(key), isNewest: false });
    }
    assert.deepEqual(seen, expected);
  }

  shrink(): void {
    if (this.random.nextInt(10) === 0) assert.equal(this.keydir.image.shrink(), true);
  }

  write(): void {
    if (this.random.nextInt(3) === 0) this.delete();
    else this.set();
  }

  step(): void {
    const roll = this.random.nextInt(100);
    if (roll < 45) this.set();
    else if (roll < 65) this.delete();
    else if (roll < 85) this.get();
    else if (roll < 88) this.relocate();
    else if (roll < 90) this.forget();
    else if (roll < 93) this.openView();
    else if (roll < 96) this.closeView();
    else if (roll < 97) this.keydir.tables.versions.trim(this.random.nextInt(20));
    else if (roll < 98) this.shrink();
    else if (this.random.nextInt(7) === 0) this.scan();
    assert.equal(this.keydir.size, this.model.size);
  }
}

describe("the keydir matches a sorted map that is copied for each snapshot", () => {
  const seed = Number(process.env["TITAN_SEED"] ?? 1);
  process.stdout.write(`TITAN_SEED=${seed}\n`);

  test.each([20, 300, 5000])("with keys drawn from %i distinct numbers", (spread) => {
    for (let round = 0; round < 6; round++) {
      const run = new Run(seed + round, { ordered: true, spread });
      for (let step = 0; step < 4000; step++) run.step();
      for (let scan = 0; scan < 5; scan++) run.scan();
    }
  });

  test("and frees all old versions once snapshots are released", () => {
    const run = new Run(seed, { ordered: true, spread: 500 });
    for (let step = 0; step < 10_000; step++) run.step();
    while (run.views.length > 0) run.closeView();
    while (run.keydir.tables.versions.trim(100));
    expect(run.keydir.stats().keptVersions).toBe(0);
    expect(run.keydir.size).toBe(run.model.size);
    run.scan();
  });

  test("and drops the oldest snapshots when too many versions are retained", () => {
    const maxVersions = 50;
    const run = new Run(seed, { ordered: true, spread: 500, maxVersions });
    for (let step = 0; step < 500; step++) run.set();
    const old = run.keydir.snapshot();
    for (let step = 0; step < 2000; step++) {
      run.write();
      expect(run.keydir.stats().keptVersions).toBeLessThanOrEqual(maxVersions);
    }
    expect(old.isOpen).toBe(false);
    let caught: unknown;
    try {
      run.keydir.get("a", run.out, old);
    } catch (error) {
      caught = error;
    }
    expect(isBitcaskError(caught) && caught.code).toBe("BITCASK_SNAPSHOT_GONE");
    // With more writes, the scan's own snapshot could be given up too.
    run.scan(maxVersions);
  });
});
