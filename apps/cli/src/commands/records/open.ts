/** Opens the collection of an action of `titan records`. */

import type { StoredCollection, StoredKey } from "@titan/collections";
import { untyped } from "@titan/kv-common";
import type { ImportOptions } from "@titan/kv-common/import";
import { UsageError } from "../../errors.js";
import { EXIT } from "../../exit-codes.js";
import type { CellOptions } from "../../input/record-cells.js";
import type { CommandContext, Ending } from "../../parse/command.js";
import { type Access, type StoreFlags, withDatabase } from "../database.js";

export interface RecordFlags extends StoreFlags, ImportOptions, CellOptions {
  readonly by?: string;
  readonly gt?: string;
  readonly gte?: string;
  readonly lt?: string;
  readonly lte?: string;
  readonly startsWith?: string;
  readonly limit?: number;
  readonly reverse?: true;
  readonly file?: string;
  readonly ifAbsent?: true;
  readonly remove?: readonly string[];
  readonly ignoreMissing?: true;
  readonly output?: string;
  readonly snapshot: boolean;
  readonly dryRun?: true;
  readonly replace?: true;
  readonly normalized?: true;
}

export interface RecordContext extends CommandContext {
  readonly collection: StoredCollection;
  readonly flags: RecordFlags;
}

/** @param args the arguments after the collection's name */
export type Action = (context: RecordContext, args: readonly string[]) => Ending;

/** With these codes, a collection refuses what the user has typed. */
const USAGE_CODES: readonly string[] = ["COLLECTION_NOT_INDEXABLE", "COLLECTION_KEY_CHANGED"];

export async function withCollection(
  context: CommandContext,
  {
    name,
    flags,
    access,
  }: { name: string; flags: StoreFlags & Pick<RecordFlags, "normalized">; access: Access },
  use: (collection: StoredCollection) => Ending,
): Ending {
  const { call, print } = context;
  const { isCollectionError, openStoredCollection } = await import("./library.js");
  try {
    return await withDatabase(context, flags, access, async (db) => {
      const collection = await openStoredCollection(db, name, {
        ...call,
        normalized: flags.normalized,
      });
      if (collection !== undefined) return use(collection);
      const advice = `check its {tag} and ${flags.store === undefined ? "--keyspace" : "--store"}`;
      const text = `Collection '${name}' not found; ${advice}. 'titan records' lists the collections`;
      await print.remark(text, { found: false, collection: name });
      return EXIT.notFound;
    });
  } catch (error) {
    if (!isCollectionError(error) || !USAGE_CODES.includes(error.code)) throw error;
    throw new UsageError(error.message, { cause: error });
  }
}

/** Names a record in a message. */
export function describeRecord({ name }: StoredCollection, key: StoredKey): string {
  return `record ${describeValue(key)} of '${name}'`;
}

/** Shows a key or an indexed value as the command line takes it. */
export function describeValue(value: unknown): string {
  return typeof value === "bigint" ? `${value}` : JSON.stringify(untyped(value));
}
