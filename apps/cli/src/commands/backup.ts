/** `backup` and `backup verify`. They load the SDK's backup code only when they run. */

import type { BackupManifest, BackupOptions, BackupProgress } from "@titan/client/backup";
import { reasonOf } from "@titan/platform";
import { StoppedMidway, UsageError } from "../errors.js";
import { isClientError } from "../failure.js";
import { formatCount, formatSize, keyCount } from "../output/format.js";
import type { CliCommand, CommandContext, Ending, Work } from "../parse/command.js";
import { addFollowOptions, planFollow, runList, verifyIfFeed } from "./backup-feed.js";
import { runInDoubt } from "./backup-in-doubt.js";
import { absolute, isUrl, newObject } from "./backup-locations.js";
import { addToSeries, noteDependent } from "./backup-series.js";
import {
  describe,
  readKey,
  type TransferFlags,
  terminable,
  toSources,
  transferOptions,
  withProgress,
} from "./backup-shared.js";
import { runForget } from "./backup-status.js";

interface BackupFlags extends TransferFlags {
  readonly base?: string;
  readonly keep?: number;
  readonly manifest?: string;
  readonly stale?: true;
  readonly allowMissingShards?: true;
}

export function registerBackup(program: CliCommand): void {
  const command = program
    .define("backup", "[verify] <path> [options]", "back up the cluster, or verify a backup")
    .description("Backs up a cluster while it is running. `backup verify` needs no cluster.")
    .argument(
      "<path...>",
      "a new directory or s3://bucket/path, or - for standard output; after verify, list or in-doubt, backups",
    )
    .option("--base <path>", "create an incremental backup based on this backup or manifest")
    .countOption(
      "--keep <count>",
      "add a dated backup to the directory, and keep this many; with --follow, this many full ones",
    )
    .option("--prefix <prefix>", "only keys with this prefix")
    .option("--encryption-key-file <path>", "encrypt it with the secret in this file")
    .option("--no-encryption", "back up a cluster that is encrypted at rest without a key")
    .option("--no-access", "omit users and roles")
    .option("--manifest <path>", "also write the manifest to this .json file")
    .option("--resume", "continue an interrupted backup in the directory")
    .option("--stale", "read the surviving replicas without a majority; writes may be missing")
    .option("--allow-missing-shards", "with --stale, skip shards that have no surviving replica")
    .examples(BACKUP_HELP);
  addFollowOptions(command);
  command.plan(([first = "", ...rest]: string[]) => {
    const flags = command.optsWithGlobals<BackupFlags>();
    // These words are actions only if more arguments follow. Alone they name a directory.
    const isAction = ["in-doubt", "list", "forget"].includes(first) && rest.length > 0;
    if (isAction || first === "verify") return planAction(command, first, rest);
    if (rest.length > 0) throw new UsageError("name one destination");
    if (flags.encryption === false && flags.encryptionKeyFile !== undefined) {
      throw new UsageError("give --encryption-key-file or --no-encryption, not both");
    }
    const following = planFollow(command, first);
    if (following !== undefined) return following;
    if (first === "-" && flags.resume) throw new UsageError("--resume needs a directory");
    if (flags.allowMissingShards && !flags.stale) {
      throw new UsageError("--allow-missing-shards needs --stale");
    }
    if (flags.manifest?.endsWith(".json") === false) {
      throw new UsageError("--manifest takes a path that ends in .json");
    }
    const { keep } = flags;
    if (keep === undefined) return terminable((context) => runBackup(context, first, flags));
    if (first === "-") throw new UsageError("--keep needs a directory");
    if (flags.base !== undefined || flags.resume || flags.stale) {
      throw new UsageError("--keep cannot be used with --base, --resume or --stale");
    }
    return terminable((context) => runSeries(context, first, keep, flags));
  });
}

const BACKUP_HELP = `
It covers all keyspaces, unless --keyspace names some (a,b). --timeout applies to each call, and is 30s
by default. --json prints the manifest. \`backup list\` shows the moments that a continuous backup
can restore. \`backup forget <target>|all\` removes a retired backup from status and alerts.

For s3://, credentials and settings come from variables such as AWS_PROFILE, AWS_REGION,
AWS_ENDPOINT_URL and AWS_SERVER_SIDE_ENCRYPTION.

Examples:
  titan backup backups/mon
  titan backup backups/tue --base backups/mon
  titan backup backups/nightly --keep 7
  titan backup verify backups/mon backups/tue
  titan backup backups/live --follow --keep 7
  titan backup s3://bucket/nightly --keep 7
  titan backup list backups/live
  titan backup rescue --stale && titan backup in-doubt rescue
  titan backup - --encryption-key-file backup.key | ssh vault 'cat > mon.titan'
`;

function planAction(command: CliCommand, action: string, paths: string[]): Work {
  const flags = command.optsWithGlobals<BackupFlags>();
  const [other] = command.givenOptions("encryptionKeyFile");
  if (other !== undefined) throw new UsageError(`backup ${action} does not take ${other.long}`);
  const [path] = paths;
  if (path === undefined) throw new UsageError("name the backup to verify");
  if (action === "verify") return (context) => runVerify(context, paths, flags);
  if (action === "in-doubt") return (context) => runInDoubt(context, paths, flags);
  if (action === "list") {
    if (paths.length > 1) throw new UsageError("name one continuous backup");
    return (context) => runList(context, path, flags);
  }
  if (paths.length > 1) throw new UsageError("name one target, or all");
  return (context) => runForget(context, path);
}

