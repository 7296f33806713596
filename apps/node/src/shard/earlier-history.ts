/**
 * The changes from before a replica was opened: from the file of a clean stop, or else rebuilt from
 * the log. Only watches that resume need them, so a start does not wait for them. They are loaded
 * when they are first asked for, or a little later.
 */
import type { Clock, Snapshot } from "@titan/bitcask";
import { MalformedBytes } from "@titan/platform";
import type { Command } from "@titan/raft";
import type { ChangeHistory } from "./change-history.js";
import { historyFromLog } from "./history-from-log.js";

const INDEX_BYTES = 8;

interface EarlierSource {
  /** The index at which the store was opened. */
  readonly index: number;
  /** The store as of then. */
  readonly view: Snapshot;
  /** The result of {@link toHistoryFile}, if there was a clean stop. */
  readonly file: Uint8Array | undefined;
  /** The commands up to the index, the newest first. */
  readonly commands: Iterable<Command>;
}

export function toHistoryFile(index: number, history: Uint8Array): Uint8Array {
  const head = Buffer.alloc(INDEX_BYTES);
  head.writeDoubleLE(index);
  return Buffer.concat([head, history]);
}

/** Fills an empty history as far as it can, and releases the view. */
export async function loadEarlier(
  history: ChangeHistory,
  { index, view, file, commands }: EarlierSource,
  clock: Pick<Clock, "schedule">,
): Promise<void> {
  try {
    history.reset(index);
    if (file !== undefined && loadFile(history, index, file)) return;
    await historyFromLog(history, commands, (key) => view.getSync(key), clock);
  } finally {
    view.release();
  }
}

/** @returns whether the file belongs to this state */
function loadFile(history: ChangeHistory, index: number, file: Uint8Array): boolean {
  const bytes = Buffer.from(file.buffer, file.byteOffset, file.length);
  if (bytes.length < INDEX_BYTES || bytes.readDoubleLE(0) !== index) return false;
  try {
    history.load(bytes.subarray(INDEX_BYTES));
    return true;
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    return false; // Another release wrote it.
  }
}
