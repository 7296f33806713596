/** Measures the entries in a group's log. */

import { entryBytes } from "../../core/entry.js";
import { type LogIndex, shiftIndex, toLogIndex } from "../../core/ids.js";
import type { LogStorage } from "../../core/storage.js";

/**
 * Adds up the entries from `through` backwards, until they exceed `maxBytes` or the log begins.
 * @returns their bytes, and the index of the newest entry that does not fit or is not in the log
 */
export function measureBack(
  log: LogStorage,
  through: LogIndex,
  maxBytes: number,
): { readonly bytes: number; readonly excluded: LogIndex } {
  const first = log.firstIndex();
  let index = toLogIndex(Math.min(through, log.lastIndex()));
  let bytes = 0;
  for (; index >= first; index = shiftIndex(index, -1)) {
    bytes += log.bytesAt?.(index) ?? readBytesAt(log, index);
    if (bytes > maxBytes) break;
  }
  return { bytes, excluded: index };
}

function readBytesAt(log: LogStorage, index: LogIndex): number {
  const [entry] = log.entries(index, shiftIndex(index, 1), Infinity);
  return entry === undefined ? 0 : entryBytes(entry);
}
