/** What `import` and `batch` share: the options that describe a file of records. */

import {
  IMPORT_FORMATS,
  type ImportEntry,
  type ImportOptions,
  InputError,
} from "@titan/kv-common/import";
import { reasonOf } from "@titan/platform";
import { checkKey } from "../encoding.js";
import type { CliCommand } from "../parse/command.js";

/** The longest time to live that a server accepts. */
const MAX_TTL_MS = 100 * 365 * 24 * 3_600_000;

export function withRecordOptions(command: CliCommand): CliCommand {
  return command
    .choiceOption("--format <name>", "the format (default: detected)", IMPORT_FORMATS)
    .option("--encoding <name>", "the character encoding, such as windows-1252")
    .option("--key-column, --key-field <name>", "the field with the key (default: key)")
    .option("--value-column, --value-field <name>", "the field with the value (default: value)")
    .option("--whole-record", "store each row or record as a JSON object")
    .option("--columns <names>", "CSV: the columns of a file without a header", (text) =>
      text.split(","),
    )
    .option("--delimiter <character>", "CSV: the delimiter (default: detected)")
    .option("--no-quotes", "CSV: quotes are ordinary characters")
    .option("--accept-loss", "only warn of what cannot be stored, such as leases or siblings");
}

export function hasRecordOptions(flags: ImportOptions): boolean {
  const { format, encoding, keyField, valueField, wholeRecord, columns, delimiter } = flags;
  const given = format ?? encoding ?? keyField ?? valueField ?? wholeRecord ?? columns ?? delimiter;
  return given !== undefined || flags.quotes === false || flags.acceptLoss === true;
}

/** @throws InputError if no server accepts the entry's key or expiry */
export function checkEntry(entry: ImportEntry, nowMs: number): void {
  const { ttlMs = 0, expiresAtMs } = entry;
  if ((expiresAtMs === undefined ? ttlMs : expiresAtMs - nowMs) > MAX_TTL_MS) {
    const advice = "leave it out for a key that never expires";
    throw new InputError(`the expiry is more than 100 years away; ${advice}`, entry);
  }
  try {
    checkKey(entry.key);
  } catch (error) {
    throw new InputError(reasonOf(error), entry);
  }
}
