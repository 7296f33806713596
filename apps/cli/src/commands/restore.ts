/** `restore`. It loads the SDK's backup code only when it runs. */

import { StoppedMidway, UsageError } from "../errors.js";
import { keyCount } from "../output/format.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import {
  describe,
  type TransferFlags,
  toSources,
  transferOptions,
  withProgress,
} from "./backup-shared.js";

interface RestoreFlags extends TransferFlags {
  readonly ttl?: "deadline" | "remaining";
  readonly minToken?: number;
  readonly spaceCheck: boolean;
}

export function registerRestore(program: CliCommand): void {
  const ttl = "keys keep their deadline (default), or the time that they had left at the backup";
  const command = program
    .define("restore", "<path...> [options]", "restore a backup into an empty cluster")
    .description("Verifies a backup and restores it into a cluster of any size.")
    .argument("<path...>", "a full backup and its incremental ones; - for standard input")
    .option("--prefix <prefix>", "only keys with this prefix")
    .option("--encryption-key-file <path>", "the secret that the backup is encrypted with")
    .option("--no-access", "omit users, roles and the access mode, even if keys become public")
    .choiceOption("--ttl <mode>", ttl, ["deadline", "remaining"])
    .option("--min-token <number>", "new fencing tokens exceed this one", parseToken)
    .option("--no-space-check", "only warn if the estimated size exceeds the free disk space")
    .option("--resume", "continue an interrupted restore")
    .examples(RESTORE_HELP);
  command.run((context, paths: string[]) => runRestore(context, paths, command.optsWithGlobals()));
}

function parseToken(text: string): number {
  if (/^\d+$/.test(text) && Number(text) < 8e15) return Number(text);
  throw new UsageError(`--min-token takes a fencing token, a whole number, not '${text}'`);
}

const RESTORE_HELP = `
It restores all keyspaces, unless --keyspace names some (a,b). It never overwrites: the
target must be empty. --timeout applies to each call, and is 30s by default.
If access control was on, call with the token of an administrator of the original cluster, or
enable access control in the new one first.

Examples:
  titan restore backups/mon backups/tue
  titan restore backups/mon --keyspace shop --prefix orders/
  ssh vault cat mon.titan | titan restore - --encryption-key-file backup.key
`;

async function runRestore(context: CommandContext, paths: string[], flags: RestoreFlags): Ending {
  const { restore } = await import("@titan/client/backup");
  const sources = toSources(paths, context);
  const options = {
    ...(await transferOptions(flags, context)),
    ttl: flags.ttl,
    minToken: flags.minToken,
    spaceCheck: flags.spaceCheck,
  };
  const result = await withProgress(context, (onProgress) =>
    restore(context.client, sources, { ...options, onProgress }),
  ).catch((error: unknown) => {
    const hasBegun = (error as { outcome?: string }).outcome === "unknown";
    if (!hasBegun && !context.call.signal.aborted) throw error;
    throw new StoppedMidway(error, {
      text: "the restore is unfinished",
      counts: { unknown: 1 },
      outcome: "unknown",
      advice: "To continue, repeat the command with --resume.",
    });
  });
  const { keys, expired, keptAccess, manifest, accessMode } = result;
  const access = `\n  access     ${accessMode}`;
  const kept = keptAccess.map((name) => `\n  KEPT       ${name}, which differs from the backup`);
  const skipped = expired === 0 ? "" : `; skipped ${keyCount(expired)} that had expired`;
  const text = `Restored ${keyCount(keys)}${skipped}${describe(manifest)}${access}${kept.join("")}`;
  await context.print.done(text, result);
}
