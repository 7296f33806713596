/** `export` writes a range of keys as lines of JSON. */

import { Buffer } from "node:buffer";
import { StoppedMidway, UsageError } from "../errors.js";
import { isClientError } from "../failure.js";
import { formatSize, keyCount } from "../output/format.js";
import { type ExportedEntry, formatEntryLine, shownJson } from "../output/json.js";
import { printable } from "../output/printable.js";
import { ProgressMeter } from "../output/progress.js";
import { type RangeFlags, toRange, withRange } from "../parse/arguments.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { type ReadLevels, readAtLevel, toLevels, withReadLevels } from "../parse/consistency.js";
import { isUrl } from "./backup-locations.js";
import { type Entries, type ExportRange, hasSnapshots, scanSnapshot } from "./export-snapshot.js";
import { quorumKeyspace } from "./siblings.js";

interface ExportFlags extends RangeFlags, ReadLevels {
  readonly snapshot: boolean;
  readonly output?: string;
  readonly ttl?: "deadline" | "remaining";
}

/** An exported expiry time is too early by at most this plus the latency of the scan. */
const MAX_SCAN_AGE_MS = 1_000;

/** Names by which other programs would take the file for a table or an archive. */
const OTHER_FORMATS = /\.([ct]sv|xlsx?|parquet|t?gz|bz2|xz|zst|zip|tar)$/i;
const WITHOUT_SNAPSHOT =
  "; repeat the export, or add --no-snapshot if it need not show one instant";

export function registerExport(program: CliCommand): void {
  const command = program.define("export", "[prefix] [options]", "write keys and values to a file");
  withReadLevels(withRange(command))
    .description(
      "Writes keys with their values and expiry times, one JSON object per line, for `titan import`.",
    )
    .option("-o, --output <path>", "write to this file, which appears only when complete")
    .choiceOption(
      "--ttl <mode>",
      "write when keys expire (the default), or only the time they have left",
      ["deadline", "remaining"],
    )
    .option("--no-snapshot", "read the latest data, which may include half a transaction")
    .examples(HELP)
    .run(run);
}

async function run(
  context: CommandContext,
  prefix: string | undefined,
  flags: ExportFlags,
): Ending {
  const { call, ports, print, encodings } = context;
  const { streams } = print;
  const range = toRange(prefix, flags, context);
  const isWeak =
    flags.r !== undefined || flags.consistency === "stale" || flags.consistency === "one";
  const wantsSnapshot = flags.snapshot && !isWeak;
  const path = flags.output === "-" ? undefined : flags.output;
  if (path !== undefined) checkExportPath(path, "titan export");
  await using file = path === undefined ? undefined : await ports.createFile(path);
  const isOnTerminal = file === undefined && streams.isTerminal;
  const meter = new ProgressMeter(ports.clock);
  const hasDeadlines = flags.ttl !== "remaining";
  const write = async (entries: Entries, levels: ReadLevels = {}): Promise<void> => {
    for await (const entry of entries) {
      const values =
        (entry.siblings ?? 1) > 1
          ? await siblingsOf(context, entry, levels, hasDeadlines)
          : [entry];
      for (const value of values) {
        const line = shownJson(formatEntryLine(value, undefined, encodings), isOnTerminal);
        await (file ?? streams).write(line);
        meter.bytes += Buffer.byteLength(line);
      }
      if (values.length > 0) meter.entries += 1;
      const progress = meter.update();
      // On a terminal that shows the lines themselves, progress would be in their way.
      if (progress !== undefined && !isOnTerminal) await print.status(progress);
    }
  };
  let isSnapshot = false;
  try {
    isSnapshot = wantsSnapshot && (await hasSnapshots(context, range));
    if (isSnapshot) await write(scanSnapshot(context, range, hasDeadlines));
    else {
      const hasLevel = (flags.r ?? flags.consistency) !== undefined;
      await readAtLevel(context, hasLevel ? flags : await completeLevels(context), (levels) =>
        write(scanLatest(context, { ...range, ...levels }, hasDeadlines), levels),
      );
      if (wantsSnapshot)
        await print.warn("the export is not a snapshot, because a quorum keyspace has none");
    }
    await (file?.commit() ?? streams.finish());
  } catch (error) {
    const rest = path === undefined ? "the output is incomplete" : `${path} was not written`;
    const cause: unknown = call.signal.aborted ? call.signal.reason : error;
    const wayOut = isSnapshot && mayBeOfSnapshot(cause, meter.entries) ? WITHOUT_SNAPSHOT : "";
    throw new StoppedMidway(cause, {
      text: `${keyCount(meter.entries)} had been exported, ${rest}${wayOut}`,
      counts: { exported: meter.entries },
      outcome: "not-applied",
      needsWholeOutput: true,
    });
  }
  const text = `Exported ${keyCount(meter.entries)}, ${formatSize(meter.bytes)}`;
  const json = { exported: meter.entries, bytes: meter.bytes, file: path ?? null };
  if (path !== undefined)
    return await print.done(`${text}, to ${printable(Buffer.from(path))}`, json);
  // A script gets the lines and nothing else, unless it asks for the summary with --json.
  if (print.isJson || (streams.isErrorTerminal && !isOnTerminal)) await print.summary(text, json);
}

