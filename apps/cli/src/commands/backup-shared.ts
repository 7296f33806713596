/** What the commands that write or read backups share: flags, progress and descriptions. */

import { setMaxListeners } from "node:events";
import type {
  BackupManifest,
  BackupOptions,
  BackupProgress,
  BackupRescue,
  BackupSource,
} from "@titan/client/backup";
import { existingPart, reasonWithoutPath } from "@titan/platform";
import { decodeText } from "@titan/platform/text";
import { Interrupted, StoppedMidway, UsageError } from "../errors.js";
import { readChunks, readValue } from "../input/read.js";
import { formatCount } from "../output/format.js";
import { OutputClosed } from "../output/output.js";
import { PROGRESS_INTERVAL_MS, progressText } from "../output/progress.js";
import { toRange } from "../parse/arguments.js";
import type { CommandContext, Ending, Work } from "../parse/command.js";

/** These include the global options, which are absent unless they were given. */
export interface TransferFlags {
  readonly encryptionKeyFile?: string;
  readonly encryption?: boolean;
  readonly keyspace?: string;
  readonly prefix?: string;
  readonly access: boolean;
  readonly resume?: true;
  readonly timeout?: number;
}

type ClusterOption =
  "encryptionKey" | "encryption" | "access" | "timeoutMs" | "onWarning" | "signal";

/** The options of every transfer, including those of a standby, which selects no keys. */
export async function clusterOptions(
  flags: TransferFlags,
  context: CommandContext,
): Promise<Pick<BackupOptions, ClusterOption>> {
  return {
    encryptionKey: await readKey(flags, context),
    encryption: flags.encryption === false ? false : undefined,
    access: flags.access ? undefined : false,
    timeoutMs: flags.timeout,
    onWarning: (message) => context.print.warn(message),
    signal: context.call.signal,
  };
}

export async function transferOptions(
  flags: TransferFlags,
  context: CommandContext,
): Promise<Pick<BackupOptions, ClusterOption | "keyspaces" | "prefix" | "resume">> {
  return {
    ...(await clusterOptions(flags, context)),
    keyspaces: flags.keyspace?.split(","),
    prefix: toRange(undefined, flags, context).prefix,
    resume: flags.resume,
  };
}

/**
 * Reads the encryption key file. A text file gives the same key whatever its encoding, line ends
 * and surrounding white space. Any other file is used byte for byte.
 */
export async function readKey(
  { encryptionKeyFile }: TransferFlags,
  { ports, call }: CommandContext,
): Promise<string | Uint8Array | undefined> {
  if (encryptionKeyFile === undefined) return undefined;
  const bytes = await readValue(ports, encryptionKeyFile, call.signal).catch((error: unknown) => {
    const { cause } = error as Error;
    if (call.signal.aborted || cause === undefined) throw error;
    throw new UsageError(
      `cannot read --encryption-key-file ${existingPart(encryptionKeyFile)}: ` +
        `${reasonWithoutPath(cause)}; specify the path of a readable file, not the key itself`,
    );
  });
  try {
    return decodeText(bytes, { fatal: true }).replaceAll("\r\n", "\n").trim();
  } catch {
    return bytes;
  }
}

export function toSources(paths: readonly string[], context: CommandContext): BackupSource[] {
  if (paths.indexOf("-") !== paths.lastIndexOf("-")) {
    throw new UsageError("only one backup can come from standard input");
  }
  const { ports, call } = context;
  return paths.map((path) => (path === "-" ? readChunks(ports, path, call.signal) : path));
}

/** Shows the progress that `task` reports in the status line, until it ends. */
export async function withProgress<Result>(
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
      // The rate is measured again for each phase, and when a phase starts over.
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

/** Makes SIGTERM interrupt the work as Ctrl-C does, since that is how schedulers end a job. */
export function terminable(work: Work): Work {
  return async (context) => {
    const terminated = new AbortController();
    const { call, ports } = context;
    const stopListening = ports.onSignal(() => terminated.abort(new Interrupted()), "SIGTERM");
    const signal = AbortSignal.any([call.signal, terminated.signal]);
    setMaxListeners(0, signal);
    try {
      return await work({ ...context, call: { ...call, signal } });
    } finally {
      stopListening();
    }
  };
}

/**
 * Runs a long-lived command, and makes a closed output a failure. Other commands exit with 0 in
 * that case, but here a supervisor would take that for a clean stop.
 */
export async function asService(run: () => Ending): Ending {
  try {
    return await run();
  } catch (error) {
    if (!(error instanceof OutputClosed)) throw error;
    const soFar = { text: "it has stopped following", counts: {}, needsWholeOutput: true };
    throw new StoppedMidway(error, { ...soFar, outcome: "unknown" });
  }
}

/** The lines that describe a backup below the summary. */
export function describe(manifest: BackupManifest): string {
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
  else if (manifest.ordered === false)
    lines.push("UNORDERED  may hold a write but not an earlier one (the disks were full)");
  if (manifest.rescue !== undefined) lines.push(...verdictLines(manifest.rescue));
  if (manifest.incomplete !== undefined) {
    lines.push(`INCOMPLETE ${manifest.incomplete.join(", ")}: acknowledged writes may be missing`);
  }
  if (missingShards.length > 0) {
    lines.push(`MISSING    all keys of these shards: ${missingShards.join(", ")}`);
  }
  return lines.map((line) => `\n  ${line}`).join("");
}

function verdictLines({ verdict, transactions, keys, ranges, reason }: BackupRescue): string[] {
  if (verdict === "proved") return ["proved     no transaction is partial"];
  const counts = [
    `transactions: ${formatCount(transactions)}`,
    `their keys: ${formatCount(keys)}`,
    ...(ranges > 0 ? [`token ranges with others (inexact): ${formatCount(ranges)}`] : []),
  ];
  return [
    ...(verdict === "in-doubt" ? [`IN DOUBT   ${counts.join(", ")}`] : []),
    ...(reason === undefined ? [] : [`UNPROVED   any transaction may be partial: ${reason}`]),
  ];
}

export function parseToken(text: string): number {
  if (/^\d+$/.test(text) && Number(text) < 8e15) return Number(text);
  throw new UsageError(`--min-token takes a fencing token, a whole number, not '${text}'`);
}
