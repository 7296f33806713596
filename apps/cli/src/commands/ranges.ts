/** Commands on a range of keys: `scan`, `take` and `watch`. */

import type { WatchPosition } from "@titan/client";
import { spanOf } from "@titan/kv-common";
import { StoppedMidway, UsageError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import { isIntegerFrom } from "../input/operations.js";
import { counted } from "../output/format.js";
import { jsonEntry } from "../output/json.js";
import { type RangeFlags, toKey, toRange, withRange } from "../parse/arguments.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { type ReadLevels, readAtLevel, withReadLevels } from "../parse/consistency.js";
import { type BypassFlags, noteWrites, refuseOwnedAtEnd, withBypass } from "./collection-writes.js";

interface ScanFlags extends RangeFlags, ReadLevels {
  readonly limit?: number;
  readonly reverse?: true;
  readonly keysOnly?: true;
}

export function registerScan(program: CliCommand): void {
  const command = program.define("scan", "[prefix] [options]", "list keys and values in order");
  withReadLevels(withRange(command))
    .description("Lists keys with their values in byte order, one per line, separated by a tab.")
    .countOption("-n, --limit <count>", "stop after this many keys")
    .option("--reverse", "list in descending order")
    .option("--keys-only", "omit the values")
    .examples(SCAN_HELP)
    .run((context, prefix: string | undefined, flags: ScanFlags) =>
      readAtLevel(context, flags, (levels) => scan(context, prefix, flags, levels)),
    );
}

const SCAN_HELP = `
Backslash, tab and line ends are written \\\\ \\t \\n \\r, other control characters and bytes that are not
UTF-8 as \\xNN, so that each key is one line. With --json each line is an object.
A scan reads each page when it gets there; to copy keys as of one instant, use 'titan export'.

Examples:
  titan scan user: --limit 10
  titan scan --start a --end n --keys-only
  titan scan user: --json
`;

async function scan(
  context: CommandContext,
  prefix: string | undefined,
  flags: ScanFlags,
  levels: ReadLevels,
): Ending {
  const { client, call, print, isShell } = context;
  const { reverse, limit } = flags;
  const range = toRange(prefix, flags, context);
  const options = { ...call, ...levels, ...range, reverse, limit };
  const entries = flags.keysOnly
    ? client.scan({ ...options, keysOnly: true })
    : client.scan({ ...options, keysOnly: false });
  let count = 0;
  for await (const entry of entries) {
    count += 1;
    await print.entry(entry);
  }
  if (isShell && !print.isJson) {
    await print.streams.write(print.render(({ dim }) => `${dim(`(${counted(count, "key")})`)}\n`));
  } else if (count === 0 && print.streams.isTerminal) await print.remark("no keys");
}

const MAX_TAKE = 1000;

interface TakeFlags extends RangeFlags, BypassFlags {
  readonly limit?: number;
  readonly reverse?: true;
  readonly hold?: number;
  readonly wait?: number;
}

export function registerTake(program: CliCommand): void {
  const summary = "remove and print the first keys of a range";
  withBypass(withRange(program.define("take", "[prefix] [options]", summary)))
    .description(
      "Removes the first keys of a range and prints them as scan does. Each key goes to one " +
        "caller only. No system can remove a key and deliver it in one step, so use --hold if the " +
        "key must survive a crash of its reader. Exits with 3 if there is nothing to take.",
    )
    .countOption("-n, --limit <count>", "take up to this many keys (default: 1)")
    .option("--reverse", "take the last keys")
    .durationOption("--hold <duration>", "keep the keys, but hide them from takes for this long")
    .durationOption("--wait <duration>", "wait up to this long if there is nothing to take")
    .run(take);
}

async function take(context: CommandContext, text: string | undefined, flags: TakeFlags): Ending {
  const { client, call, print } = context;
  const { prefix, start: gte, end: lt } = toRange(text, flags, context);
  const { limit = 1, reverse, hold: holdMs, wait: waitMs } = flags;
  if (prefix === undefined && gte === undefined && lt === undefined) {
    throw new UsageError('give a prefix, --start or --end; the prefix "" means all keys');
  }
  if (limit > MAX_TAKE) throw new UsageError(`--limit must be at most ${MAX_TAKE}`);
  const range = {
    ...(prefix !== undefined && { prefix }),
    ...(gte !== undefined && { gte }),
    ...(lt !== undefined && { lt }),
  };
  const none = new Uint8Array();
  const span = spanOf({ prefix: prefix ?? none, start: gte ?? none, end: lt ?? none });
  if (span !== undefined) await refuseOwnedAtEnd(context, flags, span);
  const entries = await client.take({ ...call, ...range, limit, reverse, holdMs, waitMs });
  try {
    for (const entry of entries) await print.entry(entry);
    await print.streams.finish();
  } catch (cause) {
    // Keys that are only held become available again, but removed ones are lost if the output fails.
    const needsWholeOutput = holdMs === undefined;
    const text = `${counted(entries.length, "key")} had been taken`;
    const counts = { taken: entries.length };
    throw new StoppedMidway(cause, { text, counts, outcome: "unknown", needsWholeOutput });
  } finally {
    if (holdMs === undefined) await noteWrites(context, entries);
  }
  if (entries.length > 0) return;
  await print.remark("Nothing to take");
  return EXIT.notFound;
}

interface WatchFlags extends RangeFlags {
  readonly key?: string;
  readonly from?: WatchPosition;
  readonly positions?: true;
  readonly limit?: number;
  readonly keysOnly?: true;
}

export function registerWatch(program: CliCommand): void {
  program
    .define("watch", "[prefix] [options]", "show changes to keys as they happen")
    .description(
      "Shows changes as they happen, one per line: put, delete or expire, the key, and the value of a put, separated by " +
        "tabs. Runs until Ctrl-C, even if nodes fail; no change is skipped or repeated.",
    )
    .argument("[prefix]", "only keys with this prefix")
    .option("--prefix <prefix>", "the prefix, as an option")
    .option("--key <key>", "only this key")
    .option("--start <key>", "the first key (inclusive)")
    .option("--end <key>", "the end key (exclusive)")
    .option("--from <position>", "resume after a position printed with --json", parsePosition)
    .option("--positions", "with --json, give each change the position after it")
    .countOption("-n, --limit <count>", "stop after this many changes")
    .option("--keys-only", "omit the values")
    .examples(WATCH_HELP)
    .run(watch);
}

const WATCH_HELP = `
Keys and values are written as by 'titan scan'. With --json each line is an object; lines of the type
"progress" give a position, as the last line always does, and with --positions so does every change.
--from continues directly after the line that gave its position.

Examples:
  titan watch user:
  titan watch --key config --limit 1
  titan watch --json --from '[{"shard":0,"revision":7}]' > changes.ndjson
`;

async function watch(context: CommandContext, text: string | undefined, flags: WatchFlags): Ending {
  const { client, call, print } = context;
  const range = toRange(text, flags, context);
  if (flags.key !== undefined && Object.values(range).some((bound) => bound !== undefined)) {
    throw new UsageError("give --key, or a prefix and bounds, not both");
  }
  if (flags.positions && !print.isJson) throw new UsageError("--positions needs --json");
  const { prefix = "", start: gte, end } = range;
  // An empty --end is no bound, whereas an empty `lt` leaves no key.
  const lt = end?.length === 0 ? undefined : end;
  const options = {
    ...(flags.key === undefined ? { prefix, gte, lt } : { key: toKey(flags.key, context) }),
    from: flags.from,
    signal: call.signal,
  };
  const events = flags.keysOnly
    ? client.watch({ ...options, keysOnly: true })
    : client.watch({ ...options, keysOnly: false });
  let left = flags.limit ?? Number.POSITIVE_INFINITY;
  let hasBegun = false;
  try {
    for await (const event of events) {
      const { type } = event;
      if (type === "progress") {
        if (print.isJson) await print.json({ type, position: event.position });
        if (!hasBegun) await print.hint("watching; press Ctrl-C to stop");
        hasBegun = true;
        continue;
      }
      const place = { shard: event.shard, ...(flags.positions && { position: events.position }) };
      if (print.isJson) await print.json({ type, ...jsonEntry(event), ...place });
      else await print.streams.write(`${type}\t${print.entryLine(event)}`);
      left -= 1;
      if (left === 0) return;
    }
  } finally {
    // The last line says where `--from` can continue, however the watch has ended.
    const { position } = events;
    // A broken output must not hide why it has ended. The final flush reports that failure.
    if (print.isJson && position.length > 0)
      await print.json({ type: "progress", position }).catch(() => {});
  }
}

/** Reads a position as `--json` shows it: `[{"shard":0,"revision":7}]`. */
function parsePosition(text: string): WatchPosition {
  let position: unknown;
  try {
    position = JSON.parse(text);
  } catch {
    // The message below also covers text that is not JSON.
  }
  if (Array.isArray(position) && position.every(isPlace)) return position;
  throw new UsageError(
    `--from takes a position printed by 'watch --json', such as '[{"shard":0,"revision":7}]', not '${text}'`,
  );
}

function isPlace(place: unknown): place is WatchPosition[number] {
  const {
    shard,
    revision,
    changes = 0,
    keyspace = 0,
  } = (place ?? {}) as Partial<Record<string, unknown>>;
  return [shard, revision, changes, keyspace].every((field) => isIntegerFrom(0, field));
}
