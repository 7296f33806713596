/** The actions of `titan records` that change one record: `put`, `patch` and `delete`. */

import type { StoredRecord } from "@titan/collections";
import { formatPath, hasParts, type JsonPath, keptTypeOf, toTagged } from "@titan/kv-common";
import { UsageError } from "../../errors.js";
import { EXIT } from "../../exit-codes.js";
import { readText } from "../../input/read.js";
import { parseRecord } from "../../input/record-json.js";
import type { Ending } from "../../parse/command.js";
import { describeRecord, type RecordContext } from "./open.js";

export async function putRecord(context: RecordContext, [json]: readonly string[]): Ending {
  const { collection, flags, call, print } = context;
  const { isCollectionError } = await import("./library.js");
  const record = await readObject(context, json);
  const key = collection.check(record);
  const subject = describeRecord(collection, key);
  const result = { collection: collection.name, key: toTagged(key) };
  await print.warn(collection.writeNotice);
  try {
    await (flags.ifAbsent ? collection.insert(record, call) : collection.put(record, call));
  } catch (error) {
    const exists = isCollectionError(error, "COLLECTION_DUPLICATE") && error.index === undefined;
    if (!exists) throw error;
    await print.remark(`The ${subject} exists; nothing was changed`, { stored: false, ...result });
    return EXIT.conditionNotMet;
  }
  await print.done(`Stored ${subject}`, { stored: true, ...result });
}

export async function patchRecord(
  context: RecordContext,
  [text = "", json]: readonly string[],
): Ending {
  const { collection, flags, call, print } = context;
  const { REMOVE } = await import("./library.js");
  const { remove = [] } = flags;
  const onlyRemoves = remove.length > 0 && json === undefined && flags.file === undefined;
  const given = onlyRemoves ? {} : await readObject(context, json);
  const both = remove.find((name) => Object.hasOwn(given, name));
  if (both !== undefined) throw new UsageError(`the field '${both}' is both set and removed`);
  const fields = { ...given, ...Object.fromEntries(remove.map((name) => [name, REMOVE])) };
  const nested = Object.keys(fields).find((name) => name.includes("."));
  if (nested !== undefined) {
    throw new UsageError(
      `patch changes only top-level fields; for '${nested}', give '${nested.split(".")[0]}' as a whole`,
    );
  }
  const key = await collection.parseKey(text, call);
  refuseLostTypes(await collection.get(key, call), given, []);
  if (collection.writeRefusal === undefined) await print.warn(collection.writeNotice);
  const record = await collection.patch(key, fields, call);
  const subject = describeRecord(collection, key);
  const result = {
    patched: record !== undefined,
    collection: collection.name,
    key: toTagged(key),
    record: toTagged(record),
  };
  if (record !== undefined) return print.done(`Patched ${subject}`, result);
  await print.remark(`There is no ${subject}; nothing was changed`, result);
  return EXIT.notFound;
}

/** A string or number in the place of a date or bigint is likely meant as one, and would not be. */
function refuseLostTypes(stored: unknown, given: unknown, path: JsonPath): void {
  if (hasParts(stored) && hasParts(given)) {
    for (const [name, part] of Object.entries(given)) {
      const step = Array.isArray(given) ? Number(name) : name;
      // An added item is compared with the last stored one.
      const old = Array.isArray(stored) ? (stored[Number(name)] ?? stored.at(-1)) : stored[name];
      refuseLostTypes(old, part, [...path, step]);
    }
  }
  const type = keptTypeOf(stored)?.name;
  if (type === undefined || (typeof given !== "string" && typeof given !== "number")) return;
  throw new UsageError(
    `the field '${formatPath(path)}' has the type ${type}; write ${JSON.stringify({ [`#${type}`]: `${given}` })} to keep that, or use 'records put' to change it`,
  );
}

export async function deleteRecord(context: RecordContext, [text = ""]: readonly string[]): Ending {
  const { collection, flags, call, print } = context;
  const key = await collection.parseKey(text, call);
  const deleted = await collection.delete(key, call);
  const subject = describeRecord(collection, key);
  const result = { deleted, collection: collection.name, key: toTagged(key) };
  if (deleted) return print.done(`Deleted ${subject}`, result);
  if (flags.ignoreMissing) return print.done(`There was no ${subject}`, result);
  await print.remark(`There is no ${subject}; nothing was deleted`, result);
  return EXIT.notFound;
}

/** Reads the JSON object of the argument, of standard input, or of `--file`. */
async function readObject(
  { flags: { file }, ports, call }: RecordContext,
  argument: string | undefined,
): Promise<StoredRecord> {
  if (argument !== undefined && file !== undefined)
    throw new UsageError("give the JSON as an argument or with --file, not both");
  const path = argument === "-" ? argument : file;
  const json = path === undefined ? argument : await readText(ports, path, call.signal);
  if (json === undefined)
    throw new UsageError("give a JSON object as an argument, with --file, or - for standard input");
  return parseRecord(json, (loss) => {
    throw new UsageError(loss);
  });
}
