/** `import` stores the entries of a file, many at once. */

import type { QuorumOptions } from "@titan/client";
import {
  type EntryReader,
  type ImportOptions,
  lastCompleteLine,
  positionText,
} from "@titan/kv-common/import";
import { createEntryReader } from "@titan/kv-common/import-reader";
import { StoppedMidway } from "../errors.js";
import { isClientError } from "../failure.js";
import { readChunks } from "../input/read.js";
import { checkEntry, withRecordOptions } from "../input/record-options.js";
import { formatCount, keyCount } from "../output/format.js";
import { ProgressMeter } from "../output/progress.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { toLevels, withWriteLevels } from "../parse/consistency.js";
import { ImportLimits } from "./import-limits.js";
import { PutWindow } from "./put-window.js";
import { SiblingLines } from "./sibling-lines.js";

interface ImportFlags extends ImportOptions, QuorumOptions {
  readonly dryRun?: true;
}

export function registerImport(program: CliCommand): void {
  const usage = program.isShell ? "<file> [options]" : "[file] [options]";
  const command = withWriteLevels(
    program.define("import", usage, "store the keys and values of a file"),
  )
    .description(
      "Stores keys and values from a JSON, CSV or TSV file. Other keys are unchanged. Each key " +
        "is stored separately: a failed import reports which keys were stored, and can be repeated.",
    )
    .fileArgument()
    .option("--dry-run", "check the file without storing anything");
  withRecordOptions(command)
    .addHelpText("after", FORMAT + (program.isShell ? "" : EXAMPLES))
    .run(run);
}

function createReader(
  flags: ImportFlags,
  { encodings }: CommandContext,
  limits: ImportLimits,
): EntryReader {
  return createEntryReader({
    ...flags,
    keyEncoding: encodings.key,
    valueEncoding: encodings.value,
    handlesSiblings: true,
    maxValueBytes: () => limits.maxValueBytes(),
  });
}

async function run(context: CommandContext, path: string | undefined, flags: ImportFlags): Ending {
  const file = path ?? "-";
  const { client, ports, call, print } = context;
  const dryRun = flags.dryRun === true;
  const limits = new ImportLimits(context);
  const reader = createReader(flags, context, limits);
  const meter = new ProgressMeter(ports.clock, await ports.sizeOf(file));
  const window = new PutWindow(client, { ...call, ...toLevels(flags) }, ports.clock);
  const siblings = new SiblingLines(context);
  let lastLine = 0;
  let extraValues = 0;
  let expired = 0;
  const target = {
    keys: (range: object) => client.keys({ ...call, ...range }),
    put: (key: Buffer, value: Buffer) => client.put(key, value, call),
  };
  const dryTarget = { keys: (range: object) => limits.keysIfReachable(range) };
  try {
    const chunks = meter.counted(readChunks(ports, file, call.signal));
    for await (const entry of reader.read(chunks, dryRun ? dryTarget : target)) {
      call.signal.throwIfAborted();
      checkEntry(entry);
      const { expiresAtMs } = entry;
      if (expiresAtMs !== undefined && expiresAtMs <= ports.clock.wallMs()) {
        expired += 1;
        await window.supersede(entry);
      } else {
        const isSibling = siblings.continuesKey(entry);
        if (isSibling) extraValues += 1;
        if (dryRun) await limits.check(entry, isSibling);
        else await window.add(entry, isSibling ? siblings : undefined);
      }
      meter.entries += 1;
      if (window.hasFailed) break;
      lastLine = lastCompleteLine(entry);
      const progress = meter.update();
      if (progress !== undefined) await print.status(progress);
    }
    await window.settled();
    if (dryRun) await limits.checkKeyspace();
  } catch (error) {
    await window.settled();
    // If nothing was written, report the error alone, without a summary of the progress.
    if (!call.signal.aborted && !window.hasFailed && window.applied === 0) throw error;
    throw stopped(call.signal.aborted ? call.signal.reason : error, window, lastLine);
  } finally {
    if (!print.isJson) for (const warning of reader.warnings) await print.warn(warning);
    if (window.late > 0) {
      await print.warn(
        `${keyCount(window.late)} may expire late; repeat the import to correct this`,
      );
    }
  }
  if (window.hasFailed) throw stopped(call.signal.reason, window, lastLine);
  const { bytes } = meter;
  const checked = meter.entries - extraValues;
  expired += window.expired;
  const imported = dryRun ? 0 : checked - expired;
  const warnings = reader.warnings.length > 0 ? reader.warnings : undefined;
  const json = { imported, checked, bytes, dryRun, format: reader.origin, warnings };
  const from = reader.origin === undefined ? "" : ` (${reader.origin} export)`;
  const text = dryRun
    ? `Checked ${keyCount(checked)}${from}; nothing was written`
    : `Imported ${keyCount(imported)}${from}`;
  if (expired === 0) return print.done(text, json);
  await print.done(`${text}; skipped ${keyCount(expired)} that had expired`, { ...json, expired });
}

