/** Settings and checks for running a suite with the disk index. */
import assert from "node:assert/strict";
import { changesOf } from "../../src/api/bitcask.js";
import { decodeManifest, encodeManifest, type Manifest } from "../../src/files/format/manifest.js";
import { createLocation, type Location } from "../../src/index/key-index.js";
import { Bitcask, verify } from "../../src/index.js";
import { type InternalOptions, withInternalOptions } from "../../src/model/options.js";
import { type MemoryDisk, MemoryFileSystem } from "../../src/testing/index.js";
import { DIRECTORY, type Machine, TINY_FILES } from "./machine.js";

export const INDEX_MODES = ["memory", "disk"] as const;
export type IndexMode = (typeof INDEX_MODES)[number];

/** Flushes after two entries, compacts after two flushes, and defers lookups from the second run on. */
export const TINY_INDEX = withInternalOptions({
  index: "disk",
  memtableEntries: 2,
  countedIndexBytes: 500,
} as const);
export const TINY_DISK: InternalOptions = { ...TINY_FILES, ...TINY_INDEX };

const MANIFEST = `${DIRECTORY}/manifest`;

export function manifestOf(disk: MemoryDisk): Manifest {
  const file = disk.file(MANIFEST);
  const bytes = Buffer.alloc(file.size);
  file.read(bytes, 0);
  return decodeManifest(bytes, MANIFEST);
}

export function editManifest(disk: MemoryDisk, changes: Partial<Manifest>): void {
  const bytes = encodeManifest({ ...manifestOf(disk), ...changes });
  const file = disk.file(MANIFEST);
  file.truncate(0);
  file.write(bytes, 0);
  file.sync();
}

/** Counts flushes and compactions over several openings. */
export class IndexWork {
  flushes = 0;
  compactions = 0;

  /** Call it once for each opening, before closing. */
  add(db: Bitcask): void {
    const { index } = db.stats();
    this.flushes += index?.flushes ?? 0;
    this.compactions += index?.compactions ?? 0;
  }

  /** Whether there were a flush and a compaction, including those of the open store. */
  hasBothWith(db: Bitcask): boolean {
    const { flushes = 0, compactions = 0 } = db.stats().index ?? {};
    return this.flushes + flushes > 0 && this.compactions + compactions > 0;
  }

  assertAtLeast(count: number): void {
    assert.ok(Math.min(this.flushes, this.compactions) >= count, JSON.stringify(this));
  }
}

/** The keys of the index with their locations, including expired keys that have not been swept. */
function* indexEntries(db: Bitcask): Generator<Location & { readonly key: Uint8Array }> {
  const { keydir } = changesOf(db).store;
  const cursor = keydir.cursor({});
  while (cursor.next()) {
    const entry = { ...createLocation(), key: cursor.key() };
    // The cursor may still show an expired key that the index keeps only for a snapshot.
    if (keydir.get(entry.key, entry)) yield entry;
  }
  cursor.close();
}

/**
 * Compares the live bytes of each file with a recount from the index. A file that counts too many
 * may lose the tombstones of its dead values.
 */
export function assertEqualsRecount(db: Bitcask): void {
  const { files } = db.stats();
  const recount = new Map(files.map(({ id }) => [id, 0]));
  for (const { fileId, size } of indexEntries(db))
    recount.set(fileId, (recount.get(fileId) ?? 0) + size);
  assert.deepEqual(new Map(files.map(({ id, liveBytes }) => [id, liveBytes])), recount);
}

/**
 * Checks the saved runs and counters against the data files, and the open store against a memory
 * index loaded from those files. No write may be in flight.
 */
export async function assertEqualsRebuild(db: Bitcask, machine: Machine): Promise<void> {
  const { options, clock } = machine;
  const disk = machine.fileSystem.snapshot();
  const stats = db.stats();
  const entries = [...db.entriesSync()];
  const nowMs = changesOf(db).store.time.now();
  const expired = [...indexEntries(db)].filter(({ expiresAt }) => expiresAt && expiresAt <= nowMs);
  const ports = { fileSystem: new MemoryFileSystem({}, disk), clock };
  const { index, damages } = await verify(DIRECTORY, { encryption: options.encryption, ports });
  assert.deepEqual({ index, damages }, { index: "sound", damages: [] });
  editManifest(disk, { index: undefined, indexState: undefined });
  const reading = { index: undefined, readOnly: true, valueCacheBytes: 0, ports };
  await using rebuilt = await Bitcask.open(DIRECTORY, { ...options, ...reading });
  const expected = rebuilt.stats();
  assert.deepEqual(entries, [...rebuilt.entriesSync()]);
  // A crash can interrupt a merge whose output already has the tombstone of an expired key.
  const unswept = expired.filter(({ key }) => !changesOf(rebuilt).store.keydir.has(key));
  const keys = stats.keys - unswept.length;
  const liveBytes = unswept.reduce((left, { size }) => left - size, stats.liveBytes);
  // Only expired keys may have left the index while their records remain.
  assert.ok(entries.length <= keys && keys <= expected.keys, `${keys} keys`);
  if (keys === expected.keys) assert.equal(liveBytes, expected.liveBytes);
}
