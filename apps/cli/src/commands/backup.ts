/** `backup`, `backup verify` and `restore`. They load the SDK's backup code only when they run. */

import { Buffer } from "node:buffer";
import { resolve } from "node:path";
import type { BackupManifest, BackupProgress, BackupSource } from "@titan/client/backup";
import { reasonOf } from "@titan/platform";
import type { Command } from "commander";
import { StoppedMidway, UsageError } from "../errors.js";
import { isClientError } from "../failure.js";
import { readChunks, readValue } from "../input/read.js";
import { formatCount, formatSize, keyCount } from "../output/format.js";
import { PROGRESS_INTERVAL_MS, progressText } from "../output/progress.js";
import { toRange } from "../parse/arguments.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { addToSeries, noteDependent } from "./backup-series.js";

/** These include the global options, which are absent unless they were given. */
interface TransferFlags {
  readonly encryptionKeyFile?: string;
  readonly keyspace?: string;
  readonly prefix?: string;
  readonly access: boolean;
  readonly resume?: true;
  readonly timeout?: number;
}

interface BackupFlags extends TransferFlags {
  readonly base?: string;
  readonly keep?: number;
  readonly manifest?: string;
  readonly stale?: true;
  readonly allowMissingShards?: true;
}

interface RestoreFlags extends TransferFlags {
  readonly ttl?: "deadline" | "remaining";
  readonly minToken?: number;
  readonly spaceCheck: boolean;
}

export function registerBackup(program: CliCommand): void {
  const command = program
    .define("backup", "[verify] <path> [options]", "back up the cluster, or verify a backup")
    .description("Backs up a cluster while it is running. `backup verify` needs no cluster.")
    .argument("<path...>", "a new directory, or - for standard output; after verify, backups")
    .option("--base <path>", "create an incremental backup based on this backup or manifest")
    .countOption("--keep <count>", "add a dated backup to the directory, and keep this many")
    .option("--prefix <prefix>", "only keys with this prefix")
    .option("--encryption-key-file <path>", "encrypt it with the secret in this file")
    .option("--no-access", "omit users and roles")
    .option("--manifest <path>", "also write the manifest to this .json file")
    .option("--resume", "continue an interrupted backup in the directory")
    .option("--stale", "read the surviving replicas without a majority; writes may be missing")
    .option("--allow-missing-shards", "with --stale, skip shards that have no surviving replica")
    .examples(BACKUP_HELP);
  command.plan(([first = "", ...rest]: string[]) => {
    const flags = command.optsWithGlobals<BackupFlags>();
    if (first === "verify") {
      checkVerifyFlags(command);
      if (rest.length === 0) throw new UsageError("name the backup to verify");
      return (context) => runVerify(context, rest, flags);
    }
    if (rest.length > 0) throw new UsageError("name one destination");
    if (first === "-" && flags.resume) throw new UsageError("--resume needs a directory");
    if (flags.allowMissingShards && !flags.stale) {
      throw new UsageError("--allow-missing-shards needs --stale");
    }
    if (flags.manifest?.endsWith(".json") === false) {
      throw new UsageError("--manifest takes a path that ends in .json");
    }
    const { keep } = flags;
    if (keep === undefined) return (context) => runBackup(context, first, flags);
    if (first === "-") throw new UsageError("--keep needs a directory");
    if (flags.base !== undefined || flags.resume || flags.stale) {
      throw new UsageError("--keep cannot be used with --base, --resume or --stale");
    }
    return (context) => runSeries(context, first, keep, flags);
  });
}

const BACKUP_HELP = `
It covers all keyspaces, unless --keyspace names some (a,b). --timeout applies to each call, and is 30s
by default. --json prints the manifest.

Examples:
  titan backup backups/mon
  titan backup backups/tue --base backups/mon
  titan backup backups/nightly --keep 7
  titan backup verify backups/mon backups/tue
  titan backup - --encryption-key-file backup.key | ssh vault 'cat > mon.titan'
`;

function checkVerifyFlags(command: Command): void {
  for (const option of command.options) {
    const name = option.attributeName();
    if (name === "encryptionKeyFile" || command.getOptionValueSource(name) !== "cli") continue;
    throw new UsageError(`backup verify does not take ${option.long}`);
  }
}

async function createBackup(
  context: CommandContext,
  path: string,
  flags: BackupFlags,
  series?: string,
): Promise<BackupManifest> {
  const { client, ports, print } = context;
  const isStream = path === "-";
  if (isStream && print.streams.isTerminal) {
    throw new UsageError("a backup is binary: pipe it somewhere, or name a directory");
  }
  const { backup } = await import("@titan/client/backup");
  const { base, stale, allowMissingShards } = flags;
  const options = { ...(await transferOptions(flags, context)), base, stale, allowMissingShards };
  const file = flags.manifest === undefined ? undefined : await ports.createFile(flags.manifest);
  let keys: number | undefined;
  try {
    const manifest = await withProgress(context, (show) => {
      const onProgress = (progress: BackupProgress): void => {
        if (progress.phase === "backup") keys = progress.keys;
        show(progress);
      };
      return backup(client, isStream ? ports.stdout : path, { ...options, series, onProgress });
    });
    await file?.write(`${JSON.stringify(manifest, undefined, 2)}\n`);
    await file?.commit();
    return manifest;
  } catch (error) {
    throw stopped(error, keys, isStream || flags.keep !== undefined, flags);
  } finally {
    await file?.discard();
  }
}