async function createBackup(
  context: CommandContext,
  path: string,
  flags: BackupFlags,
  more: Pick<BackupOptions, "series"> = {},
): Promise<Pick<BackupOptions, "encryptionKey"> & { manifest: BackupManifest }> {
  const { client, ports, print } = context;
  const isStream = path === "-";
  if (isStream && print.streams.isTerminal) {
    throw new UsageError("a backup is binary: pipe it somewhere, or name a directory");
  }
  const { backup, encodeManifest } = await import("@titan/client/backup");
  const { base, stale, allowMissingShards } = flags;
  const options = {
    ...(await transferOptions(flags, context)),
    base,
    stale,
    allowMissingShards,
  };
  const create = (to: string) => (isUrl(to) ? newObject(to, options.signal) : ports.createFile(to));
  await using file = flags.manifest === undefined ? undefined : await create(flags.manifest);
  let keys: number | undefined;
  try {
    const manifest = await withProgress(context, (show) => {
      const onProgress = (progress: BackupProgress): void => {
        if (progress.phase === "backup") keys = progress.keys;
        show(progress);
      };
      return backup(client, isStream ? ports.stdout : path, { ...options, ...more, onProgress });
    });
    await file?.write(await encodeManifest(manifest, { encryptionKey: options.encryptionKey }));
    await file?.commit();
    return { manifest, encryptionKey: options.encryptionKey };
  } catch (error) {
    throw stopped(error, keys, isStream || flags.keep !== undefined, flags);
  }
}

async function runBackup(context: CommandContext, path: string, flags: BackupFlags): Ending {
  const { print } = context;
  const { manifest, encryptionKey } = await createBackup(context, path, flags);
  const dependent = path === "-" ? flags.manifest : path;
  if (flags.base !== undefined) {
    const reading = { encryptionKey, signal: context.call.signal };
    await noteDependent(flags.base, manifest.id, dependent, reading).catch((error: unknown) =>
      print.warn(`--keep may remove the base of this backup: ${reasonOf(error)}`),
    );
  }
  const text = summarize(manifest);
  await print.flushWarnings(true);
  await (path === "-" ? print.aside(text, manifest) : print.done(text, manifest));
}

async function runSeries(
  context: CommandContext,
  directory: string,
  keep: number,
  flags: BackupFlags,
): Ending {
  const { inspectBackup, isFeed } = await import("@titan/client/backup");
  const options = { encryptionKey: await readKey(flags, context), signal: context.call.signal };
  if (await isFeed(directory, { signal: options.signal })) {
    throw new UsageError(
      `${directory} is a continuous backup: add --follow, or use another directory`,
    );
  }
  const { manifest, path, removed } = await addToSeries(directory, keep, {
    create: (to) => createBackup(context, to, flags, { series: absolute(directory) }),
    inspect: (one) => inspectBackup(one, options),
    warn: (text) => context.print.warn(text),
    nowMs: context.ports.clock.wallMs(),
    ...options,
  });
  const lines = [`path       ${path}`, ...removed.map((old) => `removed    ${old}`)];
  await context.print.done([summarize(manifest), ...lines].join("\n  "), manifest);
}

function summarize(manifest: BackupManifest): string {
  const changed = manifest.baseId === null ? "" : ` (${formatCount(manifest.changed)} changed)`;
  const amount = `${keyCount(manifest.keys)}${changed}, ${formatSize(manifest.bytes)}`;
  return `Backed up ${amount}${describe(manifest)}`;
}

function noMajority({ stale, keep }: BackupFlags): string {
  const check = "Check the cluster with `titan doctor`.";
  const flag = keep === undefined ? "--stale" : "--stale in place of --keep, with a new directory,";
  return stale
    ? check
    : `${check} If it has no majority or no disk space, ${flag} saves what is left.`;
}

function stopped(
  cause: unknown,
  keys: number | undefined,
  mustRestart: boolean,
  flags: BackupFlags,
): unknown {
  const isFromNode = isClientError(cause) && cause.endpoint !== undefined;
  if (keys === undefined && !isFromNode && !mustRestart) return cause;
  const next = mustRestart ? "the output is not a complete backup" : "continue with --resume";
  return new StoppedMidway(cause, {
    text: keys === undefined ? "no backup was made" : `${keyCount(keys)} had been read, ${next}`,
    counts: { keys: keys ?? 0 },
    outcome: "not-applied",
    advice: isFromNode ? noMajority(flags) : undefined,
    needsWholeOutput: true,
  });
}

async function runVerify(context: CommandContext, paths: string[], flags: BackupFlags): Ending {
  const { verifyBackup } = await import("@titan/client/backup");
  const sources = toSources(paths, context);
  const only = sources.length === 1 ? sources[0] : undefined;
  const options = { encryptionKey: await readKey(flags, context), signal: context.call.signal };
  if (typeof only === "string" && (await verifyIfFeed(context, only, options.encryptionKey)))
    return;
  const manifest = await withProgress(context, (onProgress) =>
    verifyBackup(only ?? sources, { ...options, onProgress }),
  );
  const note = only !== undefined && manifest.baseId !== null ? "; its base was not checked" : "";
  const text = `Verified ${keyCount(manifest.keys)}${note}${describe(manifest)}`;
  await context.print.done(text, manifest);
}
