/** Encrypts commands as they are appended to the Raft log. The log's own format is unchanged. */

import type { GroupLogs } from "@titan/raft";
import type { Entry, LogStorage } from "@titan/raft/core";
import { type GroupUpdate, RaftWalError } from "@titan/raft/wal";
import { type DataKeys, SEALED_MARK } from "./data-keys.js";

export interface SyncableLog extends GroupLogs {
  sync(): Promise<void>;
}

/**
 * An upper bound on the factor by which encryption enlarges a batch, even one of the smallest
 * entries.
 */
export const SEALED_GROWTH = 3.5;

export function sealedLog(log: SyncableLog, keys: DataKeys): SyncableLog {
  const seal = (updates: readonly GroupUpdate[]) => updates.map((one) => sealUpdate(one, keys));
  return {
    maxBatchBytes: Math.floor(log.maxBatchBytes / SEALED_GROWTH),
    bindTo: async (nodeId) => log.bindTo?.(nodeId),
    groupIds: () => log.groupIds(),
    storage: (group) => unsealedStorage(log.storage(group), group, keys),
    append: (updates, options) => log.append(seal(updates), options),
    sync: () => log.sync(),
  };
}

function sealUpdate(update: GroupUpdate, keys: DataKeys): GroupUpdate {
  if ("remove" in update || update.entries === undefined) return update;
  const entries = update.entries.map((entry) => {
    if (entry.type !== "normal" || entry.data.length === 0) return entry;
    return withData(entry, keys.seal(entry.data, placeOf(update.group, entry)));
  });
  return { ...update, entries };
}

function unsealedStorage(storage: LogStorage, group: number, keys: DataKeys): LogStorage {
  const unseal = (entry: Entry): Entry => {
    if (entry.type !== "normal" || entry.data[0] !== SEALED_MARK) return entry;
    const data = keys.unseal(entry.data, placeOf(group, entry));
    if (data !== undefined) return withData(entry, data);
    const message = `entry ${entry.index} of group ${group} cannot be decrypted`;
    throw new RaftWalError({ code: "RAFT_WAL_DAMAGED", message });
  };
  return {
    initialState: () => storage.initialState(),
    firstIndex: () => storage.firstIndex(),
    lastIndex: () => storage.lastIndex(),
    term: (index) => storage.term(index),
    entries: (low, high, maxBytes) => storage.entries(low, high, maxBytes).map(unseal),
    ...(storage.bytesAt && { bytesAt: storage.bytesAt.bind(storage) }),
    snapshot: () => storage.snapshot(),
  };
}

function placeOf(group: number, { index, term }: Entry): string {
  return `entry ${group} ${index} ${term}`;
}

function withData({ term, index, type }: Entry, data: Uint8Array): Entry {
  return { term, index, type, data };
}
