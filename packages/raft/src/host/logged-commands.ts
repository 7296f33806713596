/** What a group's log still tells of the commands that made its state. */
import { isConfigEntry } from "../core/entry.js";
import { shiftIndex, toLogIndex } from "../core/ids.js";
import type { LogStorage } from "../core/storage.js";
import { unwrap } from "./envelope.js";
import type { Command } from "./state-machine.js";

/**
 * Commands up to `through`, the newest first, as far back as the log goes: for a state machine on disk that holds them, and has
 * lost what it had derived from them. Ends at a command of a `RaftGroup` session, which may be the repetition of an earlier one.
 * @param through all entries up to here are committed
 * @returns in the end, whether these were all commands that the group ever had
 */
export function* latestCommands(
  log: LogStorage,
  through: number,
): Generator<Command, boolean, undefined> {
  let index = toLogIndex(Math.min(through, log.lastIndex()));
  for (; index >= log.firstIndex(); index = shiftIndex(index, -1)) {
    const [entry] = log.entries(index, shiftIndex(index, 1), Number.POSITIVE_INFINITY);
    if (entry === undefined) return false;
    if (isConfigEntry(entry)) continue;
    const envelope = unwrap(entry.data);
    if (envelope.kind === "session-command") return false;
    if (envelope.kind !== "command") continue;
    yield { index, term: entry.term, data: envelope.command };
  }
  // The founding snapshot stands at index 1.
  return index <= 1;
}
