/** `export` writes a range of keys as lines of JSON. */

import { Buffer } from "node:buffer";
import { StoppedMidway } from "../errors.js";
import { formatSize, keyCount } from "../output/format.js";
import { formatEntryLine } from "../output/json.js";
import { printable } from "../output/printable.js";
import { ProgressMeter } from "../output/progress.js";
import { type RangeFlags, toRange, withRange } from "../parse/arguments.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";

interface ExportFlags extends RangeFlags {
  readonly output?: string;
}

export function registerExport(program: CliCommand): void {
  withRange(program.define("export", "[prefix] [options]", "write keys and values to a file"))
    .description(
      "Writes keys with their values and times to live, one JSON object per line, for `titan import`.",
    )
    .option("-o, --output <path>", "write to this file, which is there once it is whole")
    .examples(HELP)
    .run(run);
}

async function run(
  context: CommandContext,
  prefix: string | undefined,
  flags: ExportFlags,
): Ending {
  const { client, call, ports, print } = context;
  const { streams } = print;
  const range = toRange(prefix, flags, context);
  const path = flags.output === "-" ? undefined : flags.output;
  const file = path === undefined ? undefined : await ports.createFile(path);
  // On a terminal that shows the lines themselves, progress would be in their way.
  const showsProgress = file !== undefined || !streams.isTerminal;
  const meter = new ProgressMeter(ports.clock);
  try {
    for await (const entry of client.scan({ ...call, ...range, keysOnly: false })) {
      const line = formatEntryLine(entry);
      await (file ?? streams).write(line);
      meter.entries += 1;
      meter.bytes += Buffer.byteLength(line);
      const progress = meter.update();
      if (progress !== undefined && showsProgress) await print.status(progress);
    }
    await file?.commit();
  } catch (error) {
    const rest = path === undefined ? "the output is not whole" : `${path} was not written`;
    throw new StoppedMidway(call.signal.aborted ? call.signal.reason : error, {
      text: `${keyCount(meter.entries)} had been exported, ${rest}`,
      counts: { exported: meter.entries },
      outcome: "not-applied",
    });
  } finally {
    await file?.discard();
  }
  const text = `Exported ${keyCount(meter.entries)}, ${formatSize(meter.bytes)}`;
  const json = { exported: meter.entries, bytes: meter.bytes, file: path ?? null };
  if (path !== undefined) return print.done(`${text}, to ${printable(Buffer.from(path))}`, json);
  // A script gets the lines and nothing else, unless it asks for the summary with --json.
  if (print.isJson || (streams.isErrorTerminal && showsProgress)) await print.aside(text, json);
}

const HELP = `
Lines are {"key":"user:1","value":"Ada","ttlMs":60000}; keys and values that are not text are
{"base64":"…"}. What is written while it runs may or may not be among them. With -o a file that was there
before is replaced when the new one is whole, and stays as it is when something fails. --json prints a
summary, to standard error when the lines go to standard output.

Examples:
  titan export -o keys.ndjson
  titan export user: | gzip > users.ndjson.gz
  titan export --start a --end n --keyspace sessions -o part.ndjson
`;
