/**
 * Implements `get --siblings` and writes with `--context`. *Siblings* are the concurrent values of a
 * key in a quorum keyspace, and a *context* is a token that identifies those which a reader has seen.
 */

import type { QuorumKeyspace, QuorumWriteResult } from "@titan/client";
import { EXIT } from "../exit-codes.js";
import { counted } from "../output/format.js";
import { jsonBytes } from "../output/json.js";
import { printable } from "../output/printable.js";
import type { CommandContext, Ending } from "../parse/command.js";
import { type ReadLevels, toLevels } from "../parse/consistency.js";

export function quorumKeyspace(context: CommandContext): QuorumKeyspace<Uint8Array, Uint8Array> {
  return context.client.quorum(context.settings.keyspace ?? "default");
}

export async function getSiblings(
  command: CommandContext,
  key: Uint8Array,
  flags: ReadLevels,
): Ending {
  const { call, print, encodings } = command;
  const options = { ...call, ...toLevels(flags) };
  const { values, siblings, context } = await quorumKeyspace(command).get(key, options);
  const found = siblings.length > 0;
  const shown = siblings.map((sibling) => ({ ...sibling, value: jsonBytes(sibling.value) }));
  await print.answer({ found, key: jsonBytes(key), siblings: shown, context }, () => {
    const lines = values.map((value) => `value\t${printable(value, encodings.value)}\n`);
    return `${lines.join("")}context\t${context}\n`;
  });
  if (found) return;
  await print.remark(`Key ${print.quoted(key)} not found`);
  return EXIT.notFound;
}

/**
 * Returns the end of a write's confirmation, which reports any remaining concurrent values.
 * @param own the number of values that the write itself has stored: 1 for a put, 0 for a delete
 */
export function remainingText({ siblings }: QuorumWriteResult, own: 0 | 1): string {
  if (siblings <= own) return "";
  return `; kept ${counted(siblings - own, "concurrent value")} (see get --siblings)`;
}
