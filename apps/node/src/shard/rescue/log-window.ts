/** Reads bounded stretches of a replica's log. */

import type { Command } from "@titan/raft";
import { bodyOf, type CommandBody } from "../commands/command-codec.js";

export interface ReplicaLog {
  /**
   * Yields the commands up to an index, newest first. It returns `true` if it reaches the very first.
   */
  commands(through: number): Iterable<Command>;
  termAt(index: number): number | undefined;
  /** The replica's commit index. It keeps rising while the shard has a majority. */
  readonly commitIndex: number;
  /** Waits a bounded time for a committed entry that the shard's leader has yet to send. */
  catchUp(revision: number): Promise<void>;
}

export interface LoggedCommand extends Command {
  readonly body: CommandBody | undefined;
}

const MAX_COMMANDS = 16_384;
const MAX_BYTES = 16 * 1024 * 1024;

/** The first commands after `index`, the oldest first. They need not be committed. */
export function commandsAfter(log: ReplicaLog, index: number): LoggedCommand[] {
  if (log.termAt(index) === undefined) return [];
  const commands: Command[] = [];
  let bytes = 0;
  try {
    for (const command of log.commands(index + MAX_COMMANDS)) {
      if (command.index <= index) break;
      commands.push(command);
      bytes += command.data.length;
      while (bytes > MAX_BYTES) bytes -= commands.shift()?.data.length ?? 0;
    }
  } catch {
    // The state is still worth saving if the log cannot be read.
    return [];
  }
  return commands.reverse().map(withBody);
}

/**
 * The last commands up to `index` that have the same revision offset, the newest first.
 * @returns them, and the index after which they are complete
 */
export function commandsThrough(
  log: ReplicaLog,
  index: number,
): { readonly commands: LoggedCommand[]; readonly after: number } {
  const commands: LoggedCommand[] = [];
  const iterator = log.commands(index)[Symbol.iterator]();
  let bytes = 0;
  try {
    while (commands.length < MAX_COMMANDS && bytes < MAX_BYTES) {
      const next = iterator.next();
      if (next.done === true && next.value === true) return { commands, after: 0 };
      if (next.done === true) break;
      const command = withBody(next.value);
      commands.push(command);
      bytes += command.data.length;
      if (command.body?.type === "raise-revision") break;
    }
  } catch {
    // If the log is unreadable, return what was read, which is complete from its oldest command on.
  }
  return { commands, after: (commands.at(-1)?.index ?? index + 1) - 1 };
}

function withBody(command: Command): LoggedCommand {
  return { ...command, body: bodyOf(command.data) };
}
