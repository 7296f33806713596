import { type Command, Option } from "commander";
import type { CommandContext, Grammar } from "../parse/command.js";
import { keyCount } from "../render-transfer.js";
import type { Report } from "../report.js";
import { StoppedMidway } from "../stopped-midway.js";
import {
  describe,
  type TransferFlags,
  toSources,
  transferOptions,
  withProgress,
} from "./backup-run.js";

interface RestoreFlags extends TransferFlags {
  readonly ttl?: "deadline" | "remaining";
}

export function registerRestore(parent: Command, grammar: Grammar): void {
  const ttl = "keys keep their deadline (default), or the time that they had left at the backup";
  const command = parent
    .command("restore")
    .usage("<path...> [options]")
    .summary("restore a backup into an empty cluster")
    .description("Verifies a backup and restores it into a cluster of any size.")
    .argument("<path...>", "a full backup and its incremental ones; - for standard input")
    .option("--prefix <prefix>", "only keys that begin with this")
    .option("--encryption-key-file <path>", "the secret that the backup is encrypted with")
    .option("--no-access", "leave out users and roles")
    .addOption(new Option("--ttl <mode>", ttl).choices(["deadline", "remaining"]))
    .option("--resume", "continue an interrupted restore")
    .addHelpText("after", grammar.isShell ? "" : EXAMPLES);
  command.action((paths: string[]) => {
    const flags = command.optsWithGlobals<RestoreFlags>();
    grammar.submit((context) => run(paths, flags, context));
  });
}

async function* run(
  paths: readonly string[],
  flags: RestoreFlags,
  context: CommandContext,
): AsyncGenerator<Report> {
  const { restore } = await import("@titan/client/backup");
  const sources = toSources(paths, context);
  const options = { ...(await transferOptions(flags, context)), ttl: flags.ttl };
  try {
    const result = yield* withProgress(context, (onProgress) =>
      restore(context.client, sources, { ...options, onProgress }),
    );
    const { keys, expired, keptAccess, manifest } = result;
    const kept = keptAccess.map((name) => `\n  KEPT       ${name}, which differs from the backup`);
    const skipped = expired === 0 ? "" : `; skipped ${keyCount(expired)} that had expired`;
    const text = `Restored ${keyCount(keys)}${skipped}${describe(manifest)}${kept.join("")}`;
    yield { kind: "backup-summary", text, fields: result, isBesideAnswer: false };
  } catch (error) {
    const hasBegun = (error as { outcome?: string }).outcome === "unknown";
    if (!hasBegun && !context.call.signal.aborted) throw error;
    throw new StoppedMidway(error, {
      text: "the restore is unfinished",
      counts: { unknown: 1 },
      outcome: "unknown",
      advice: "To continue, repeat the command with --resume.",
    });
  }
}

const EXAMPLES = `
It restores all keyspaces, unless --keyspace names some (a,b). It never overwrites: what it
restores into must have no keys. --timeout is for each call, and 30s by default.

Examples:
  titan restore backups/mon backups/tue
  titan restore backups/mon --keyspace shop --prefix orders/
  ssh vault cat mon.titan | titan restore - --encryption-key-file backup.key
`;
