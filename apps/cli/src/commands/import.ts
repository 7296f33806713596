/** `import` stores the lines of an export, many at once. */

import { StoppedMidway } from "../errors.js";
import { isClientError } from "../failure.js";
import { linesOf } from "../input/lines.js";
import { parseImportLine } from "../input/operations.js";
import { readChunks } from "../input/read.js";
import { formatCount, keyCount } from "../output/format.js";
import { ProgressMeter } from "../output/progress.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { PutWindow } from "./put-window.js";

export function registerImport(program: CliCommand): void {
  const usage = program.isShell ? "<file> [options]" : "[file] [options]";
  program
    .define("import", usage, "store the keys and values of a file")
    .description(
      "Stores keys and values from a file, as `titan export` writes it. Other keys stay as they are. Each key " +
        "is stored by itself: an import that fails has stored some, says which, and can be repeated.",
    )
    .fileArgument()
    .option("--dry-run", "check the file, store nothing")
    .addHelpText("after", FORMAT + (program.isShell ? "" : EXAMPLES))
    .run((context, file: string | undefined, { dryRun }: { dryRun?: true }) =>
      run(context, file ?? "-", dryRun === true),
    );
}

async function run(context: CommandContext, file: string, dryRun: boolean): Ending {
  const { client, ports, call, print } = context;
  const meter = new ProgressMeter(ports.clock, await ports.sizeOf(file));
  const window = new PutWindow(client, call);
  let lastLine = 0;
  let expired = 0;
  try {
    for await (const line of linesOf(meter.counted(readChunks(ports, file, call.signal)))) {
      if (line.text.trim() !== "") {
        const put = parseImportLine(line, ports.clock.wallMs());
        if (put === "expired") expired += 1;
        else if (!dryRun) await window.add(line.number, put);
        meter.entries += 1;
      }
      if (window.hasFailed) break;
      lastLine = line.number;
      const progress = meter.update();
      if (progress !== undefined) await print.status(progress);
    }
    await window.settled();
  } catch (error) {
    await window.settled();
    // When nothing was sent, the error about the file says all that there is to say.
    if (!call.signal.aborted && !window.hasFailed && window.applied === 0) throw error;
    throw stopped(call.signal.aborted ? call.signal.reason : error, window, lastLine);
  }
  if (window.hasFailed) throw stopped(call.signal.reason, window, lastLine);
  const { entries: checked, bytes } = meter;
  const imported = dryRun ? 0 : checked - expired;
  const json = { imported, checked, bytes, dryRun };
  const text = dryRun
    ? `Checked ${keyCount(checked)}; nothing was written`
    : `Imported ${keyCount(imported)}`;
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
  const [first] = failures.toSorted((a, b) => a.line - b.line);
  const wholeUpToLine = first === undefined ? lastLine : first.line - 1;
  const written = `${keyCount(applied)} ${applied === 1 ? "was" : "were"} written`;
  const open = unknown === 0 ? "" : `, ${formatCount(unknown)} more may have been`;
  const upTo = `those up to line ${formatCount(wholeUpToLine)} are among them`;
  const isUntouched = applied === 0 && unknown === 0;
  const what = isUntouched ? "nothing was written" : `${written}${open}`;
  return new StoppedMidway(cause ?? first?.error, {
    place: cause === undefined && first !== undefined ? `line ${first.line}: ` : "",
    text: applied > 0 && wholeUpToLine > 0 ? `${what}; ${upTo}` : what,
    counts: { applied, unknown, wholeUpToLine },
    outcome: isUntouched ? "not-applied" : "unknown",
    advice: "The import can be repeated: keys that are stored already are stored again.",
  });
}

const FORMAT = `
Each line of the file is a JSON object: {"key":"user:1","value":"Ada","ttlMs":60000}. Keys and values that
are not text are {"base64":"…"} or {"hex":"…"}; "ttlMs" counts from now. Empty lines are skipped, and of two
lines with one key the later one stays. A line that is wrong is named and ends the import; what stood before
it may be stored by then: --dry-run finds it first. Lines of 'titan scan --json' do as well.
So do those of 'bitcask dump'; a line whose "expiresAtMs" has passed is skipped and counted.
`;

const EXAMPLES = `
Examples:
  titan import backup.ndjson --dry-run
  titan import backup.ndjson
  gunzip -c users.ndjson.gz | titan import --keyspace copy
`;