async function runBackup(context: CommandContext, path: string, flags: BackupFlags): Ending {
  const { print } = context;
  const manifest = await createBackup(context, path, flags);
  const dependent = path === "-" ? flags.manifest : path;
  if (flags.base !== undefined) {
    await noteDependent(flags.base, manifest.id, dependent).catch((error: unknown) =>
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
  const { inspectBackup } = await import("@titan/client/backup");
  const options = { encryptionKey: await readKey(flags, context), signal: context.call.signal };
  const { manifest, path, removed } = await addToSeries(directory, keep, {
    create: (partial) => createBackup(context, partial, flags, resolve(directory)),
    inspect: (one) => inspectBackup(one, options),
    warn: (text) => context.print.warn(text),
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
  const manifest = await withProgress(context, (onProgress) =>
    verifyBackup(only ?? sources, { ...options, onProgress }),
  );
  const note = only !== undefined && manifest.baseId !== null ? "; its base was not checked" : "";
  const text = `Verified ${keyCount(manifest.keys)}${note}${describe(manifest)}`;
  await context.print.done(text, manifest);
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

async function transferOptions(flags: TransferFlags, context: CommandContext) {
  return {
    encryptionKey: await readKey(flags, context),
    keyspaces: flags.keyspace?.split(","),
    prefix: toRange(undefined, flags, context).prefix,
    access: flags.access ? undefined : false,
    resume: flags.resume,
    timeoutMs: flags.timeout,
    onWarning: (message: string) => context.print.warn(message),
    signal: context.call.signal,
  };
}

/**
 * A text file gives the same key whatever its encoding, line ends and surrounding white space. Any
 * other file is taken byte for byte.
 */
async function readKey(
  { encryptionKeyFile }: TransferFlags,
  { ports, call }: CommandContext,
): Promise<string | Uint8Array | undefined> {
  if (encryptionKeyFile === undefined) return undefined;
  const bytes = await readValue(ports, encryptionKeyFile, call.signal);
  const mark = Buffer.from(bytes.subarray(0, 2)).toString("hex");
  const encoding = { fffe: "utf-16le", feff: "utf-16be" }[mark] ?? "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes).replaceAll("\r\n", "\n").trim();
  } catch {
    return bytes;
  }
}

function toSources(paths: readonly string[], context: CommandContext): BackupSource[] {
  if (paths.indexOf("-") !== paths.lastIndexOf("-")) {
    throw new UsageError("only one backup can come from standard input");
  }
  const { ports, call } = context;
  return paths.map((path) => (path === "-" ? readChunks(ports, path, call.signal) : path));
}

/** Shows the progress that `task` reports in the status line, until it ends. */
async function withProgress<Result>(
  { ports: { clock }, call, print }: CommandContext,
  task: (onProgress: (progress: BackupProgress) => void) => Promise<Result>,
): Promise<Result> {
  let latest: BackupProgress | undefined;
  let startedMs = clock.monotonicMs();
  const show = async (): Promise<void> => {
    if (latest === undefined) return;
    const { phase, keys: entries, bytes, fraction } = latest;
    const totalBytes = fraction ? bytes / fraction : undefined;
    const elapsedMs = clock.monotonicMs() - startedMs;
    await print.status(`${phase} ${progressText({ entries, bytes, totalBytes, elapsedMs })}`);
  };
  const tick = (): void => {
    cancel = clock.schedule(PROGRESS_INTERVAL_MS, tick);
    void show();
  };
  let cancel = clock.schedule(PROGRESS_INTERVAL_MS, tick);
  try {
    return await task((progress) => {
      // The rate is measured anew for each phase, and when a phase starts over.
      const { phase, keys } = latest ?? progress;
      if (phase !== progress.phase || keys > progress.keys) startedMs = clock.monotonicMs();
      latest = progress;
    });
  } catch (error) {
    throw call.signal.aborted ? call.signal.reason : error;
  } finally {
    cancel();
    await show();
  }
}

/** The lines that describe a backup below the summary. */
function describe(manifest: BackupManifest): string {
  const { id, baseId, encrypted, stale, moment, selection, missingShards } = manifest;
  const kind = baseId === null ? "full" : `incremental on ${baseId}`;
  const prefix = JSON.stringify(Buffer.from(selection.prefix, "hex").toString());
  const lines = [
    `backup     ${id}, ${kind}, ${encrypted ? "encrypted" : "not encrypted"}`,
    `moment     ${moment.from} to ${moment.to}`,
    `keyspaces  ${manifest.keyspaces.map(({ name }) => name).join(", ")}`,
  ];
  if (selection.prefix !== "") lines.push(`prefix     ${prefix}`);
  const quorum = manifest.keyspaces.flatMap((one) => (one.quorum ? one.name : []));
  if (quorum.length > 0)
    lines.push(`quorum     ${quorum.join(", ")}: read key by key, not as a snapshot`);
  if (stale) lines.push("STALE      read without a majority: acknowledged writes may be missing");
  if (manifest.incomplete !== undefined) {
    lines.push(`INCOMPLETE ${manifest.incomplete.join(", ")}: acknowledged writes may be missing`);
  }
  if (missingShards.length > 0) {
    lines.push(`MISSING    all keys of these shards: ${missingShards.join(", ")}`);
  }
  return lines.map((line) => `\n  ${line}`).join("");
}
