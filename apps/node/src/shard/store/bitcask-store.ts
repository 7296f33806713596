/** Implements {@link ShardStore} with Bitcask. */

import {
  Bitcask,
  type BitcaskOptions,
  type BitcaskPorts,
  isBitcaskError,
  repair,
  type Snapshot,
  verify,
} from "@titan/bitcask";
import { type InternalOptions, PREFETCH, probeIndex } from "@titan/bitcask/internal";
import { closeAfter, type FileSystem } from "@titan/platform";
import { removeTree } from "./shard-directory.js";
import type { ShardStore, StoreChange } from "./shard-store.js";

export type EngineOptions = InternalOptions;
export type EnginePorts = BitcaskPorts;
export type StoreOptions = EngineOptions & { readonly ports: EnginePorts };

/** A snapshot has no disk index, so any release can open it. The receiver builds its own. */
const PORTABLE = { index: "memory" } as const;
const COPY_BATCH_BYTES = 256 * 1024;
/** Verifying a checkpoint builds a second index or reads all data, so each disk runs one at a time. */
const lastChecks = new WeakMap<FileSystem, Promise<boolean>>();

/** The caller must hold the lock of the node's data directory. */
export async function openShardStore(path: string, options: StoreOptions): Promise<ShardStore> {
  // A replica must apply its log at once, and runs long enough to merge in the background.
  // It must also open if damage keeps it from being encrypted, so `reencrypt` starts that merge.
  const upkeep = { mergesBeforeWrites: false, encryptsOnOpening: false };
  // Values are copied when they are encoded for a response.
  const opening = { ...options, ...upkeep, pooledBuffers: true };
  const db = await Bitcask.open(path, opening).catch(async (error: unknown) => {
    // The error names a file if the lock record is damaged. This node holds the data directory's
    // lock, so the record can only be its own, and is safe to remove.
    if (!isBitcaskError(error) || error.code !== "BITCASK_LOCKED" || !error.file) throw error;
    await options.ports.fileSystem.unlink(error.file);
    return Bitcask.open(path, opening);
  });
  return {
    getSync: (key) => db.getSync(key),
    has: (key) => db.has(key),
    ...(options.index === "disk" && { prefetch: (keys) => db[PREFETCH](keys) }),
    keysSync: (range) => db.keysSync(range),
    entriesSync: (range) => db.entriesSync(range),
    probe: (probe, reverse) => probeIndex(db, probe, reverse),
    batch: (changes, durability) => db.batch(changes, durability),
    sync: () => db.sync(),
    snapshot: () => db.snapshot(),
    close: () => db.close(),
    stats() {
      const stats = db.stats();
      const { keydirUsedBytes, keydirRetainedBytes: retainedBytes = 0, index } = stats;
      return { ...stats, retainedBytes, indexBytes: index ? 0 : keydirUsedBytes - retainedBytes };
    },
    async checkpoint(target) {
      await db.checkpoint(target, PORTABLE);
      const view = db.snapshot();
      return () => repairCheckpoint(view, target, options).finally(() => view.release());
    },
    async clone(target) {
      await db.checkpoint(target, { indexImage: true });
    },
    async reclaim() {
      await db.merge({ all: true });
    },
    async reencrypt() {
      const keyId = options.encryption?.keyId;
      const isDone = () => db.stats().files.every((file) => file.encryptionKeyId === keyId);
      if (!isDone()) await db.merge();
      return isDone();
    },
  };
}

/** Keeps what is intact in a store that is too damaged to open. A key may revert to an older value. */
export async function salvageStore(path: string, options: StoreOptions): Promise<void> {
  await repair(path, { ...options, acceptLoss: true });
}

/** True until an operator removes the damaged files that a salvage set aside. */
export async function wasSalvaged(path: string, fileSystem: FileSystem): Promise<boolean> {
  return (await fileSystem.list(path)).some((name) => name.startsWith("damaged-"));
}

/**
 * Rebuilds a checkpoint from `view` if it is corrupt. Even damage to an overwritten record can keep
 * a checkpoint from opening.
 */
async function repairCheckpoint(
  view: Snapshot,
  path: string,
  options: StoreOptions,
): Promise<void> {
  const { fileSystem } = options.ports;
  const check = Promise.resolve(lastChecks.get(fileSystem)).then(() => isCorrupt(path, options));
  lastChecks.set(fileSystem, check);
  if (!(await check)) return;
  await removeTree(fileSystem, path);
  const scratch = `${path}-copy`;
  await closeAfter({ close: () => removeTree(fileSystem, scratch) }, async () => {
    const copy = await Bitcask.open(scratch, { ...options, indexImage: false });
    await closeAfter(copy, async () => {
      await copyEntries(view, copy);
      await copy.checkpoint(path, PORTABLE);
    });
  });
}

async function copyEntries(view: Snapshot, copy: Bitcask): Promise<void> {
  let batch: StoreChange[] = [];
  let bytes = 0;
  for await (const { key, value } of view.entries()) {
    batch.push({ type: "put", key, value });
    bytes += key.length + value.length;
    if (bytes < COPY_BATCH_BYTES) continue;
    await copy.batch(batch);
    batch = [];
    bytes = 0;
  }
  await copy.batch(batch);
}

async function isCorrupt(path: string, options: BitcaskOptions): Promise<boolean> {
  try {
    if (options.index === "disk") {
      // Verify the files without opening the store, since the keys may not fit in memory. Only
      // damage in files without a valid hint file matters, since the receiver reads no others.
      const { encryption, ports } = options;
      const { files, damages } = await verify(path, { encryption, ports });
      return damages.some(
        ({ kind, file }) =>
          kind !== "hint" && files.find((one) => one.file === file)?.hint !== "sound",
      );
    }
    const copy = await Bitcask.open(path, { ...options, readOnly: true, ordered: false });
    await copy.close();
    return false;
  } catch (error) {
    return isBitcaskError(error) && error.code === "BITCASK_CORRUPT";
  }
}
