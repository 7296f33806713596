/** `--consistency`, `--r` and `--w`, for both kinds of keyspace. */

import type { GetOptions, QuorumOptions } from "@titan/client";
import { UsageError } from "../errors.js";
import { isClientError } from "../failure.js";
import type { CliCommand, CommandContext, Ending } from "./command.js";

/** The meaning of each level for a read in a Raft keyspace. */
const RAFT_LEVELS = {
  linearizable: "linearizable",
  stale: "stale",
  one: "stale",
  quorum: "linearizable",
  all: "linearizable",
} as const;

/** Only bounds the field. The server compares R and W with the replication factor. */
export const MAX_REPLICAS = 255;

export type ReadLevels = Pick<GetOptions, "consistency" | "r">;

export function withReadLevels(command: CliCommand): CliCommand {
  const help =
    "Raft keyspace: with stale or one, any replica answers; otherwise (the default) the read sees every " +
    "acknowledged write. Quorum keyspace: one, a quorum or all of the replicas answer (default: its R)";
  return command
    .choiceOption("--consistency <level>", help, Object.keys(RAFT_LEVELS))
    .countOption("--r <count>", "quorum keyspace: replicas that must answer", MAX_REPLICAS);
}

export function withWriteLevels(command: CliCommand): CliCommand {
  const help = "quorum keyspace: sets both R and W (default: the keyspace's)";
  return command
    .choiceOption("--consistency <level>", help, ["one", "quorum", "all"])
    .countOption("--r <count>", "quorum keyspace: replicas whose values are replaced", MAX_REPLICAS)
    .countOption(
      "--w <count>",
      "quorum keyspace: replicas that must store the write",
      MAX_REPLICAS,
    );
}

/** The options of a call on a quorum keyspace. */
export function toLevels({
  consistency,
  r,
  w,
}: ReadLevels & Pick<QuorumOptions, "w">): QuorumOptions {
  if (consistency !== "linearizable" && consistency !== "stale") return { consistency, r, w };
  throw new UsageError(
    `--r and --siblings need --consistency one, quorum or all, not ${consistency}`,
  );
}

/** Runs `read` at the level that the flags mean in the selected keyspace. */
export async function readAtLevel(
  { settings, print }: CommandContext,
  flags: ReadLevels,
  read: (levels: ReadLevels) => Ending,
): Ending {
  const { consistency, r } = flags;
  if (r !== undefined) return read(toLevels(flags));
  if (consistency === undefined) return read({});
  if (settings.keyspace !== undefined) {
    try {
      return await read({ consistency });
    } catch (error) {
      if (!isClientError(error) || error.reason !== "NOT_QUORUM_KEYSPACE") throw error;
    }
  }
  if (consistency === "all") {
    await print.warn(
      "--consistency all means linearizable: the read sees every acknowledged write, but only a majority of the replicas has to answer",
    );
  }
  return read({ consistency: RAFT_LEVELS[consistency] });
}
