/** `import` stores the entries of a file, many at once. */

import type { QuorumOptions } from "@titan/client";
import {
  type EntryReader,
  type ImportOptions,
  InputError,
  lastCompleteLine,
  lossError,
  positionText,
  SIBLINGS_LOST,
} from "@titan/kv-common/import";
import { createEntryReader } from "@titan/kv-common/import-reader";
import { CommandFailure, StoppedMidway } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import { isClientError } from "../failure.js";
import { isRereadable, readChunks } from "../input/read.js";
import { checkEntry, withRecordOptions } from "../input/record-options.js";
import { formatCount, keyCount } from "../output/format.js";
import { ProgressMeter } from "../output/progress.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { toLevels, withWriteLevels } from "../parse/consistency.js";
import { withBypass } from "./collection-writes.js";
import { type DefaultTtlFlags, LastingEntries, putWithoutTtl } from "./default-ttl.js";
import { ImportLimits } from "./import-limits.js";
import { PutWindow } from "./put-window.js";
import { SiblingLines } from "./sibling-lines.js";

interface ImportFlags extends ImportOptions, QuorumOptions, DefaultTtlFlags {
  readonly dryRun?: true;
}

/** One pass over the input. */
interface Pass {
  readonly file: string;
  readonly flags: ImportFlags;
  readonly limits: ImportLimits;
  readonly reader: EntryReader;
}

interface Counts {
  /** The keys that were read, without their further siblings. */
  readonly checked: number;
  readonly expired: number;
  readonly bytes: number;
}

export function registerImport(program: CliCommand): void {
  const usage = program.isShell ? "<file> [options]" : "[file] [options]";
  const command = withWriteLevels(
    program.define("import", usage, "store the keys and values of a file"),
  )
    .description(
      "Stores keys and values from a JSON, CSV or TSV file. Other keys are unchanged. Each key " +
        "is stored separately, since input of any size cannot be one atomic write. A failed import reports which keys were stored, and can be repeated.",
    )
    .fileArgument()
    .option("--dry-run", "check the file without storing anything")
    .choiceOption(
      "--default-ttl <choice>",
      "if the keyspace has one: whether entries without an expiry take it",
      ["apply", "skip"],
    );
  withRecordOptions(withBypass(command))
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
  const { print } = context;
  const dryRun = flags.dryRun === true;
  const limits = new ImportLimits(context);
  // A file is checked whole first, so that a refusal leaves the keyspace as it was.
  const isReadTwice = !dryRun && (await isRereadable(context.ports, file));
  const mayRepeat = flags.acceptLoss === true;
  const ignoresRepeats = isReadTwice && !mayRepeat;
  const reader = createReader({ ...flags, ignoresRepeats }, context, limits);
  const pass = { file, flags, limits, reader };
  if (isReadTwice) {
    const checker = createReader({ ...flags, ignoresRepeats: mayRepeat }, context, limits);
    await check(context, { ...pass, reader: checker });
  }
  let counts: Counts;
  try {
    counts = await (dryRun ? check : store)(context, pass);
  } finally {
    if (!print.isJson) for (const warning of reader.warnings) await print.warn(warning);
  }
  if (dryRun) await limits.checkKeyspace();
  const { checked, expired, bytes } = counts;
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

/** Reads the input as `store` does, and throws what that would meet. It writes nothing. */
async function check(context: CommandContext, pass: Pass): Promise<Counts> {
  const { ports, call, print } = context;
  const { file, flags, limits, reader } = pass;
  const meter = new ProgressMeter(ports.clock, await ports.sizeOf(file));
  const siblings = new SiblingLines(context, flags.acceptLoss === true);
  const chunks = meter.counted(readChunks(ports, file, call.signal));
  const target = { entries: (range: object) => limits.entriesIfReachable(range) };
  const lasting = new LastingEntries(context, flags);
  const hasLevel = (flags.w ?? flags.consistency) !== undefined;
  let extraValues = 0;
  let expired = 0;
  for await (const entry of reader.read(chunks, target)) {
    call.signal.throwIfAborted();
    const nowMs = ports.clock.wallMs();
    checkEntry(entry, nowMs);
    if ((entry.expiresAtMs ?? Infinity) <= nowMs) expired += 1;
    else {
      const isSibling = siblings.continuesKey(entry);
      if (isSibling) extraValues += 1;
      if (isSibling && !flags.acceptLoss && (await limits.isRaft(entry.key))) {
        throw lossError(SIBLINGS_LOST, entry);
      }
      if (hasLevel && (await limits.isRaft(entry.key))) {
        throw new InputError(
          "--w and --consistency need a quorum keyspace; omit them, or select one",
        );
      }
      await limits.check(entry, isSibling);
      if (limits.isReachable) await lasting.check(entry);
    }
    meter.entries += 1;
    const progress = meter.update();
    if (progress !== undefined) await print.status(`checking  ${progress}`);
  }
  return { checked: meter.entries - extraValues, expired, bytes: meter.bytes };
}

async function store(context: CommandContext, { file, flags, reader }: Pass): Promise<Counts> {
  const { client, ports, call, print } = context;
  const meter = new ProgressMeter(ports.clock, await ports.sizeOf(file));
  const lasting = new LastingEntries(context, flags);
  const acceptLoss = flags.acceptLoss === true;
  const options = { ...call, ...toLevels(flags) };
  using window = new PutWindow(lasting.client(), options, ports.clock, acceptLoss);
  const siblings = new SiblingLines(context, acceptLoss);
  let lastLine = 0;
  let extraValues = 0;
  let expired = 0;
  const target = {
    entries: (range: object) => client.scan({ ...call, ...range }),
    put: (key: Buffer, value: Buffer) => putWithoutTtl(client, key, value, call),
  };
  try {
    const chunks = meter.counted(readChunks(ports, file, call.signal));
    for await (const entry of reader.read(chunks, target)) {
      call.signal.throwIfAborted();
      const nowMs = ports.clock.wallMs();
      checkEntry(entry, nowMs);
      if ((entry.expiresAtMs ?? Infinity) <= nowMs) {
        expired += 1;
        await window.supersede(entry);
      } else {
        const isSibling = siblings.continuesKey(entry);
        if (isSibling) extraValues += 1;
        await lasting.check(entry);
        await window.add(entry, isSibling ? siblings : undefined);
      }
      meter.entries += 1;
      if (window.hasFailed) break;
      lastLine = lastCompleteLine(entry);
      const progress = meter.update();
      if (progress !== undefined) await print.status(progress);
    }
    await window.settled();
  } catch (error) {
    await window.settled();
    // If nothing was written, report a fault of the input alone, without a summary of the progress.
    const isUntouched = !call.signal.aborted && !window.hasFailed && window.applied === 0;
    if (isUntouched && !isClientError(error)) throw error;
    throw stopped(call.signal.aborted ? call.signal.reason : error, window, lastLine, reader);
  }
  if (window.hasFailed) throw stopped(call.signal.reason, window, lastLine, reader);
  if (window.late > 0) {
    const late = `${keyCount(window.late)} may expire late, because writes were slow or failed`;
    if (!acceptLoss) {
      throw new CommandFailure(`all keys were stored, but ${late}`, {
        code: "EXPIRY_LATE",
        advice: `Repeat the import${reader.hasCollectionKeys ? " with --bypass-collections" : ""} to correct this, or pass --accept-loss to allow it.`,
        outcome: "unknown",
        exitCode: EXIT.failed,
      });
    }
    await print.warn(`${late}; repeat the import to correct this`);
  }
  expired += window.expired;
  return { checked: meter.entries - extraValues, expired, bytes: meter.bytes };
}

/** @param cause is `undefined` when a failed put has stopped the import */
function stopped(
  cause: unknown,
  { applied, failures }: PutWindow,
  lastLine: number,
  { hasCollectionKeys }: EntryReader,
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
    advice:
      hasCollectionKeys && !isUntouched
        ? "To repeat the import over the collections and queues that it has begun, add --bypass-collections."
        : "The import can be repeated: keys that are already stored are stored again.",
  });
}

