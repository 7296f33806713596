/**
 * Builds the log writes that bootstrap a Raft group on this host, and those that remove it. To *found*
 * a group is to bootstrap it, and its *founders* are its initial members.
 */

import { INDEX_ZERO, isAsUpToDate, type LogPosition, toTerm } from "../../core/ids.js";
import { foundingSnapshot } from "../../core/membership.js";
import type { LogStorage } from "../../core/storage.js";
import type { GroupUpdate } from "../../wal/group-update.js";
import { onLog } from "../errors.js";
import type { GroupLogs } from "../ports.js";

/** The members that a group begins with. */
export interface Founders {
  readonly voters: readonly number[];
  readonly learners?: readonly number[];
}

/** Whether nothing has ever been written of a group, not even a vote. */
export function isEmpty(storage: LogStorage): boolean {
  const { hardState } = storage.initialState();
  const isBlank = hardState.term === 0 && hardState.vote === undefined;
  return isBlank && storage.lastIndex() === 0 && (storage.snapshot()?.meta.index ?? 0) === 0;
}

/**
 * @returns whether it has bootstrapped the group
 * @throws RangeError when this host is not a founder; RaftHostError when the log fails
 */
export async function foundIfNew(
  log: GroupLogs,
  group: number,
  founders: Founders | undefined,
  self: number,
): Promise<boolean> {
  if (founders === undefined || !isEmpty(log.storage(group))) return false;
  const { voters, learners = [] } = founders;
  if (![...voters, ...learners].includes(self)) {
    throw new RangeError(`node ${self} is not an initial member of group ${group}`);
  }
  const update = { group, installSnapshot: foundingSnapshot(founders) };
  await onLog(log.append([update], { sync: true }));
  return true;
}

/**
 * Returns the updates that delete a group's data, except for its term, its vote and its last log
 * position. Keeping these prevents a second bootstrap of the group. If the member is added back, they
 * also prevent it from voting twice in a term, or before its new log has caught up with the deleted
 * one.
 */
export function removalOf(group: number, storage: LogStorage): readonly GroupUpdate[] {
  const { term, vote, forgotten } = storage.initialState().hardState;
  // A founder that has never voted is in term 0, which would look like an unknown group.
  const kept = {
    term: toTerm(Math.max(term, 1)),
    vote,
    commit: INDEX_ZERO,
    forgotten: laterEnd(storage, forgotten),
  };
  return [
    { group, remove: true },
    { group, hardState: kept },
  ];
}

/** The end of the log, or that of a log removed earlier if that is more up to date. */
function laterEnd(storage: LogStorage, earlier: LogPosition | undefined): LogPosition | undefined {
  const index = storage.lastIndex();
  const term = storage.term(index);
  if (index === 0 || term === undefined) return earlier;
  const last = { index, term };
  return earlier === undefined || isAsUpToDate(last, earlier) ? last : earlier;
}