/** @param cause is `undefined` when a failed put has stopped the import */
function stopped(
  cause: unknown,
  { applied, failures }: PutWindow,
  lastLine: number,
): StoppedMidway {
  const unknown = failures.filter(
    ({ error }) => !isClientError(error) || error.outcome === "unknown",
  ).length;
  const [first] = failures.toSorted(
    (a, b) => a.at.line - b.at.line || (a.at.item ?? 0) - (b.at.item ?? 0),
  );
  const wholeUpToLine = first === undefined ? lastLine : first.at.line - 1;
  const written = `${keyCount(applied)} ${applied === 1 ? "was" : "were"} written`;
  const open = unknown === 0 ? "" : `, ${formatCount(unknown)} more may have been`;
  const upTo = `those up to line ${formatCount(wholeUpToLine)} are among them`;
  const isUntouched = applied === 0 && unknown === 0;
  const what = isUntouched ? "nothing was written" : `${written}${open}`;
  return new StoppedMidway(cause ?? first?.error, {
    place: cause === undefined && first !== undefined ? `${positionText(first.at)}: ` : "",
    text: applied > 0 && wholeUpToLine > 0 ? `${what}; ${upTo}` : what,
    counts: { applied, unknown, wholeUpToLine },
    outcome: isUntouched ? "not-applied" : "unknown",
    advice: "The import can be repeated: keys that are already stored are stored again.",
  });
}

const FORMAT = `
Formats, detected from the content, also with gzip, or in UTF-16 with a byte order mark:
  jsonl     {"key":"user:1","value":"Ada"} on each line, as from 'titan export' and 'bitcask dump'
  array     an array of such objects, or of [key, value] pairs
  object    {"user:1":"Ada","user:2":"Grace"}
  etcd      the output of 'etcdctl get --prefix "" -w json'
  consul    the output of 'consul kv export'
  csv, tsv  a header with the columns key and value; a title above it and blank rows are skipped

Strings are stored as text, and other JSON values as JSON. --base64 and --hex decode strings; for JSON lines
they also need --format jsonl, and an export needs neither.
In a record, {"base64":"…"} and {"hex":"…"} are bytes. "ttlMs" counts from now, unless
there is an "expiresAtMs"; an entry is skipped if that has passed. Of two entries with one key the later one
wins. An invalid entry ends the import, and earlier ones may be stored by then: --dry-run finds it first, and
checks the server's limits if it can reach one.
`;

const EXAMPLES = `
Examples:
  titan import backup.ndjson --dry-run
  titan import backup.ndjson
  titan import users.ndjson.gz --keyspace copy
  titan import users.csv --key-column email --whole-record
  titan import mongoexport.json --key-field _id --whole-record
  consul kv export app/ | titan import
`;
