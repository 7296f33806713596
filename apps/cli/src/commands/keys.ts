/** Commands on one key: `put`, `get`, `delete`, `cas`, `increment`, `expire` and `persist`. */

import type { CasRequest, Expected, QuorumOptions } from "@titan/client";
import { decodeArgument, type Encoding } from "../encoding.js";
import { UsageError } from "../errors.js";
import { EXIT, type ExitCode } from "../exit-codes.js";
import { counted, formatDuration } from "../output/format.js";
import { jsonBytes, jsonEntry } from "../output/json.js";
import { printable, terminalText } from "../output/printable.js";
import type { Printer } from "../output/printer.js";
import { toKey, toValue } from "../parse/arguments.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import {
  type ReadLevels,
  readAtLevel,
  toLevels,
  withReadLevels,
  withWriteLevels,
} from "../parse/consistency.js";
import type { ByteEntry } from "../ports.js";
import { parseDuration } from "../quantities.js";
import { type BypassFlags, noting, refuseOwned, withBypass } from "./collection-writes.js";
import { getSiblings, quorumKeyspace, remainingText } from "./siblings.js";

interface QuorumFlags extends QuorumOptions, BypassFlags {
  readonly context?: string;
}

const CONTEXT_HELP = "only the values that 'get --siblings' printed with this context";

interface PutFlags extends BypassFlags {
  readonly file?: string;
  readonly ttl?: number;
}

export function registerPut(program: CliCommand): void {
  const command = program
    .define("put", "<key> <value> [options]", "store a value")
    .description("Stores a value under a key, replacing any existing value.")
    .argument("<key>", "the key")
    .argument("[value]", `the value${program.isShell ? "" : ", or - for standard input"}`)
    .option("-f, --file <path>", "read the value from a file, byte for byte")
    .durationOption("--ttl <duration>", "time to live (30s, 5m, 2h, 7d)")
    .option("--context <context>", `quorum keyspace: replace ${CONTEXT_HELP}`)
    .examples(PUT_HELP)
    .run(put);
  withBypass(withWriteLevels(command));
}

async function put(
  context: CommandContext,
  keyText: string,
  argument: string | undefined,
  flags: PutFlags & QuorumFlags,
): Ending {
  const { client, call, print } = context;
  const key = toKey(keyText, context);
  const value = await toValue(argument, flags.file, context);
  const options = { ...call, ...toLevels(flags), ttlMs: flags.ttl };
  const text = `Stored key ${print.quoted(key)}`;
  if (flags.context === undefined) {
    await refuseOwned(context, flags, [{ key }]);
    const { revision } = await noting(context, [{ key }], client.put(key, value, options));
    return print.done(text, { key: jsonBytes(key), revision });
  }
  const quorum = quorumKeyspace(context);
  const result = await quorum.put(key, value, { ...options, context: flags.context });
  await print.done(text + remainingText(result, 1), { key: jsonBytes(key), ...result });
}

const PUT_HELP = `
Examples:
  titan put greeting "hello, world"
  titan put session:42 alice --ttl 30m
  titan put photo --file cat.jpg
  date | titan put now -
  titan put -- --odd-key -x        (after -- nothing is an option)
`;

export function registerGet(program: CliCommand): void {
  const command = program
    .define("get", "<key> [options]", "print a value")
    .description("Prints the value of a key.")
    .argument("<key>", "the key")
    .option("--siblings", "quorum keyspace: print all concurrent values, and their context")
    .examples(GET_HELP)
    .run(async (context, keyText: string, flags: ReadLevels & { raw?: true; siblings?: true }) => {
      const { client, call, print } = context;
      const key = toKey(keyText, context);
      if (flags.siblings && flags.raw) throw new UsageError("give --siblings or --raw, not both");
      if (flags.siblings) return getSiblings(context, key, flags);
      return readAtLevel(context, flags, async (levels) => {
        const entry = await client.getEntry(key, { ...call, ...levels });
        if (entry === undefined) return printMissing(key, print);
        const { value, siblings } = entry;
        if (print.isJson) return print.json({ found: true, ...jsonEntry(entry), siblings });
        if (siblings !== undefined && siblings > 1) {
          await print.remark(`the newest of ${siblings} concurrent values; --siblings prints all`);
        }
        return flags.raw ? print.streams.write(value) : printValue(value, context);
      });
    });
  withReadLevels(command);
  if (!program.isShell) command.option("--raw", "print the raw bytes, even to a terminal");
}

const GET_HELP = `
A pipe or file receives only the bytes of the value. On a terminal a line break is added, and
control characters and bytes that are not UTF-8 are shown as \\xNN. Exits with 3 if the key does not exist.

Examples:
  titan get greeting
  titan get photo > cat.jpg
  titan get greeting --json        (with revision and time to live)
  titan get cart:7 --keyspace carts --siblings
`;

export async function printMissing(key: Uint8Array, print: Printer): Promise<ExitCode> {
  await print.remark(`Key ${print.quoted(key)} not found`, { found: false, key: jsonBytes(key) });
  return EXIT.notFound;
}

