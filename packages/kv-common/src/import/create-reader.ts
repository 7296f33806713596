/**
 * The reader that every command with a file of records uses, so that all accept the same files. It is
 * an entry point of its own, which keeps the CSV parser out of the SDK and the server.
 */
import { EntryReader } from "./entry-reader.js";
import { excerpt, InputError } from "./input-error.js";
import { type ImportOptions, RecordDecoder } from "./records.js";
import { resolveEncoding } from "./text.js";

/**
 * @param given the options as the user has typed them
 * @throws InputError for options that are invalid or contradict each other
 */
export function createEntryReader(given: ImportOptions): EntryReader {
  return new EntryReader(resolveImportOptions(given));
}

/** @throws InputError as {@link createEntryReader} */
export function resolveImportOptions(given: ImportOptions): ImportOptions {
  const { columns, delimiter, quotes, encoding, valueField, wholeRecord } = given;
  const isTable = (columns ?? delimiter) !== undefined || quotes === false;
  const format = given.format ?? (isTable ? "csv" : undefined);
  if (isTable && format !== "csv" && format !== "tsv") {
    throw new InputError("--columns, --delimiter and --no-quotes apply to CSV and TSV only");
  }
  if (encoding !== undefined) resolveEncoding(encoding);
  if (wholeRecord && valueField !== undefined) {
    throw new InputError("specify --value-field or --whole-record, not both");
  }
  const hasNoFields = format === "object" || format === "etcd" || format === "consul";
  if (hasNoFields && new RecordDecoder(given).selectsFields) {
    throw new InputError(`--format ${format} has no fields to select`);
  }
  return {
    ...given,
    format,
    delimiter: delimiter === undefined ? undefined : parseDelimiter(delimiter),
  };
}

function parseDelimiter(delimiter: string): string {
  if (delimiter === "tab" || delimiter === "\\t") return "\t";
  if (/^[^"\r\n]$/u.test(delimiter)) return delimiter;
  throw new InputError(`--delimiter takes one character or "tab", not ${excerpt(delimiter)}`);
}
