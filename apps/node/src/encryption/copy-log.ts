/** Copies what is live in a Raft log into an empty one. */

import { deepStrictEqual } from "node:assert";
import type { GroupLogs } from "@titan/raft";
import { type LogStorage, toLogIndex } from "@titan/raft/core";
import type { SyncableLog } from "../cluster/open-log.js";

const STEP_BYTES = 256 * 1024;
const UNSYNCED = { sync: false };

/** Resolves once the copy is durable. */
export async function copyLog(from: GroupLogs, to: SyncableLog): Promise<void> {
  for (const group of from.groupIds()) {
    await copyGroup(from.storage(group), to, group);
    deepStrictEqual(outline(to.storage(group)), outline(from.storage(group)));
  }
  await to.sync();
}

async function copyGroup(source: LogStorage, to: GroupLogs, group: number): Promise<void> {
  const { hardState, config, compacted, term, last } = outline(source);
  const snapshot = source.snapshot();
  if (snapshot !== undefined && term !== undefined && compacted > 0) {
    // Only a snapshot lets a log start beyond index 1. The real one follows if it is newer.
    const meta = { ...snapshot.meta, index: compacted, term };
    await to.append([{ group, installSnapshot: { meta, data: snapshot.data } }], UNSYNCED);
  }
  for (let next = compacted + 1; next <= last; ) {
    const entries = source.entries(toLogIndex(next), toLogIndex(last + 1), STEP_BYTES);
    await to.append([{ group, entries }], UNSYNCED);
    next += entries.length;
  }
  if (snapshot !== undefined && snapshot.meta.index > compacted) {
    await to.append([{ group, saveSnapshot: snapshot }], UNSYNCED);
  }
  await to.append([{ group, hardState, config }], UNSYNCED);
}

function outline(storage: LogStorage) {
  const compacted = toLogIndex(storage.firstIndex() - 1);
  return {
    ...storage.initialState(),
    compacted,
    term: storage.term(compacted),
    last: storage.lastIndex(),
    snapshotIndex: storage.snapshot()?.meta.index,
  };
}
