/**
 * Initializes the store of the new (*child*) shard in a split. That store starts as a clone of the
 * parent's, taken while the parent was *sealed* against writes.
 */

import { encodeLayout, readLayout, UNTRIMMED } from "../state/layout-record.js";
import {
  encodeHead,
  HEAD_KEY,
  LAYOUT_KEY,
  readShardHead,
  TRANSACTION_PREFIX,
} from "../state/system-keys.js";
import { TransactionRecords } from "../state/transaction-records.js";
import type { ShardStore, StoreChange } from "../store/shard-store.js";

/** The index of a group's initial snapshot. */
const BOOTSTRAP_INDEX = 1;

/**
 * Does nothing unless the store is a clone that was made for `shard`. Replicas may have cloned at
 * different log indexes during the seal. Such clones differ only in the head record (the applied index
 * and time) and the transaction records, both of which are rewritten here.
 */
export async function adoptClone(db: ShardStore, shard: number | undefined): Promise<void> {
  const parent = readLayout(db);
  const seal = parent?.seal;
  if (parent === undefined || seal === undefined || seal.child !== shard) return;
  const { revision, nowMs } = seal;
  const changes: StoreChange[] = [];
  const putRecord = (key: Uint8Array, value: Uint8Array): void => {
    changes.push({ type: "put", key, value });
  };
  const removeRecord = (key: Uint8Array): void => {
    changes.push({ type: "delete", key });
  };
  for (const key of db.keysSync({ prefix: TRANSACTION_PREFIX })) removeRecord(key);
  new TransactionRecords(db, { putRecord, removeRecord }).keepForChild(revision);
  const head = { index: BOOTSTRAP_INDEX, revisionOffset: revision - BOOTSTRAP_INDEX, nowMs };
  putRecord(HEAD_KEY, encodeHead({ ...readShardHead(db), ...head }));
  const layout = {
    generation: 0,
    start: seal.middle,
    end: parent.end,
    startRevision: revision,
    inheritedEntries: parent.inheritedEntries + seal.index,
    splitAtMs: nowMs,
    children: [],
    trim: UNTRIMMED,
  };
  putRecord(LAYOUT_KEY, encodeLayout(layout));
  // No sync is needed: if a crash loses the batch, it also loses all later ones.
  await db.batch(changes);
}
