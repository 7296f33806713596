import assert from "node:assert/strict";
import { ManualClock, MemoryFileSystem, SeededRandom, seedFrom } from "@titan/platform/testing";
import { Descriptors } from "../../src/files/descriptors.js";
import { KeyRing } from "../../src/files/encryption/key-ring.js";
import type { RunLayout } from "../../src/files/format/run-format.js";
import { BlockCache } from "../../src/index/disk/runs/block-cache.js";
import { FOUND } from "../../src/index/disk/runs/run.js";
import { RunFiles } from "../../src/index/disk/runs/run-files.js";
import { RunKey } from "../../src/index/disk/runs/run-key.js";
import type { RunSet } from "../../src/index/disk/runs/run-set.js";
import { runSizes } from "../../src/index/disk/runs/run-sizes.js";
import { RunTree } from "../../src/index/disk/runs/run-tree.js";
import { RunWriter } from "../../src/index/disk/runs/run-writer.js";
import { createLocation, type Location } from "../../src/index/key-index.js";
import { bytesOfWords } from "../../src/index/keys/key-words.js";
import type { BitcaskOptions } from "../../src/model/options.js";

export const seed = seedFrom(process.env, 1);
/** Keys are Latin-1, which sorts like its bytes. `undefined` is a tombstone. */
export type Entries = Map<string, Location | undefined>;

export const keyOf = (text: string): RunKey => new RunKey().setBytes(Buffer.from(text, "latin1"));
export const nameOf = (number: number): string => `key-${String(number).padStart(8, "0")}`;

export function numbered(count: number, from = 0, step = 1): Entries {
  const numbers = Array.from({ length: count }, (_, index) => from + index * step);
  return new Map(numbers.map((sequence) => [nameOf(sequence), { ...createLocation(), sequence }]));
}

export function get(set: RunSet, key: string): Location | undefined {
  const out = createLocation();
  return set.get(keyOf(key), out) === FOUND ? out : undefined;
}

export function scan(
  set: RunSet,
  reverse = false,
  from?: string,
  isInclusive = true,
): [string, Location][] {
  const found: [string, Location][] = [];
  const cursor = set.cursor({ reverse });
  const start = from === undefined ? undefined : keyOf(from);
  for (let has = cursor.seek(start, isInclusive); has; has = cursor.next()) {
    const out = createLocation();
    cursor.location(out);
    if (!cursor.isTombstone)
      found.push([Buffer.from(bytesOfWords(cursor.key)).toString("latin1"), out]);
  }
  cursor.close();
  return found;
}

export function live(model: Entries): [string, Location | undefined][] {
  return [...model].filter(([, value]) => value).sort(([a], [b]) => (a < b ? -1 : 1));
}

export function assertHolds(set: RunSet, model: Entries): void {
  for (const [key, location] of model) assert.deepEqual(get(set, key), location);
  assert.deepEqual(scan(set), live(model));
}

/** A tree on a disk in memory, with the contents that it should have. */
export class Rig {
  disk = new MemoryFileSystem();
  cache = new BlockCache(0);
  keyId = 0;
  layout: RunLayout = [];
  files!: RunFiles;
  tree!: RunTree;
  onProgress = (): void => undefined;
  readonly model: Entries = new Map();
  readonly errors: unknown[] = [];
  readonly random = new SeededRandom(seed);
  memtableEntries = 4;
  tuning: BitcaskOptions = {};

  static async open(settings: Partial<Rig> = {}): Promise<Rig> {
    const rig = Object.assign(new Rig(), settings);
    await rig.reopen();
    return rig;
  }

  get set(): RunSet {
    return this.tree.current;
  }

  async reopen(): Promise<void> {
    await this.tree?.close();
    const { random, cache, keyId } = this;
    const encryption = { keyId, key: (id: number) => Buffer.alloc(32, id) };
    const keys = await KeyRing.open(keyId === 0 ? undefined : encryption, random);
    const place = {
      descriptors: new Descriptors(this.disk, 5),
      directory: "/",
      storeId: "ab".repeat(16),
    };
    const limits = { cache, sizes: runSizes(this.memtableEntries, undefined, this.tuning) };
    this.files = await RunFiles.open(
      { ...place, ...limits, clock: new ManualClock(), random, keys },
      this.layout,
    );
    this.tree = new RunTree(this.files, this.layout, {
      commit: (layout) => this.#commit(layout),
      onError: (error) => this.errors.push(error),
      onProgress: () => this.onProgress(),
    });
  }

  async flush(entries: Entries): Promise<void> {
    const writer = new RunWriter(this.files);
    try {
      for (const key of [...entries.keys()].sort()) {
        const value = entries.get(key);
        if (value ? writer.add(keyOf(key), value) : writer.addTombstone(keyOf(key), 1))
          await writer.drain();
      }
      await this.tree.add(await writer.finish(), async (layout) => {
        await this.#commit(layout);
        for (const [key, location] of entries) this.model.set(key, location);
      });
    } catch (error) {
      await writer.abort();
      throw error;
    }
  }

  async #commit(layout: RunLayout): Promise<void> {
    // This operation gives injected faults a chance to fail the commit, without making anything
    // durable.
    await this.disk.stat("/");
    this.layout = layout;
  }
}
