/**
 * Defines and serves the peer calls with which a continuous backup follows quorum keyspaces. One reads
 * a node's *journal*, the list of keys that have changed on it. The other reads the records of those
 * keys.
 */

import { EMPTY } from "@titan/versions";
import { flag, list, sizedBytes, struct, varint } from "../../model/layout.js";
import { takeMemory } from "../../model/memory-budget.js";
import { lenient } from "../../peer/peer-call.js";
import { MAX_CALL_BYTES } from "./batched-calls.js";
import { fencedCall } from "./epochs.js";
import type { QuorumParts } from "./quorum-parts.js";
import { type QuorumRecord, RECORD, sizeOfRecord } from "./record-codec.js";
import { checkRecordSize } from "./replica-calls.js";
import type { SyncedStore } from "./synced-store.js";

const KEYS = list(sizedBytes, 1);
const REQUEST = struct({ after: sizedBytes, maxBytes: varint });
const PAGE = struct({ position: sizedBytes, keys: KEYS, more: flag, lost: flag });
const RECORDS = list(RECORD, 2);

export const QUORUM_JOURNAL = fencedCall(66, "quorumJournal", lenient(REQUEST), lenient(PAGE));
/** Returns as many records as fit in a response. Unlike `quorumRead`, it omits unsynced writes. */
export const QUORUM_RECORDS = fencedCall(67, "quorumRecords", lenient(KEYS), lenient(RECORDS));

export function serveJournal(parts: QuorumParts, disk: SyncedStore): void {
  const { epochs, local, salvage, store } = parts;
  epochs.serve(QUORUM_JOURNAL, async ({ after, maxBytes }) => {
    for (const shard of salvage.shards) salvage.assertComplete(shard);
    return disk.readJournal(after, maxBytes);
  });
  epochs.serve(QUORUM_RECORDS, async (keys, { memory }) => {
    for (const shard of salvage.shards) salvage.assertComplete(shard);
    const records: QuorumRecord[] = [];
    let bytes = 0;
    for (const key of keys) {
      const record = store.get(key) ?? EMPTY;
      // This throws for a damaged record, which must not be saved as a delete.
      if (record === EMPTY) local.read(key);
      checkRecordSize(record);
      records.push(record);
      bytes += sizeOfRecord(record);
      if (bytes >= MAX_CALL_BYTES) break;
    }
    takeMemory(memory, bytes);
    return records;
  });
}
