/** Reads applied commands back from a group's log, for state machines on disk. */

import { isConfigEntry } from "../core/entry.js";
import { shiftIndex, toLogIndex } from "../core/ids.js";
import type { LogStorage } from "../core/storage.js";
import { unwrap } from "./envelope.js";
import type { Command, OnDiskStateMachine } from "./state-machine.js";

/**
 * Yields the commands up to `through`, newest first, as far back as the log goes. A state machine
 * on disk can use them to rebuild derived data. It stops at a command of a `RaftGroup` session,
 * which may be a duplicate.
 * @param through all entries up to this index are committed
 * @returns at the end, whether these were all commands that the group ever had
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
  return index < FIRST_ENTRY;
}

const BATCH_BYTES = 256 * 1024;
/** The index of a group's first entry. Index 1 is the initial snapshot. */
const FIRST_ENTRY = 2;

/**
 * Applies the commands in `(applied, through]` to a state machine that has fallen behind its last
 * checkpoint, for example because its files were removed. It gives up if the log lacks some of
 * them, or at a command of a client session, which may be a duplicate.
 * @returns the index of the last command that the state machine holds afterwards
 */
export async function catchUp(
  machine: OnDiskStateMachine,
  log: LogStorage,
  { applied, through }: { readonly applied: number; readonly through: number },
): Promise<number> {
  let reached = applied;
  let next = Math.max(applied + 1, FIRST_ENTRY);
  while (next <= through && next >= log.firstIndex()) {
    const commands: Command[] = [];
    for (const entry of log.entries(toLogIndex(next), toLogIndex(through + 1), BATCH_BYTES)) {
      next += 1;
      if (isConfigEntry(entry)) continue;
      const envelope = unwrap(entry.data);
      if (envelope.kind === "session-command") return reached;
      if (envelope.kind !== "command") continue;
      commands.push({ index: entry.index, term: entry.term, data: envelope.command });
    }
    if (commands.length > 0) await machine.apply(commands);
    reached = commands.at(-1)?.index ?? reached;
  }
  return reached;
}
