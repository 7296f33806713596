/** The help text, the parser of the command line, and the exit codes. */
import { type ParseArgsConfig, parseArgs } from "node:util";
import { IMPORT_FORMATS, type ImportOptions } from "@titan/kv-common/import";
import { resolveImportOptions } from "@titan/kv-common/import-reader";
import { parseQuantity, reasonOf, SIZE_UNITS } from "@titan/platform";
import { IndexMemory, MIN_INDEX_MEMORY_BYTES } from "../model/index-memory.js";

export const HELP: string = `Usage: bitcask <command> <directory> [arguments] [--json]

  stat DIR                 show key, byte and file statistics
  verify DIR               check all files for damage without changing them
  repair DIR               recover intact records and move damaged files aside
      --accept-loss        even if records are lost, so that keys may revert or return
  merge DIR                rewrite files with dead bytes or a different encryption key
      --all                rewrite all files
  convert DIR --index MODE move the key index to disk or to memory
  dump DIR                 write entries as JSON lines to standard output
      --prefix TEXT        only keys with this prefix
      --limit N            at most N entries
  load DIR [FILE]          load FILE or standard input: JSON lines, an array, an object, CSV,
                           TSV or an export of etcd; also compressed with gzip. An export of
                           Consul needs --format consul. FILE is checked before the first write
      --create             create the store if it does not exist
      --batch N            entries per atomic batch, 1 to 100000 (default 1000)
      --dry-run            check the input, write nothing
      --bypass-collections write into existing collections and queues; then call rebuild()
      --accept-loss        only warn of what cannot be stored, such as leases or siblings
      --format NAME        ${IMPORT_FORMATS.join(", ")}
                           (default: detected)
      --encoding NAME      the character encoding, such as windows-1252
      --key-field NAME     the field that holds the key (default: key)
      --value-field NAME   the field that holds the value (default: value); others are ignored
      --whole-record       store each record as a JSON object
      --columns NAMES      CSV: the columns of a file without a header
      --delimiter CHAR     CSV: the delimiter, or "tab" (default: detected)
      --no-quotes          CSV: quotes are ordinary characters
      --base64, --hex      keys and values are strings in this encoding; JSON lines also need
                           --format jsonl, and a dump needs neither
      --key-encoding NAME, --value-encoding NAME
                           the encoding of only keys or only values: utf8, hex or base64
  checkpoint DIR TARGET    copy the store to a new or empty directory, using hard links
  backup DIR [FILE]        write a backup to FILE or to standard output
  restore FILE DIR         create a store from a backup; FILE "-" is standard input

  --key-file [ID=]PATH     an encryption key, as 32 bytes, hexadecimal or base64; ID defaults to 1.
                           May be repeated; the last key encrypts new files. The variable
                           BITCASK_KEYS also supplies keys: [ID=]KEY, separated by commas
  --index MODE             memory or disk: the index of the store that convert, load, checkpoint
                           or restore writes (default: unchanged; memory for a new store)
  --index-memory SIZE      memory for a disk index, in bytes, KiB, MiB or GiB (default 128MiB)
  --json                   print results as JSON
  --help, --version        show this help or the package version

Each JSON line is {"key": …, "value": …, "expiresAtMs": …}; keys and values are strings,
or {"base64": "…"} for bytes that are not UTF-8; expiresAtMs may be omitted or replaced by "ttlMs",
which counts from the load. "titan import" reads a dump, and load reads a "titan export".

Only convert and repair need the store to themselves. The other commands work beside processes
that opened it with openShared(), and those that only read beside any process.

Exit codes: 0 success, 1 failure, 2 usage error, 3 damage found, 4 store in use.
`;

export class UsageError extends Error {
  override readonly name: string = "UsageError";
}

export interface CommandLine {
  readonly command: string;
  readonly arguments: readonly string[];
  readonly isJson: boolean;
  readonly isHelp: boolean;
  readonly prefix: string | undefined;
  readonly limit: number | undefined;
  readonly batchLines: number;
  readonly mayCreate: boolean;
  readonly mergesAll: boolean;
  readonly index: "memory" | "disk" | undefined;
  readonly indexMemory: IndexMemory | undefined;
  readonly keyFiles: readonly string[];
  readonly isDryRun: boolean;
  readonly input: ImportOptions;
}