/** A pipe gets the bytes and nothing else; a terminal gets text that ends in a line break. */
async function printValue(value: Uint8Array, context: CommandContext): Promise<void> {
  const { isShell, encodings, print } = context;
  const { streams } = print;
  const encoded = encodings.value === "utf8" ? undefined : printable(value, encodings.value);
  if (isShell) return streams.write(`Value: ${encoded ?? terminalText(value).text}\n`);
  if (encoded !== undefined) return streams.write(`${encoded}\n`);
  if (!streams.isTerminal) return streams.write(value);
  const { text, isExact } = terminalText(value);
  await streams.write(text.endsWith("\n") ? text : `${text}\n`);
  if (isExact) return;
  await print.remark("shown with \\ escapes; pipe it, or use --raw, for the raw bytes");
}

interface DeleteFlags extends QuorumFlags {
  readonly ignoreMissing?: true;
  readonly prefix?: true;
}

const EMPTY_PREFIX =
  "the prefix is empty, which would delete every key; check for an unset variable";

export function registerDelete(program: CliCommand): void {
  const command = program
    .define("delete", "<key> [options]", "remove a key")
    .alias("del")
    .description("Removes a key. Exits with 3 if the key did not exist.")
    .argument("<key>", "the key")
    .option(
      "--prefix",
      "remove all keys that begin with <key>, if any; in steps, since a range of any size cannot be one write",
    )
    .option("--ignore-missing", "succeed even if the key does not exist")
    .option("--context <context>", `quorum keyspace: remove ${CONTEXT_HELP}`)
    .run(async (context, keyText: string, flags: DeleteFlags) => {
      const { client, call, print } = context;
      if (flags.prefix && keyText === "") throw new UsageError(EMPTY_PREFIX);
      const key = toKey(keyText, context);
      const options = { ...call, ...toLevels(flags) };
      if (flags.prefix) {
        if (flags.context !== undefined) {
          throw new UsageError("give --prefix or --context, not both");
        }
        await refuseOwned(context, flags, [{ prefix: key }]);
        const deletion = client.deleteRange({ ...options, prefix: key });
        const count = await noting(context, [{ prefix: key }], deletion, Boolean);
        return print.done(`Deleted ${counted(count, "key")}`, { count, prefix: jsonBytes(key) });
      }
      if (flags.context === undefined) await refuseOwned(context, flags, [{ key }]);
      const result =
        flags.context === undefined
          ? undefined
          : await quorumKeyspace(context).delete(key, { ...options, context: flags.context });
      const deleted =
        result?.existed ?? (await noting(context, [{ key }], client.delete(key, options), Boolean));
      const json = {
        deleted,
        key: jsonBytes(key),
        siblings: result?.siblings,
        context: result?.context,
      };
      if (result !== undefined && result.siblings > 0) {
        const text = `Deleted the context's values of key ${print.quoted(key)}`;
        return print.done(text + remainingText(result, 0), json);
      }
      if (deleted) return print.done(`Deleted key ${print.quoted(key)}`, json);
      if (flags.ignoreMissing) return print.done(`Key ${print.quoted(key)} did not exist`, json);
      await print.remark(`Key ${print.quoted(key)} not found; nothing was deleted`, json);
      return EXIT.notFound;
    });
  withBypass(withWriteLevels(command));
}

interface CasFlags extends PutFlags {
  readonly ifValue?: string;
  readonly ifRevision?: number;
  readonly ifAbsent?: true;
  readonly ifPresent?: true;
  readonly remove?: true;
}

export function registerCas(program: CliCommand): void {
  withBypass(
    program.define("cas", "<key> <value> --if-… [options]", "change a key if a condition holds"),
  )
    .description(
      "Compare and set: atomically changes a key if a condition holds. Exits with 6 otherwise.",
    )
    .argument("<key>", "the key")
    .argument("[value]", `the new value${program.isShell ? "" : ", or - for standard input"}`)
    .option("--if-value <value>", "only if it has this value", once(String))
    .option("--if-revision <number>", "only if it has this revision", once(parseRevision))
    .option("--if-absent", "only if it does not exist")
    .option("--if-present", "only if it exists")
    .option("--remove", "remove the key instead of storing a value")
    .option("-f, --file <path>", "read the new value from a file")
    .durationOption("--ttl <duration>", "time to live of the new value (30s, 5m, 2h, 7d)")
    .examples(CAS_HELP)
    .run(async (context, keyText: string, argument: string | undefined, flags: CasFlags) => {
      const { client, call, print, encodings } = context;
      const key = toKey(keyText, context);
      const request = await toCasRequest(argument, flags, context);
      await refuseOwned(context, flags, [{ key }]);
      const change = client.cas(key, request, call);
      const result = await noting(context, [{ key }], change, ({ applied }) => applied);
      const json = { applied: result.applied, key: jsonBytes(key) };
      const name = print.quoted(key);
      if (result.applied) {
        return print.done(`Changed key ${name}`, { ...json, revision: result.revision });
      }
      const { current } = result;
      const text = `Key ${name} ${currentText(current, encodings.value)}; nothing was changed`;
      await print.remark(text, { ...json, current: current ? jsonEntry(current) : null });
      return EXIT.conditionNotMet;
    });
}

