/**
 * A snapshot of a shard is its store's files as they are. Those hold overwritten records too, and
 * a damaged one may keep the receiver from opening them: then what is live goes into new files.
 */
import {
  type BatchOperation,
  Bitcask,
  type BitcaskOptions,
  type FileSystem,
  isBitcaskError,
  type Snapshot,
} from "@titan/bitcask";
import type { ShardDirectory } from "./shard-directory.js";
import { writeSnapshot } from "./snapshot-stream.js";

/** Keys and values that are copied at once. */
const BATCH_BYTES = 256 * 1024;
/** By a node's disk. Trying a shard's files takes the memory of a second index, so one is tried at a time. */
const lastTrials = new WeakMap<FileSystem, Promise<boolean>>();

interface SnapshotDeps {
  readonly fileSystem: FileSystem;
  readonly directory: ShardDirectory;
  /** Of the shard's store. */
  readonly options: BitcaskOptions;
}

/** Nothing may be written to `db` until it resolves; the chunks are read beside later writes. */
export async function takeSnapshot(
  { fileSystem, directory, options }: SnapshotDeps,
  db: Bitcask,
  history: Uint8Array,
): Promise<AsyncIterable<Uint8Array>> {
  const path = directory.beginCheckpoint();
  await db.checkpoint(path);
  const view = db.snapshot();
  async function* chunks(): AsyncGenerator<Uint8Array, void, undefined> {
    try {
      const trial = Promise.resolve(lastTrials.get(fileSystem)).then(() =>
        isRefused(path, options),
      );
      lastTrials.set(fileSystem, trial);
      if (await trial) {
        await directory.remove(path);
        await copyLive(view, path, options);
      }
      view.release();
      yield* writeSnapshot(fileSystem, path, history);
    } finally {
      view.release();
      await directory.remove(path);
    }
  }
  return chunks();
}

async function isRefused(path: string, options: BitcaskOptions): Promise<boolean> {
  try {
    const copy = await Bitcask.openReadOnly(path, { ...options, ordered: false });
    await copy.close();
    return false;
  } catch (error) {
    return isBitcaskError(error) && error.code === "BITCASK_CORRUPT";
  }
}

async function copyLive(view: Snapshot, path: string, options: BitcaskOptions): Promise<void> {
  await using copy = await Bitcask.open(path, { ...options, indexImage: false });
  let batch: BatchOperation[] = [];
  let bytes = 0;
  for await (const { key, value } of view.entries()) {
    batch.push({ type: "put", key, value });
    bytes += key.length + value.length;
    if (bytes < BATCH_BYTES) continue;
    await copy.batch(batch);
    batch = [];
    bytes = 0;
  }
  await copy.batch(batch);
}
