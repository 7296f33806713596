/** What `backup`, `backup verify` and `restore` have in common. */
import type { BackupManifest, BackupProgress, BackupSource } from "@titan/client/backup";
import { readChunks, readValue } from "../input/read.js";
import type { CommandContext } from "../parse/command.js";
import type { Report } from "../report.js";
import { UsageError } from "../usage-error.js";
import { toRange } from "./range.js";

/** With the global options, which are absent unless they were given. */
export interface TransferFlags {
  readonly encryptionKeyFile?: string;
  readonly keyspace?: string;
  readonly prefix?: string;
  readonly access: boolean;
  readonly resume?: true;
  readonly timeout?: number;
}

const UPDATE_MS = 200;

export async function transferOptions(flags: TransferFlags, context: CommandContext) {
  return {
    encryptionKey: await readKey(flags, context),
    keyspaces: flags.keyspace?.split(","),
    prefix: toRange(undefined, flags, context).prefix,
    access: flags.access ? undefined : false,
    resume: flags.resume,
    timeoutMs: flags.timeout,
    signal: context.call.signal,
  };
}

/** Text counts without its encoding and surrounding white space. Other bytes count as they are. */
export async function readKey(
  { encryptionKeyFile }: TransferFlags,
  { inputs, call }: CommandContext,
): Promise<string | Uint8Array | undefined> {
  if (encryptionKeyFile === undefined) return undefined;
  const bytes = await readValue(inputs, encryptionKeyFile, call.signal);
  const mark = Buffer.from(bytes.subarray(0, 2)).toString("hex");
  const encoding = { fffe: "utf-16le", feff: "utf-16be" }[mark] ?? "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes).replaceAll("\r\n", "\n").trim();
  } catch {
    return bytes;
  }
}

export function toSources(paths: readonly string[], context: CommandContext): BackupSource[] {
  if (paths.indexOf("-") !== paths.lastIndexOf("-")) {
    throw new UsageError("only one backup can come from standard input");
  }
  const { inputs, call } = context;
  return paths.map((path) => (path === "-" ? readChunks(inputs, path, call.signal) : path));
}

/** Reports the progress of `work` until it ends. @returns its result */
export async function* withProgress<Result>(
  { ports: { clock }, call }: CommandContext,
  work: (onProgress: (progress: BackupProgress) => void) => Promise<Result>,
): AsyncGenerator<Report, Result> {
  const state: { latest?: BackupProgress; isOver?: true; wake?: () => void } = {};
  let startedMs = clock.monotonicMs();
  const result = work((progress) => {
    const { phase, keys } = state.latest ?? progress;
    if (phase !== progress.phase || keys > progress.keys) startedMs = clock.monotonicMs();
    state.latest = progress;
  });
  const end = (): void => {
    state.isOver = true;
    state.wake?.();
  };
  result.then(end, end);
  while (!state.isOver) {
    const cancel = clock.schedule(UPDATE_MS, () => state.wake?.());
    await new Promise<void>((resolve) => {
      state.wake = resolve;
    });
    cancel();
    if (state.latest === undefined) continue;
    const { phase: label, keys: entries, bytes, fraction } = state.latest;
    const totalBytes = fraction ? bytes / fraction : undefined;
    const elapsedMs = clock.monotonicMs() - startedMs;
    const progress = { label, entries, bytes, totalBytes, elapsedMs, isBesideAnswer: false };
    yield { kind: "progress", progress };
  }
  return result.catch((error: unknown) => {
    throw call.signal.aborted ? call.signal.reason : error;
  });
}

/** Lines that say what a backup shows. */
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
  if (stale) lines.push("STALE      read without a majority: acknowledged writes may be missing");
  if (missingShards.length > 0) {
    lines.push(`MISSING    all keys of these shards: ${missingShards.join(", ")}`);
  }
  return lines.map((line) => `\n  ${line}`).join("");
}