const CAS_HELP = `
Examples:
  titan cas leader node-1 --if-absent --ttl 10s
  titan cas config v2 --if-value v1
  titan cas job --remove --if-revision 17
`;

/**
 * Wraps an option's parser to refuse a second, different value, which would silently replace the
 * first condition.
 */
function once<Value>(parse: (text: string) => Value): (text: string, earlier?: Value) => Value {
  return (text, earlier) => {
    const value = parse(text);
    if (earlier === undefined || earlier === value) return value;
    throw new UsageError("cas takes one condition; for several, use txn");
  };
}

function parseRevision(text: string): number {
  const revision = Number(text);
  if (/^\d+$/.test(text) && revision >= 1 && Number.isSafeInteger(revision)) return revision;
  throw new UsageError(`--if-revision takes a revision, a positive integer, not '${text}'`);
}

async function toCasRequest(
  argument: string | undefined,
  { ifValue, ifRevision, ifAbsent, ifPresent, remove, file, ttl }: CasFlags,
  context: CommandContext,
): Promise<CasRequest<Uint8Array>> {
  const conditions: Expected<Uint8Array>[] = [];
  if (ifValue !== undefined) {
    const value = decodeArgument(ifValue, context.encodings.value, "value of --if-value");
    conditions.push({ value });
  }
  if (ifRevision !== undefined) conditions.push({ revision: ifRevision });
  if (ifAbsent) conditions.push("absent");
  if (ifPresent) conditions.push("present");
  const [expected, second] = conditions;
  if (expected === undefined || second !== undefined) {
    throw new UsageError(
      "cas takes one of --if-value <value>, --if-revision <number>, --if-absent, --if-present",
    );
  }
  if (!remove) return { expected, value: await toValue(argument, file, context), ttlMs: ttl };
  if (argument !== undefined || file !== undefined || ttl !== undefined) {
    throw new UsageError("--remove takes no value, no --file and no --ttl");
  }
  return { expected, remove };
}

function currentText(current: ByteEntry | undefined, encoding: Encoding): string {
  if (current === undefined) return "does not exist";
  const shown = printable(current.value.subarray(0, 60), encoding);
  const more = current.value.length > 60 ? "…" : "";
  return `has revision ${current.revision} and value '${shown}${more}'`;
}

export function registerIncrement(program: CliCommand): void {
  withBypass(program.define("increment", "<key> [delta] [options]", "add to a counter"))
    .alias("incr")
    .description("Adds to a counter and prints it. A missing key counts as 0.")
    .argument("<key>", "the key, whose value is a decimal integer")
    .argument("[delta]", "the amount to add; may be negative (default: 1)", parseDelta)
    .durationOption("--ttl <duration>", "new time to live (default: unchanged)")
    .run(async (context, keyText: string, delta: number | undefined, flags: PutFlags) => {
      const { client, call, print, isShell } = context;
      const key = toKey(keyText, context);
      const options = { ...call, ttlMs: flags.ttl };
      await refuseOwned(context, flags, [{ key }]);
      const change = client.increment(key, delta ?? 1, options);
      const { value, revision } = await noting(context, [{ key }], change);
      const text = isShell ? `Value: ${value}\n` : `${value}\n`;
      await print.answer({ key: jsonBytes(key), value, revision }, () => text);
    });
}

function parseDelta(text: string): number {
  const delta = Number(text);
  if (/^[+-]?\d+$/.test(text) && Number.isSafeInteger(delta)) return delta;
  throw new UsageError(`the delta must be an integer within ±(2^53 - 1), not '${text}'`);
}

export function registerExpiry(program: CliCommand): void {
  withBypass(program.define("expire", "<key> <duration> [options]", "set a key's time to live"))
    .description("Sets a key's time to live. Exits with 3 if the key does not exist.")
    .argument("<key>", "the key")
    .argument("<duration>", "the time to live, such as 30s", (text) =>
      parseDuration(text, "expire"),
    )
    .run(setExpiry);
  withBypass(program.define("persist", "<key> [options]", "remove a key's time to live"))
    .description("Removes a key's time to live. Exits with 3 if the key does not exist.")
    .argument("<key>", "the key")
    .run((context, key: string, flags: BypassFlags) => setExpiry(context, key, undefined, flags));
}

async function setExpiry(
  context: CommandContext,
  keyText: string,
  ttlMs: number | undefined,
  flags: BypassFlags,
): Ending {
  const { client, call, print } = context;
  const key = toKey(keyText, context);
  await refuseOwned(context, flags, [{ key }]);
  const change = ttlMs === undefined ? client.persist(key, call) : client.expire(key, ttlMs, call);
  const found = await noting(context, [{ key }], change, Boolean);
  if (!found) return printMissing(key, print);
  const expiry = ttlMs === undefined ? "does not expire" : `expires in ${formatDuration(ttlMs)}`;
  await print.done(`Key ${print.quoted(key)} ${expiry}`, { found, key: jsonBytes(key), ttlMs });
}