const FORMAT = `
Formats, detected from the content, also with gzip, or in UTF-16 with a byte order mark:
  jsonl     {"key":"user:1","value":"Ada"} on each line, as from 'titan export' and 'bitcask dump'
  array     an array of such objects, or of [key, value] pairs
  object    {"user:1":"Ada","user:2":"Grace"}
  etcd      the output of 'etcdctl get --prefix "" -w json'
  consul    the output of 'consul kv export'; it needs --format consul
  csv, tsv  a header with the columns key and value; a title above it and blank rows are skipped

Strings are stored as text, and other JSON values as JSON. --base64 and --hex decode strings; for JSON lines
they also need --format jsonl, and an export needs neither.
In a record, {"base64":"…"} and {"hex":"…"} are bytes, unless you select its fields. "ttlMs" counts from now,
unless there is an "expiresAtMs"; an entry is skipped if that has passed. A key that is repeated with another value or expiry
needs --accept-loss, and its last entry wins. Keys of a collection that already has data, or of an existing queue, are refused.

A file is checked whole before the first write. A pipe has no known end, so it is stored as it arrives, up to
the first invalid entry. --dry-run only checks, also against the server if it can reach one.
`;

const EXAMPLES = `
Examples:
  titan import backup.ndjson --dry-run
  titan import backup.ndjson
  titan import users.ndjson.gz --keyspace copy
  titan import users.csv --key-column email --whole-record
  titan import mongoexport.json --key-field _id --whole-record
  consul kv export app/ | titan import --format consul
`;
