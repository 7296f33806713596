/** The actions of `titan records` that list the collections, and show the definition of one. */

import { Buffer } from "node:buffer";
import type { CollectionDefinition } from "@titan/collections";
import { prefixEnd } from "@titan/kv-common";
import { findOwners } from "@titan/kv-common/import";
import { table } from "../../output/format.js";
import { printable } from "../../output/printable.js";
import type { Colors } from "../../output/printer.js";
import type { CommandContext, Ending } from "../../parse/command.js";
import { keyReaderOf, type StoreFlags, withDatabase } from "../database.js";
import type { RecordContext } from "./open.js";

/** The progress is shown after about this many keys. */
const KEYS_PER_STEP = 10_000;

export function listCollections(
  context: CommandContext,
  prefix: string,
  flags: StoreFlags,
): Ending {
  const { print } = context;
  const start = prefix === "" ? undefined : Buffer.from(prefix);
  const lt = start && prefixEnd(start);
  return withDatabase(context, flags, "read", async (db) => {
    let gte: Uint8Array | undefined = start;
    let isEmpty = true;
    do {
      const { owners, next } = await findOwners(
        keyReaderOf(db, context),
        { gte, lt },
        KEYS_PER_STEP,
      );
      for (const { name } of owners.filter(({ kind }) => kind === "collection")) {
        isEmpty = false;
        await print.answer({ collection: name }, () => `${printable(Buffer.from(name))}\n`);
      }
      gte = next;
      if (gte !== undefined) await print.status(`searching at ${print.quoted(gte)}`);
    } while (gte !== undefined);
    await print.status("");
    if (isEmpty) await print.hint("no collections");
  });
}

export async function showCollection({ collection, call, print }: RecordContext): Ending {
  const { name, definition, writeRefusal } = collection;
  const hasOutdatedRecords = await collection.hasOutdatedRecords(call);
  const json = { collection: name, ...definition, writable: !writeRefusal, hasOutdatedRecords };
  const notes = [
    ...(writeRefusal === undefined ? [] : [`${writeRefusal}.\n`]),
    ...(hasOutdatedRecords ? ["Some records wait for a program to bring them up to date.\n"] : []),
  ];
  await print.answer(json, (colors) =>
    [
      `Collection   ${name}\nPrimary key  ${definition.key}\n`,
      ...tablesOf(definition, colors),
      ...notes,
    ].join("\n"),
  );
}

function tablesOf({ indexes, migrations }: CollectionDefinition, colors: Colors): string[] {
  const indexRows = indexes.map(({ name, fields, state, where, ...flags }) => {
    const options = Object.entries(flags).flatMap(([flag, isSet]) => (isSet ? flag : []));
    if (where !== undefined) options.push(`where ${JSON.stringify(where)}`);
    return [name, fields.join(", "), state, options.join(", ")];
  });
  const migrationRows = migrations.map(({ name = "(unnamed)", olderVersions = "-" }, at) => [
    `${at + 1}. ${name}`,
    olderVersions,
  ]);
  return [
    ...(indexRows.length > 0
      ? [table(["INDEX", "FIELDS", "STATE", "OPTIONS"], indexRows, colors)]
      : []),
    ...(migrationRows.length > 0
      ? [table(["MIGRATION", "OLDER VERSIONS"], migrationRows, colors)]
      : []),
  ];
}
