/** Replaces a replica's store with a snapshot from another replica. */

import type { ChangeHistory } from "./state/change-history.js";
import { encodeHead, HEAD_KEY, readShardHead } from "./state/system-keys.js";
import { openShardStore, type StoreOptions } from "./store/bitcask-store.js";
import type { ShardDirectory } from "./store/shard-directory.js";
import { readSnapshot } from "./store/shard-snapshot.js";
import type { ShardStore } from "./store/shard-store.js";

export interface ReceivedSnapshot {
  readonly index: number;
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** @returns the new current store. The caller closes and removes the previous one. */
export async function installSnapshot(
  snapshot: ReceivedSnapshot,
  directory: ShardDirectory,
  options: StoreOptions,
  history: ChangeHistory,
): Promise<ShardStore> {
  const { number, path } = await directory.begin();
  let db: ShardStore | undefined;
  let mayBeCurrent = false;
  try {
    const changes = await readSnapshot(options.ports.fileSystem, path, snapshot.chunks);
    db = await openShardStore(path, options);
    await db.reencrypt();
    const head = { ...readShardHead(db), index: snapshot.index };
    await db.batch([{ type: "put", key: HEAD_KEY, value: encodeHead(head) }], { sync: "always" });
    history.load(changes);
    mayBeCurrent = true;
    await directory.take(number);
  } catch (error) {
    await db?.close().catch(() => undefined);
    // If the switch may have happened, keep both stores. The next start removes the unused one.
    if (!mayBeCurrent) await directory.remove(path).catch(() => undefined);
    throw error;
  }
  return db;
}