/** The level at which a read of the keyspace finds every write that its W has acknowledged. */
async function completeLevels({ client, call, settings }: CommandContext): Promise<ReadLevels> {
  if (settings.keyspace === undefined) return {};
  const keyspaces = await client.admin.listKeyspaces(call);
  const { quorum } = keyspaces.find(({ name }) => name === settings.keyspace) ?? {};
  if (quorum === undefined) return {};
  // Hints count towards W, so a write may be on only one of its replicas.
  if (quorum.sloppy) return { consistency: "all" };
  if ((quorum.r ?? quorum.w) === undefined) return {};
  const { cluster } = await client.status(undefined, call);
  if (cluster === undefined) return { consistency: "all" };
  const replicas = cluster.replicationFactor;
  const majority = Math.floor(replicas / 2) + 1;
  const { r = majority, w = majority } = quorum;
  if (r + w > replicas) return {};
  return { consistency: majority + w > replicas ? "quorum" : "all" };
}

/** @param command is shown in the advice */
export function checkExportPath(path: string, command: string): void {
  if (isUrl(path)) {
    throw new UsageError(
      `-o takes a path; for object storage: ${command} | aws s3 cp - s3://bucket/name`,
    );
  }
  const [extension] = OTHER_FORMATS.exec(path) ?? [];
  if (extension === undefined) return;
  throw new UsageError(
    `an export is uncompressed JSON lines, not ${extension}: name the file .ndjson, or convert it in a pipe, as in ${command} | gzip > keys.ndjson.gz`,
  );
}

/** If no node has answered at all, an export without a snapshot would fail too. */
function mayBeOfSnapshot(error: unknown, exported: number): boolean {
  if (!isClientError(error) || error.reason === "UNAUTHENTICATED") return false;
  return exported > 0 || error.code !== "CLIENT_UNAVAILABLE" || error.reason !== undefined;
}

/**
 * Reads all concurrent values (siblings) of a quorum key, oldest first. The newest then wins on
 * import into a keyspace without siblings.
 */
async function siblingsOf(
  context: CommandContext,
  { key, revision }: ExportedEntry,
  { consistency: level, r }: ReadLevels,
  hasDeadlines: boolean,
): Promise<ExportedEntry[]> {
  const { call, ports } = context;
  const startedAtMs = ports.clock.wallMs();
  const { consistency } = toLevels({ consistency: level === "stale" ? "one" : level });
  const { siblings } = await quorumKeyspace(context).get(key, { ...call, consistency, r });
  return siblings.toReversed().map(({ value, ttlMs }, at) => ({
    key,
    value,
    revision,
    ttlMs,
    ...(hasDeadlines && ttlMs !== undefined && { expiresAtMs: Math.floor(startedAtMs + ttlMs) }),
    ...(at > 0 && { sibling: true }),
  }));
}

/**
 * Scans the current data, and converts TTLs to expiry times. A TTL counts from when the server read
 * the entry, which may then wait in buffers if the output is slow. So expiry times count from the
 * start of the scan, and the scan is restarted when it gets too old.
 */
async function* scanLatest(
  { client, call, ports }: CommandContext,
  range: ExportRange & ReadLevels,
  hasDeadlines: boolean,
): Entries {
  let start = range.start;
  do {
    const startedAtMs = ports.clock.wallMs();
    const entries = client.scan({ ...call, ...range, start, keysOnly: false });
    let answeredAtMs: number | undefined;
    start = undefined;
    for await (const entry of entries) {
      const nowMs = ports.clock.wallMs();
      answeredAtMs ??= nowMs;
      if (entry.ttlMs === undefined || !hasDeadlines) yield entry;
      else if (Math.abs(nowMs - answeredAtMs) <= MAX_SCAN_AGE_MS) {
        yield { ...entry, expiresAtMs: Math.floor(startedAtMs + entry.ttlMs) };
      } else {
        start = entry.key;
        break;
      }
    }
  } while (start !== undefined);
}

const HELP = `
Lines are {"key":"user:1","value":"Ada","ttlMs":60000,"expiresAtMs":1800000000000}; keys and values that are
not text are {"base64":"…"}, as all are with --base64 or --hex. An export shows one instant or fails,
unless you pass --no-snapshot or a weaker consistency. The writes of a quorum keyspace have no common order, so it
has no instant to show; by default, enough replicas are read to find every write that its W has acknowledged.
With -o an existing file is replaced only when the new one is complete. --json prints a summary, to standard
error when the lines go to standard output.

Examples:
  titan export -o keys.ndjson
  titan export user: | gzip > users.ndjson.gz
  titan export --start a --end n --keyspace sessions -o part.ndjson
`;
