/** Keys, values and ranges, as several commands take them. */

import { checkKey, checkLength, decodeArgument } from "../encoding.js";
import { UsageError } from "../errors.js";
import { readValue } from "../input/read.js";
import type { CliCommand, CommandContext } from "./command.js";

/** @throws UsageError when `text` cannot be a key or is not in the keys' encoding */
export function toKey(text: string, { encodings }: CommandContext): Uint8Array {
  return checkKey(decodeArgument(text, encodings.key, "key"));
}

/**
 * The value from the argument, `--file` or standard input. The last two are taken as they are,
 * whatever the encoding. In the shell `-` is a plain value, since standard input holds the commands.
 */
export async function toValue(
  argument: string | undefined,
  file: string | undefined,
  { ports, call, encodings, isShell }: CommandContext,
): Promise<Uint8Array> {
  if (file !== undefined) {
    if (argument !== undefined) throw new UsageError("give a value or --file, not both");
    return readValue(ports, file, call.signal);
  }
  if (argument === undefined) {
    const stdin = isShell ? "" : ", or - to read it from standard input";
    throw new UsageError(
      `the value is missing; give one ("" for an empty one), or --file <path>${stdin}`,
    );
  }
  if (argument === "-" && !isShell) return readValue(ports, "-", call.signal);
  return decodeArgument(argument, encodings.value, "value");
}

export interface RangeFlags {
  readonly prefix?: string;
  readonly start?: string;
  readonly end?: string;
}

/** Declares the argument and the options that {@link toRange} reads. */
export function withRange(command: CliCommand): CliCommand {
  return command
    .argument("[prefix]", "only keys with this prefix")
    .option("--prefix <prefix>", "the prefix, as an option")
    .option("--start <key>", "the first key (inclusive)")
    .option("--end <key>", "the end key (exclusive)");
}

/** @param prefix is the argument, which `--prefix` may replace. @throws UsageError */
export function toRange(
  prefix: string | undefined,
  flags: RangeFlags,
  { encodings }: CommandContext,
): Record<keyof RangeFlags, Uint8Array | undefined> {
  if (prefix !== undefined && flags.prefix !== undefined) {
    throw new UsageError("give the prefix once: as an argument or with --prefix");
  }
  const bound = (text: string | undefined, what: string): Uint8Array | undefined =>
    text === undefined ? undefined : checkLength(decodeArgument(text, encodings.key, what), what);
  return {
    prefix: bound(prefix ?? flags.prefix, "prefix"),
    start: bound(flags.start, "start"),
    end: bound(flags.end, "end"),
  };
}
