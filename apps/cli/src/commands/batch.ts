/** Commands that apply the operations in a file together: `batch` and `txn`. */

import { Buffer } from "node:buffer";
import type { BatchOperation, QuorumOptions } from "@titan/client";
import { type ImportEntry, type ImportOptions, InputError } from "@titan/kv-common/import";
import { createEntryReader } from "@titan/kv-common/import-reader";
import { Option } from "commander";
import { decodeArgument } from "../encoding.js";
import { UsageError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import { parseTxn } from "../input/operations.js";
import { readChunks, readText } from "../input/read.js";
import { checkEntry, hasRecordOptions, withRecordOptions } from "../input/record-options.js";
import { counted } from "../output/format.js";
import { toKey } from "../parse/arguments.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { toLevels, withWriteLevels } from "../parse/consistency.js";
import {
  type BypassFlags,
  noteWrites,
  noting,
  refuseOwned,
  withBypass,
} from "./collection-writes.js";
import { printMissing } from "./keys.js";

/**
 * These limits are far above what servers accept, so that users see the server's own error about
 * its limit.
 */
const MAX_BATCH_BYTES = 256 * 1024 * 1024;
const MAX_BATCH_OPERATIONS = 1_000_000;

interface BatchFlags extends ImportOptions, QuorumOptions {
  readonly nonAtomic?: true;
}

interface BatchRecord {
  readonly operation: BatchOperation<Uint8Array>;
  readonly expiresAtMs: number | undefined;
}

export function registerBatch(program: CliCommand): void {
  const usage = program.isShell ? "<file|pairs>" : "[file|pairs] [options]";
  const command = withWriteLevels(program.define("batch", usage, "apply several puts and deletes"))
    .description(
      "Applies puts and deletes from a file atomically, on any shards. Given two or more " +
        "arguments, it stores them as key-value pairs. A quorum keyspace needs --non-atomic.",
    )
    .fileArgument()
    .argument("[pairs...]", "instead of a file: KEY VALUE [KEY VALUE ...]")
    .option("--non-atomic", "apply each shard's part separately, which is faster")
    .addOption(
      new Option("--atomic", "apply all or nothing, as by default").conflicts("nonAtomic"),
    );
  withBypass(withRecordOptions(command))
    .addHelpText("after", BATCH_HELP)
    .run(async (context, first: string | undefined, rest: string[], flags: BatchFlags) => {
      const { client, call, print } = context;
      const hasPairs = first !== undefined && rest.length > 0;
      if (hasPairs && hasRecordOptions(flags)) {
        throw new UsageError("the options that describe a file do not apply to pairs");
      }
      const operations = hasPairs
        ? putsOf([first, ...rest], context)
        : await readOperations(first ?? "-", flags, context);
      await refuseOwned(context, flags, operations);
      const options = { ...call, ...toLevels(flags), allowNonAtomic: flags.nonAtomic === true };
      await noting(context, operations, client.batch(operations, options));
      const json = { applied: true, operations: operations.length };
      await print.done(`Applied ${counted(operations.length, "operation")}`, json);
    });
}

function putsOf(words: readonly string[], context: CommandContext): BatchOperation<Uint8Array>[] {
  // `titan batch *.ndjson` must not store one file name under another.
  if (words.every((word) => /\.(?:ndjson|jsonl?)$/i.test(word))) {
    throw new UsageError("batch reads one file; to store these names as data, use put");
  }
  return words.flatMap((word, at) => {
    if (at % 2 === 1) return [];
    const key = toKey(word, context);
    const value = words[at + 1];
    if (value === undefined) throw new UsageError(`key ${context.print.quoted(key)} has no value`);
    return { type: "put", key, value: decodeArgument(value, context.encodings.value, "value") };
  });
}

const BATCH_HELP = `
The file has any format that 'titan import' reads, but an object of keys needs --format object.
A field or column "type" names the operation, unless you pass --value-field or --whole-record:
  {"type":"put","key":"user:1","value":"Ada","ttlMs":60000}
  {"type":"delete","key":"user:2"}
Keys and values that are not text are {"base64":"…"} or {"hex":"…"}. Other JSON values, including null, are
stored as JSON. If a record is invalid or a put has no value, it is reported and nothing is sent. A put may
have "expiresAtMs"; it is skipped if that has passed.
`;

function nameOf({ key }: BatchOperation<Uint8Array>): string {
  return Buffer.from(key).toString("latin1");
}

function toOperation({ key, value, ttlMs, isDelete }: ImportEntry): BatchOperation<Uint8Array> {
  if (isDelete) return { type: "delete", key };
  return ttlMs === undefined ? { type: "put", key, value } : { type: "put", key, value, ttlMs };
}

async function readOperations(
  file: string,
  flags: ImportOptions,
  { ports, call, print }: CommandContext,
): Promise<BatchOperation<Uint8Array>[]> {
  const reader = createEntryReader({ ...flags, isBatch: true });
  const records: BatchRecord[] = [];
  let bytes = 0;
  let expired = 0;
  const keys = new Set<string>();
  for await (const entry of reader.read(readChunks(ports, file, call.signal))) {
    checkEntry(entry, ports.clock.wallMs());
    const operation = toOperation(entry);
    const { expiresAtMs } = entry;
    if ((expiresAtMs ?? Infinity) <= ports.clock.wallMs() && !keys.has(nameOf(operation))) {
      expired += 1;
      continue;
    }
    keys.add(nameOf(operation));
    bytes += entry.key.length + entry.value.length;
    if (records.length === MAX_BATCH_OPERATIONS || bytes > MAX_BATCH_BYTES) {
      const limits = `${MAX_BATCH_OPERATIONS} operations and ${MAX_BATCH_BYTES} bytes`;
      throw new InputError(`a batch has at most ${limits}; split the input`, entry);
    }
    records.push({ operation, expiresAtMs });
  }
  for (const warning of reader.warnings) await print.warn(warning);
  // Convert expiry times to TTLs only now, because reading the input may have taken long.
  const nowMs = ports.clock.wallMs();
  const written = new Set<string>();
  const operations = records.flatMap(({ operation, expiresAtMs }) => {
    if (expiresAtMs !== undefined && expiresAtMs <= nowMs) {
      expired += 1;
      // The last line of a key wins even if it has expired.
      return written.has(nameOf(operation)) ? { type: "delete" as const, key: operation.key } : [];
    }
    written.add(nameOf(operation));
    if (expiresAtMs === undefined) return operation;
    return { ...operation, ttlMs: Math.ceil(expiresAtMs - nowMs) };
  });
  if (expired > 0) await print.warn(`skipped ${counted(expired, "key")} that had expired`);
  return operations;
}

export function registerTxn(program: CliCommand): void {
  const usage = program.isShell ? "<file>" : "[file]";
  withBypass(program.define("txn", usage, "run a conditional transaction"))
    .description(
      "Atomically runs one list of operations if all conditions hold, and another list " +
        "otherwise. The keys can be on any shards.",
    )
    .fileArgument()
    .addHelpText("after", TXN_HELP)
    .run(txn);
}

const TXN_HELP = `
The file is a JSON object:
  {"if":[{"key":"cart:owner","value":"Ada"},{"key":"cart:closed","exists":false}],
   "then":[{"type":"put","key":"cart:total","value":"3"},{"type":"get","key":"cart:note"}],
   "otherwise":[{"type":"get","key":"cart:owner"}]}
A condition tests a value, a revision (0: no such key) or existence. For the first two, "is" can be equal
(the default), not-equal, less or greater. Keys and values that are not text are {"base64":"…"} or {"hex":"…"}.
A "value" that is a JSON number is compared as a number (9 < 30); a string is compared by bytes ("9" > "30").
Exit code 6 means that a condition did not hold, and "otherwise" was run.
`;

async function txn(context: CommandContext, file: string | undefined, flags: BypassFlags): Ending {
  const { client, ports, call, print } = context;
  const request = parseTxn(await readText(ports, file ?? "-", call.signal));
  const isWrite = ({ type }: { readonly type: string }): boolean => type !== "get";
  // After a failure either list may have run. An answer tells which one did.
  const possible = [...(request.then ?? []), ...(request.otherwise ?? [])].filter(isWrite);
  await refuseOwned(context, flags, possible);
  const pending = client.txn(request, call);
  const { succeeded, revision, answers } = await noting(context, possible, pending, () => false);
  const steps = (succeeded ? request.then : request.otherwise) ?? [];
  await noteWrites(context, steps.filter(isWrite));
  for (const [index, answer] of answers.entries()) {
    if (answer.type !== "get") continue;
    if (answer.entry === undefined) await printMissing(Buffer.from(steps[index]?.key ?? ""), print);
    else await print.entry(answer.entry);
  }
  const json = { succeeded, operations: steps.length, revision };
  const done = counted(steps.length, "operation");
  if (succeeded) return print.done(`The conditions hold; ran ${done}`, json);
  await print.remark(`A condition does not hold; ran ${done} of "otherwise"`, json);
  return EXIT.conditionNotMet;
}
