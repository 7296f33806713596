import type { Command } from "commander";
import type { CommandContext, Grammar } from "../parse/command.js";
import { parseDuration } from "../parse/quantities.js";
import type { Report } from "../report.js";
import { UsageError } from "../usage-error.js";
import { parseCount } from "./count.js";
import { type RangeFlags, toRange } from "./range.js";

const MAX_LIMIT = 1000;

interface TakeFlags extends RangeFlags {
  readonly limit?: number;
  readonly reverse?: true;
  readonly hold?: number;
  readonly wait?: number;
}

export function registerTake(parent: Command, grammar: Grammar): void {
  parent
    .command("take")
    .usage("[prefix] [options]")
    .summary("remove and print the first keys of a range")
    .description(
      "Removes the first keys of a range and prints them as scan does. Each key goes to one " +
        "caller only. Ends with 3 when there is nothing to take.",
    )
    .argument("[prefix]", "only keys that begin with this")
    .option("--prefix <prefix>", "the same as an option")
    .option("--start <key>", "begin with this key, included")
    .option("--end <key>", "end before this key")
    .option("-n, --limit <count>", "take up to so many keys (default: 1)", parseCount("--limit"))
    .option("--reverse", "take the last keys")
    .option("--hold <duration>", "keep the keys, but hide them from takes for so long", (text) =>
      parseDuration(text, "--hold"),
    )
    .option("--wait <duration>", "wait so long when there is nothing to take", (text) =>
      parseDuration(text, "--wait"),
    )
    .action((prefix: string | undefined, flags: TakeFlags) => {
      grammar.submit((context) => take(prefix, flags, context));
    });
}

async function* take(
  argument: string | undefined,
  flags: TakeFlags,
  context: CommandContext,
): AsyncGenerator<Report> {
  const { prefix, start: gte, end: lt } = toRange(argument, flags, context);
  const { limit = 1, reverse, hold: holdMs, wait: waitMs } = flags;
  if (prefix === undefined && gte === undefined && lt === undefined) {
    throw new UsageError('give a prefix, --start or --end; the prefix "" means all keys');
  }
  if (limit > MAX_LIMIT) throw new UsageError(`--limit must be at most ${MAX_LIMIT}`);
  const { client, call } = context;
  const entries = await client.take({ ...call, prefix, gte, lt, limit, reverse, holdMs, waitMs });
  for (const entry of entries) yield { kind: "entry", entry };
  if (entries.length === 0) yield { kind: "nothing-taken" };
}
