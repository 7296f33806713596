/** `backup --follow`, `backup list`, and `backup verify` of a continuous backup. */

import type { FeedSummary, FollowProgress } from "@titan/client/backup";
import { counted, formatDuration } from "@titan/platform";
import { UsageError } from "../errors.js";
import { formatCount, formatSize, keyCount } from "../output/format.js";
import type { CliCommand, CommandContext, Ending, Work } from "../parse/command.js";
import { isoOf } from "../parse/moment.js";
import { parseSize } from "../quantities.js";
import {
  asService,
  readKey,
  type TransferFlags,
  terminable,
  transferOptions,
  withProgress,
} from "./backup-shared.js";

export interface FollowFlags extends TransferFlags {
  readonly follow?: true;
  readonly keep?: number;
  readonly interval?: number;
  readonly baseInterval?: number;
  readonly fullInterval?: number;
  readonly retryFor?: number;
  readonly spoolDir?: string;
  readonly spoolSize?: number;
}

const DURATIONS = ["interval", "baseInterval", "fullInterval", "retryFor"] as const;
const ALSO_WITH_FOLLOW = ["follow", "keep", "prefix", "encryptionKeyFile", "encryption", "access"];
const MIN_DURATION_MS = 100;
const MAX_INTERVAL_MS = 3_600_000;

export function addFollowOptions(command: CliCommand): void {
  command
    .option("--follow", "keep a continuous backup, from which any moment can be restored")
    .durationOption(
      "--interval <time>",
      "with --follow, between cuts (default 1s)",
      MAX_INTERVAL_MS,
    )
    .durationOption("--base-interval <time>", "with --follow, between base backups (default 1h)")
    .durationOption("--full-interval <time>", "with --follow, between full backups (default 24h)")
    .durationOption(
      "--retry-for <time>",
      "with --follow, give up after failing so long (default 1h)",
    )
    .option("--spool-dir <dir>", "with --follow, where cuts wait while the target is down")
    .option("--spool-size <size>", "with --follow, the most to keep there (default 1GiB)", (text) =>
      parseSize(text, "--spool-size"),
    );
}

