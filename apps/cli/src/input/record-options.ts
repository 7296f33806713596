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
    .option("--no-quotes", "CSV: quotes are ordinary characters");
}

export function hasRecordOptions(flags: ImportOptions): boolean {
  const { format, encoding, keyField, valueField, wholeRecord, columns, delimiter } = flags;
  const given = format ?? encoding ?? keyField ?? valueField ?? wholeRecord ?? columns ?? delimiter;
  return given !== undefined || flags.quotes === false;
}

/** @throws InputError if no server accepts the entry's key */
export function checkEntry(entry: ImportEntry): void {
  try {
    checkKey(entry.key);
  } catch (error) {
    throw new InputError(reasonOf(error), entry);
  }
}