const LOAD_OPTIONS = {
  index: { type: "string" },
  batch: { type: "string" },
  create: { type: "boolean" },
  "dry-run": { type: "boolean" },
  "bypass-collections": { type: "boolean" },
  "accept-loss": { type: "boolean" },
  format: { type: "string" },
  encoding: { type: "string" },
  "key-field": { type: "string" },
  "value-field": { type: "string" },
  "whole-record": { type: "boolean" },
  columns: { type: "string" },
  delimiter: { type: "string" },
  "no-quotes": { type: "boolean" },
  base64: { type: "boolean" },
  hex: { type: "boolean" },
  "key-encoding": { type: "string" },
  "value-encoding": { type: "string" },
} as const satisfies ParseArgsConfig["options"];

const OPTIONS = {
  json: { type: "boolean" },
  help: { type: "boolean", short: "h" },
  prefix: { type: "string" },
  limit: { type: "string" },
  ...LOAD_OPTIONS,
  "index-memory": { type: "string" },
  all: { type: "boolean" },
  "key-file": { type: "string", multiple: true },
} as const satisfies ParseArgsConfig["options"];

/** The options that every command takes. */
const COMMON = ["json", "help", "key-file", "index-memory"];

/** For each command: its fewest and most arguments, and its own options. */
const COMMANDS: Readonly<Record<string, readonly [number, number, readonly string[]]>> = {
  stat: [1, 1, []],
  verify: [1, 1, []],
  repair: [1, 1, ["accept-loss"]],
  merge: [1, 1, ["all"]],
  convert: [1, 1, ["index"]],
  dump: [1, 1, ["prefix", "limit"]],
  load: [1, 2, Object.keys(LOAD_OPTIONS)],
  checkpoint: [2, 2, ["index"]],
  backup: [1, 2, []],
  restore: [2, 2, ["index"]],
};

