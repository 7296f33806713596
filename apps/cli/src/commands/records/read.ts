/** The actions of `titan records` that read records: `get`, `list`, `count` and `export`. */

import { Buffer } from "node:buffer";
import type { StoredIndexReader, StoredKey, StoredQuery, StoredReader } from "@titan/collections";
import { stringifyTagged, toTagged } from "@titan/kv-common";
import { StoppedMidway, UsageError } from "../../errors.js";
import { EXIT } from "../../exit-codes.js";
import { countOf, formatSize } from "../../output/format.js";
import { jsonLine, shownJson } from "../../output/json.js";
import { printable } from "../../output/printable.js";
import { ProgressMeter } from "../../output/progress.js";
import type { Ending } from "../../parse/command.js";
import { checkExportPath } from "../export.js";
import { describeRecord, describeValue, type RecordContext } from "./open.js";

/** The deadline of an export's snapshot. An export may wait for a slow reader of its output. */
const SNAPSHOT_MS = 24 * 3_600_000;

export async function getRecords(context: RecordContext, values: readonly string[]): Ending {
  const { collection, flags, print } = context;
  const query = await toQuery(context, values);
  const key = query.prefix?.[0] as StoredKey;
  const records =
    flags.by === undefined
      ? [await collection.get(key, context.call)].filter((record) => record !== undefined)
      : indexOf(collection, context).iterate(query);
  const { isTerminal } = print.streams;
  let isFound = false;
  for await (const record of records) {
    isFound = true;
    const text = stringifyTagged(record, isTerminal ? 2 : undefined);
    if (print.isJson) await print.json({ found: true, record: toTagged(record) });
    else await print.streams.write(shownJson(`${text}\n`, isTerminal));
  }
  if (isFound) return;
  const shown = query.prefix?.map(describeValue).join(", ");
  const text =
    flags.by === undefined
      ? `There is no ${describeRecord(collection, key)}`
      : `No record of '${collection.name}' has ${shown} in the index '${flags.by}'`;
  await print.remark(text, { found: false, collection: collection.name });
  return EXIT.notFound;
}

export async function listRecords(context: RecordContext, values: readonly string[]): Ending {
  const { collection, print } = context;
  let isEmpty = true;
  const query = await toQuery(context, values);
  for await (const record of indexOf(collection, context).iterate(query)) {
    isEmpty = false;
    await print.json(toTagged(record) as object);
  }
  if (isEmpty) await print.hint("no records");
}

export async function countRecords(context: RecordContext, values: readonly string[]): Ending {
  const { collection, print } = context;
  const query = await toQuery(context, values);
  const count = await indexOf(collection, context).count(query);
  await print.answer({ collection: collection.name, count }, () => `${count}\n`);
}

export async function exportRecords(context: RecordContext, values: readonly string[]): Ending {
  const { collection, flags, call, ports, print } = context;
  const { streams } = print;
  const path = flags.output === "-" ? undefined : flags.output;
  if (path !== undefined) checkExportPath(path, "titan records export NAME");
  const query = await toQuery(context, values);
  await using file = path === undefined ? undefined : await ports.createFile(path);
  const isOnTerminal = file === undefined && streams.isTerminal;
  const meter = new ProgressMeter(ports.clock, undefined, "record");
  const write = async (reader: StoredReader): Promise<void> => {
    for await (const record of indexOf(reader, context).iterate(query)) {
      const line = jsonLine(toTagged(record) as object, isOnTerminal);
      await (file ?? streams).write(line);
      meter.entries += 1;
      meter.bytes += Buffer.byteLength(line);
      const progress = meter.update();
      if (progress !== undefined && !isOnTerminal) await print.status(progress);
    }
  };
  try {
    if (flags.snapshot) await collection.atOneInstant(write, { ...call, timeoutMs: SNAPSHOT_MS });
    else await write(collection);
    await (file?.commit() ?? streams.finish());
  } catch (error) {
    if (meter.entries === 0) throw error;
    const rest = path === undefined ? "the output is incomplete" : `${path} was not written`;
    throw new StoppedMidway(call.signal.aborted ? call.signal.reason : error, {
      text: `${countOf(meter.entries, "record")} had been exported, ${rest}`,
      counts: { exported: meter.entries },
      outcome: "not-applied",
      needsWholeOutput: true,
    });
  }
  const text = `Exported ${countOf(meter.entries, "record")}, ${formatSize(meter.bytes)}`;
  const json = { exported: meter.entries, bytes: meter.bytes, file: path ?? null };
  if (path !== undefined)
    return await print.done(`${text}, to ${printable(Buffer.from(path))}`, json);
  if (print.isJson || (streams.isErrorTerminal && !isOnTerminal)) await print.summary(text, json);
}

/** The index that `--by` names, or the primary key. `toQuery` has checked that it exists. */
function indexOf(reader: StoredReader, { flags }: RecordContext): StoredIndexReader {
  return flags.by === undefined ? reader : (reader.by[flags.by] as StoredIndexReader);
}

async function toQuery(context: RecordContext, equals: readonly string[]): Promise<StoredQuery> {
  const { collection, flags, call, print } = context;
  const { by: index, gt, gte, lt, lte, startsWith, limit, reverse } = flags;
  if (index === undefined && equals.length > 1) {
    throw new UsageError(
      "a primary key is one value; quote text with spaces, or name an index with --by",
    );
  }
  const text = { index, equals, gt, gte, lt, lte, startsWith };
  const selection = await collection.parseQuery(text, call);
  if (index !== undefined && (await collection.hasOutdatedRecords(call))) {
    await print.warn(
      "some records wait for a program to bring them up to date; until then, the index has their values as they are stored",
    );
  }
  return { ...call, ...selection, limit, reverse };
}
