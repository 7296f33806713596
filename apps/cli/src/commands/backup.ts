import type { Command } from "commander";
import { isClientError } from "../failure.js";
import { formatCount, formatSize } from "../output/format.js";
import type { CommandContext, Grammar } from "../parse/command.js";
import { keyCount } from "../render-transfer.js";
import type { Report } from "../report.js";
import { StoppedMidway } from "../stopped-midway.js";
import { UsageError } from "../usage-error.js";
import {
  describe,
  readKey,
  type TransferFlags,
  toSources,
  transferOptions,
  withProgress,
} from "./backup-run.js";

interface BackupFlags extends TransferFlags {
  readonly base?: string;
  readonly manifest?: string;
  readonly stale?: true;
  readonly allowMissingShards?: true;
}

export function registerBackup(parent: Command, grammar: Grammar): void {
  const command = parent
    .command("backup")
    .usage("[verify] <path> [options]")
    .summary("back up the cluster, or verify a backup")
    .description("Backs up a cluster while it serves. `backup verify` needs no cluster.")
    .argument("<path...>", "a new directory, or - for standard output; after verify, backups")
    .option("--base <path>", "make it incremental on this backup or manifest")
    .option("--prefix <prefix>", "only keys that begin with this")
    .option("--encryption-key-file <path>", "encrypt it with the secret in this file")
    .option("--no-access", "leave out users and roles")
    .option("--manifest <path>", "also write the manifest to this .json file")
    .option("--resume", "continue an interrupted backup in the directory")
    .option("--stale", "read what survives without a majority; writes may be missing")
    .option("--allow-missing-shards", "with --stale, leave out shards of which nothing survives")
    .addHelpText("after", grammar.isShell ? "" : EXAMPLES);
  command.action(([first = "", ...rest]: string[]) => {
    const flags = command.optsWithGlobals<BackupFlags>();
    if (first === "verify") {
      checkVerifyFlags(command);
      if (rest.length === 0) throw new UsageError("name the backup to verify");
      grammar.submit((context) => verify(rest, flags, context));
      return;
    }
    if (rest.length > 0) throw new UsageError("name one destination");
    if (first === "-" && flags.resume) throw new UsageError("--resume needs a directory");
    if (flags.allowMissingShards && !flags.stale) {
      throw new UsageError("--allow-missing-shards needs --stale");
    }
    if (flags.manifest?.endsWith(".json") === false) {
      throw new UsageError("--manifest takes a path that ends in .json");
    }
    grammar.submit((context) => take(first, flags, context));
  });
}

function checkVerifyFlags(command: Command): void {
  for (const option of command.options) {
    const name = option.attributeName();
    if (name === "encryptionKeyFile" || command.getOptionValueSource(name) !== "cli") continue;
    throw new UsageError(`backup verify does not take ${option.long}`);
  }
}

async function* take(
  path: string,
  flags: BackupFlags,
  context: CommandContext,
): AsyncGenerator<Report> {
  const { client, ports } = context;
  const isStream = path === "-";
  if (isStream && ports.stdout.isTTY === true) {
    throw new UsageError("a backup is binary: pipe it somewhere, or name a directory");
  }
  const { backup } = await import("@titan/client/backup");
  const { base, stale, allowMissingShards } = flags;
  const options = { ...(await transferOptions(flags, context)), base, stale, allowMissingShards };
  const file = flags.manifest === undefined ? undefined : await ports.createFile(flags.manifest);
  let keys: number | undefined;
  try {
    const manifest = yield* withProgress(context, (show) =>
      backup(client, isStream ? ports.stdout : path, {
        ...options,
        onProgress: (progress) => {
          if (progress.phase === "backup") keys = progress.keys;
          show(progress);
        },
      }),
    );
    await file?.write(`${JSON.stringify(manifest, undefined, 2)}\n`);
    await file?.commit();
    const changed = base === undefined ? "" : ` (${formatCount(manifest.changed)} changed)`;
    const amount = `${keyCount(manifest.keys)}${changed}, ${formatSize(manifest.bytes)}`;
    const text = `Backed up ${amount}${describe(manifest)}`;
    yield { kind: "backup-summary", text, fields: manifest, isBesideAnswer: isStream };
  } catch (error) {
    throw stopped(error, keys, isStream);
  } finally {
    await file?.discard();
  }
}

function stopped(cause: unknown, keys: number | undefined, isStream: boolean): unknown {
  const isFromNode = isClientError(cause) && cause.endpoint !== undefined;
  if (keys === undefined && !isFromNode && !isStream) return cause;
  const next = isStream ? "the output is not a whole backup" : "continue with --resume";
  return new StoppedMidway(cause, {
    text: keys === undefined ? "no backup was made" : `${keyCount(keys)} had been read, ${next}`,
    counts: { keys: keys ?? 0 },
    outcome: "not-applied",
    advice: isFromNode ? NO_MAJORITY : undefined,
    needsWholeOutput: true,
  });
}

async function* verify(
  paths: readonly string[],
  flags: BackupFlags,
  context: CommandContext,
): AsyncGenerator<Report> {
  const { verifyBackup } = await import("@titan/client/backup");
  const sources = toSources(paths, context);
  const only = sources.length === 1 ? sources[0] : undefined;
  const options = { encryptionKey: await readKey(flags, context), signal: context.call.signal };
  const manifest = yield* withProgress(context, (onProgress) =>
    verifyBackup(only ?? sources, { ...options, onProgress }),
  );
  const note = only !== undefined && manifest.baseId !== null ? "; its base was not checked" : "";
  const text = `Verified ${keyCount(manifest.keys)}${note}${describe(manifest)}`;
  yield { kind: "backup-summary", text, fields: manifest, isBesideAnswer: false };
}

const NO_MAJORITY =
  "Check the cluster with `titan doctor`. If its majority is lost, --stale saves what is left.";

const EXAMPLES = `
It covers all keyspaces, unless --keyspace names some (a,b). --timeout is for each call, and 30s
by default. --json prints the manifest.

Examples:
  titan backup backups/mon
  titan backup backups/tue --base backups/mon
  titan backup verify backups/mon backups/tue
  titan backup - --encryption-key-file backup.key | ssh vault 'cat > mon.titan'
`;