/** @returns undefined without `--follow` */
export function planFollow(command: CliCommand, path: string): Work | undefined {
  const flags = command.optsWithGlobals<FollowFlags>();
  for (const option of command.givenOptions(...ALSO_WITH_FOLLOW)) {
    const duration = DURATIONS.find((one) => one === option.attributeName());
    if (duration === undefined && !option.long?.startsWith("--spool-")) {
      if (flags.follow) throw new UsageError(`--follow cannot be used with ${option.long}`);
    } else if (!flags.follow) throw new UsageError(`${option.long} needs --follow`);
    else if (duration !== undefined && (flags[duration] ?? 0) < MIN_DURATION_MS) {
      throw new UsageError(`${option.long} must be at least ${MIN_DURATION_MS}ms`);
    }
  }
  if (!flags.follow) return undefined;
  if (path === "-") throw new UsageError("--follow needs a directory");
  if (/^$|^s3:|:\/\//i.test(flags.spoolDir ?? "."))
    throw new UsageError("--spool-dir takes a local directory");
  return terminable((context) => asService(() => runFollow(context, path, flags)));
}

async function runFollow(context: CommandContext, path: string, flags: FollowFlags): Ending {
  const { client, print } = context;
  const { BackupError, followBackup } = await import("@titan/client/backup");
  const { resume: _, ...shared } = await transferOptions(flags, context);
  const last = await followBackup(client, path, {
    ...shared,
    keep: flags.keep,
    intervalMs: flags.interval,
    baseIntervalMs: flags.baseInterval,
    fullIntervalMs: flags.fullInterval,
    retryForMs: flags.retryFor,
    spool: flags.spoolDir,
    spoolBytes: flags.spoolSize,
    onProgress: progressReporter(context),
    onWarning: async (message) => {
      await print.warn(message);
      await print.flushWarnings(true);
    },
  });
  const text = last.isRestorable
    ? `the backup ends at ${isoOf(last.throughMs)}`
    : "its base backup is unfinished, and continues at the next run";
  await print.done(`Stopped; ${text}`, toEvent("stopped", last));
  if (!last.isRestorable)
    throw new BackupError("BACKUP_INCOMPLETE", "nothing can be restored from the backup yet");
}

/** Prints a line when the backup follower's state changes, and keeps the status line current. */
function progressReporter({ print }: CommandContext): (progress: FollowProgress) => Promise<void> {
  let latest: FollowProgress | undefined;
  const announce = async (event: string, text: string, progress: FollowProgress): Promise<void> => {
    await print.answer(toEvent(event, progress), () => `${text}\n`);
    await print.streams.out.flush();
  };
  return async (progress) => {
    const { isRestorable, lastBaseMs = 0, location, lagMs, changes, bytes, copying } = progress;
    const last = latest;
    latest = progress;
    if (last === undefined) {
      const next = isRestorable ? "" : "; taking a base backup";
      await announce("started", `Following into ${location}${next}`, progress);
    } else if (lastBaseMs !== (last.lastBaseMs ?? 0)) {
      const since = isRestorable && !last.isRestorable ? "; later moments can be restored" : "";
      await announce("base", `Saved the base backup of ${isoOf(lastBaseMs)}${since}`, progress);
    }
    const base = copying === undefined ? "" : `, base backup at ${keyCount(copying.keys)}`;
    const saved = `${formatCount(changes)} changes, ${formatSize(bytes)}`;
    await print.status(`following: ${saved}, lag ${formatDuration(lagMs)}${base}`);
  };
}

function toEvent(event: string, progress: FollowProgress): object {
  const { id, location, throughMs, isRestorable, gaps, lastBaseMs, changes, bytes } = progress;
  const lastBase = lastBaseMs === undefined ? null : isoOf(lastBaseMs);
  const through = isoOf(throughMs);
  return { event, id, location, through, restorable: isRestorable, gaps, lastBase, changes, bytes };
}

export async function runList(context: CommandContext, path: string, flags: TransferFlags): Ending {
  const { inspectFeed } = await import("@titan/client/backup");
  const options = { encryptionKey: await readKey(flags, context), signal: context.call.signal };
  const summary = await inspectFeed(path, options);
  await context.print.answer(summary, () => `${linesOf(summary).join("\n")}\n`);
}

/** @returns false if the path is not a continuous backup */
export async function verifyIfFeed(
  context: CommandContext,
  path: string,
  encryptionKey: string | Uint8Array | undefined,
): Promise<boolean> {
  const { isFeed, verifyFeed } = await import("@titan/client/backup");
  const { signal } = context.call;
  if (!(await isFeed(path, { signal }))) return false;
  const verified = await withProgress(context, (onProgress) =>
    verifyFeed(path, { encryptionKey, signal, onProgress }),
  );
  const { bases, deltas } = verified;
  const counts = `${counted(bases.length, "base backup")} and ${counted(deltas, "delta")}`;
  await context.print.done([`Verified ${counts}`, ...linesOf(verified)].join("\n  "), verified);
  return true;
}

function linesOf(summary: FeedSummary): string[] {
  const { id, clusterId, encrypted, selection, intervals, bases, damage = [] } = summary;
  const lines = [
    `backup     ${id}, continuous, ${encrypted ? "encrypted" : "not encrypted"}`,
    `cluster    ${clusterId}`,
  ];
  if (selection.keyspaces !== null) lines.push(`keyspaces  ${selection.keyspaces.join(", ")}`);
  const prefix = Buffer.from(selection.prefix, "hex").toString();
  if (prefix !== "") lines.push(`prefix     ${JSON.stringify(prefix)}`);
  const fulls = bases.filter(({ kind }) => kind === "full").length;
  const newest = bases.length === 0 ? "" : `; the newest of ${bases.at(-1)?.time}`;
  lines.push(`bases      ${fulls} full, ${bases.length - fulls} incremental${newest}`);
  for (const [at, { from, to }] of intervals.entries()) {
    const before = intervals[at - 1];
    const why = summary.pauses?.some((pause) => pause.to === from) ? ", no cuts were taken" : "";
    if (before !== undefined) lines.push(`GAP        ${period(before.to, from)}${why}`);
    lines.push(`restorable ${period(from, to)}`);
  }
  const reason = damage.length > 0 ? "" : " yet: no base backup is finished";
  if (intervals.length === 0) lines.push(`restorable nothing${reason}`);
  if (summary.quorumCopiedAt) lines.push(`quorum     keyspaces as of ${summary.quorumCopiedAt}`);
  return [...lines, ...damage.map((one) => `DAMAGE     ${one}`)];
}

function period(from: string, to: string): string {
  return `${from} to ${to} (${formatDuration(Math.abs(Date.parse(to) - Date.parse(from)))})`;
}