/** @throws UsageError */
export function parseCommandLine(argv: readonly string[]): CommandLine {
  let parsed: ReturnType<typeof parse>;
  try {
    parsed = parse(argv);
  } catch (error) {
    const [message = ""] = reasonOf(error).split(". ");
    throw new UsageError(message, { cause: error });
  }
  const [command = "", ...rest] = parsed.positionals;
  const { values } = parsed;
  const isHelp = values.help === true || command === "help";
  if (!isHelp) check(command, rest, Object.keys(values));
  if (!isHelp) checkEffects(parsed);
  // A URL would become a directory named "s3:".
  if (!isHelp && rest.some((path) => /^(s3|gs|az|https?):\/\//i.test(path))) {
    throw new UsageError(
      "bitcask takes paths, not URLs; for object storage, pipe a backup: bitcask backup DIR | aws s3 cp - s3://bucket/name",
    );
  }
  return {
    command,
    arguments: rest,
    isJson: values.json === true,
    isHelp,
    prefix: values.prefix,
    limit: values.limit === undefined ? undefined : count("limit", values.limit, 0, 2 ** 53 - 1),
    batchLines: values.batch === undefined ? 1000 : count("batch", values.batch, 1, 100_000),
    mayCreate: values.create === true,
    mergesAll: values.all === true,
    index: choice("index", values.index, ["memory", "disk"]),
    indexMemory: indexMemory(values["index-memory"]),
    keyFiles: values["key-file"] ?? [],
    isDryRun: values["dry-run"] === true,
    input: importOptions(parsed),
  };
}

function importOptions({ values }: ReturnType<typeof parse>): ImportOptions {
  if (values.hex && values.base64) throw new UsageError("specify --hex or --base64, not both");
  const both = values.hex ? "hex" : values.base64 ? "base64" : undefined;
  const encodings = ["utf8", "hex", "base64"] as const;
  const options: ImportOptions = {
    format: choice("format", values.format, IMPORT_FORMATS),
    encoding: values.encoding,
    keyField: values["key-field"],
    valueField: values["value-field"],
    wholeRecord: values["whole-record"],
    columns: values.columns?.split(","),
    delimiter: values.delimiter,
    acceptLoss: values["accept-loss"],
    bypassCollections: values["bypass-collections"],
    quotes: values["no-quotes"] !== true,
    keyEncoding: choice("key-encoding", values["key-encoding"], encodings) ?? both,
    valueEncoding: choice("value-encoding", values["value-encoding"], encodings) ?? both,
  };
  try {
    return resolveImportOptions(options);
  } catch (error) {
    throw new UsageError(reasonOf(error), { cause: error });
  }
}

function choice<Name extends string>(
  option: string,
  text: string | undefined,
  names: readonly Name[],
): Name | undefined {
  const name = names.find((one) => one === text);
  if (name === text) return name;
  throw new UsageError(`--${option} must be one of ${names.join(", ")}: ${text}`);
}

/** Refuses an option that would have no effect. */
function checkEffects({ values, positionals, tokens }: ReturnType<typeof parse>): void {
  const [command, , file = "-"] = positionals;
  const names = tokens.flatMap((token) =>
    token.kind === "option" && token.value !== undefined ? [token.name] : [],
  );
  const repeated = names.find((name, index) => name !== "key-file" && names.indexOf(name) < index);
  if (repeated !== undefined) throw new UsageError(`--${repeated} is given more than once`);
  if (command === "restore" && values["key-file"] !== undefined) {
    throw new UsageError(
      "restore takes no --key-file: files are encrypted as in the backup, if at all; to change that, run merge with the key afterwards",
    );
  }
  if (values["index-memory"] !== undefined && (command === "verify" || values.index === "memory")) {
    throw new UsageError("--index-memory has no effect on verify or on a memory index; omit it");
  }
  if (command === "backup" && file === "-" && values.json) {
    throw new UsageError("--json needs a FILE, since the backup would go to standard output");
  }
}

function parse(argv: readonly string[]) {
  return parseArgs({
    args: [...argv],
    options: OPTIONS,
    allowPositionals: true,
    strict: true,
    tokens: true,
  });
}

function check(command: string, rest: readonly string[], options: readonly string[]): void {
  if (command === "") throw new UsageError("a command is missing");
  const rule = Object.hasOwn(COMMANDS, command) ? COMMANDS[command] : undefined;
  if (rule === undefined) throw new UsageError(`unknown command "${command}"`);
  const [fewest, most, allowed] = rule;
  if (rest.length < fewest) throw new UsageError(`${command} needs ${fewest} argument(s)`);
  if (rest.length > most)
    throw new UsageError(`${command} does not accept the argument "${rest[most]}"`);
  if (rest.includes("")) throw new UsageError(`an argument of ${command} is empty`);
  if (command === "convert" && !options.includes("index")) {
    throw new UsageError("convert needs --index disk or --index memory");
  }
  for (const option of options) {
    if (COMMON.includes(option) || allowed.includes(option)) continue;
    throw new UsageError(`${command} has no option --${option}`);
  }
}

function count(option: string, text: string, lowest: number, highest: number): number {
  const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (value >= lowest && value <= highest) return value;
  throw new UsageError(`--${option} must be an integer of at least ${lowest}: ${text}`);
}

function indexMemory(text: string | undefined): IndexMemory | undefined {
  if (text === undefined) return undefined;
  const bytes = Math.floor(parseQuantity(text, SIZE_UNITS));
  if (bytes >= MIN_INDEX_MEMORY_BYTES) return new IndexMemory(bytes);
  const minimum = `${MIN_INDEX_MEMORY_BYTES / 2 ** 20}MiB`;
  throw new UsageError(
    `--index-memory must be a size of at least ${minimum}, in bytes, KiB, MiB or GiB: ${text}`,
  );
}

/** The exit codes. The numbers are API: scripts test them. */
export const EXIT = Object.freeze({
  /** Done. Also when the reader of the output went away early, as in `bitcask dump … | head -1`. */
  ok: 0,
  /** The command failed; the message says why, and what it had done by then. */
  failed: 1,
  /** The command line is wrong; nothing was done. */
  usage: 2,
  /** `verify` found damage, or `repair` could not recover everything. */
  damaged: 3,
  /** Another process has the store open. */
  locked: 4,
} as const);

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];
