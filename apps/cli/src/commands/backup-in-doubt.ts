/** `backup in-doubt`: lists the transactions that a stale backup may have only in part. */

import type { InDoubt } from "@titan/client/backup";
import { UsageError } from "../errors.js";
import { formatCount } from "../output/format.js";
import { jsonBytes } from "../output/json.js";
import type { Printer } from "../output/printer.js";
import type { CommandContext, Ending } from "../parse/command.js";
import { readKey, type TransferFlags, toSources, withProgress } from "./backup-shared.js";

export async function runInDoubt(
  context: CommandContext,
  paths: string[],
  flags: TransferFlags,
): Ending {
  const { print, call } = context;
  const [source, ...others] = toSources(paths, context);
  if (source === undefined || others.length > 0) throw new UsageError("name one backup");
  const { inspectBackup } = await import("@titan/client/backup");
  const options = { encryptionKey: await readKey(flags, context), signal: call.signal };
  const { manifest, inDoubt = [] } = await withProgress(context, (onProgress) =>
    inspectBackup(source, { ...options, onProgress }),
  );
  for (const doubt of inDoubt) await print.answer(toJson(doubt), () => toText(doubt, print));
  const { stale, rescue } = manifest;
  if (stale && (rescue === undefined || rescue.reason !== undefined)) {
    const reason = rescue?.reason ?? "an older release made this backup";
    await print.warn(`transactions that are not listed may be partial: ${reason}`);
  } else if (inDoubt.length === 0) await print.remark("no transaction is partial");
}

function toJson(doubt: InDoubt): object {
  if (doubt.type === "range") return doubt;
  return { ...doubt, keys: doubt.keys.map(({ key, state }) => ({ key: jsonBytes(key), state })) };
}

function toText(doubt: InDoubt, print: Printer): string {
  if (doubt.type === "range") {
    const { shard, startToken, endToken, state, lostEntries } = doubt;
    const lost = lostEntries ? `; at least ${formatCount(lostEntries)} log entries are lost` : "";
    return `shard ${shard}, tokens ${startToken} to ${endToken}: unknown keys may be ${state}${lost}\n`;
  }
  const { id, keyspace, keys, exact } = doubt;
  const lines = keys.map(({ key, state }) => `  ${state.padEnd(8)} ${print.quoted(key)}\n`);
  const more = exact ? "" : ", perhaps with further keys";
  return `transaction ${id} in ${keyspace}${more}\n${lines.join("")}`;
}
