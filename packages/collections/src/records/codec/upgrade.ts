/**
 * The one rule for outdated records: a record is *outdated* if upgrading it changes it. To *upgrade*
 * a record is to
 *
 * 1. apply the migrations that it lacks,
 * 2. add what the schema fills in, and
 * 3. take the schema's output for its indexed fields, since an index holds stored values.
 *
 * All else stays as it is stored, including the fields that the schema hides. Reads, sweeps, markers
 * and the check of a migration all use this function, through `MigratingCodec.upgrade`.
 */

import { attempt, isSameJson, type JsonPath, stringifyJson, toJsonData } from "@titan/kv-common";
import { isRecord } from "@titan/platform";
import { fieldsReadBy } from "../../format/conditions.js";
import { type IndexLayout, keyOf, type Layout } from "../../format/layout.js";
import type { ListedMigration } from "../../format/migration-list.js";
import { pathsAlong, toFieldPath } from "../../format/path-steps.js";
import { CollectionError, messageOf, show } from "../../model/errors.js";
import type { ComputedFields } from "./computed-fields.js";
import { mergeOutput } from "./merge-output.js";
import type { EncodedRecord, RecordCodec } from "./record-codec.js";

export interface Upgrade {
  readonly layout: Layout;
  readonly codec: RecordCodec;
  readonly computed: ComputedFields;
  /** The migrations that the record lacks. */
  readonly migrations: readonly ListedMigration[];
  /** The indexes for whose fields the schema's output is taken. */
  readonly indexes: readonly IndexLayout[];
}

/**
 * @param stored the record's data, without its version. It is not changed.
 * @returns undefined if the record has all migrations, and is up to date or does not fit the schema
 * @throws CollectionError `COLLECTION_DECODE_FAILED`
 */
export function upgrade(how: Upgrade, stored: object, id: string): EncodedRecord | undefined {
  const { layout, migrations } = how;
  // An error names the migration that has thrown. If the final result is invalid, it names all of
  // them, since intermediate results are not checked.
  let suspects = migrations;
  try {
    if (migrations.length === 0) return complete(how, stored, id);
    let data = toJsonData(stored);
    for (const migration of migrations) {
      suspects = [migration];
      data = apply(migration, data, how.codec.hasSchema);
    }
    suspects = migrations;
    return completeMigrated(how, data, id);
  } catch (cause) {
    const names = suspects.map(({ name }) => `migration ${show(name)}`).join(" or ");
    const message = `${names || "the conversion of indexed values"} failed for ${layout.describe(id)}: ${messageOf(cause)}`;
    throw new CollectionError("COLLECTION_DECODE_FAILED", message, { key: keyOf(id), cause });
  }
}

function apply({ up }: ListedMigration, record: unknown, hasSchema: boolean): unknown {
  const result: unknown = up(record);
  if (isRecord(result) && !(result instanceof Promise))
    return toJsonData(result, hasSchema ? "converted" : "exact");
  if (result instanceof Promise) result.catch(() => undefined);
  throw new TypeError("it must return the new record, and cannot be asynchronous");
}

/** Steps 2 and 3 for the result of migrations, which has to fit the schema. */
function completeMigrated(how: Upgrade, data: unknown, id: string): EncodedRecord {
  const { layout, codec, computed, indexes } = how;
  const encoded = codec.encodeData(data);
  if (encoded.id !== id) throw new TypeError("it must not change the primary key");
  if (!codec.hasSchema || isSameJson(encoded.data, data)) return encoded;
  const indexed = [layout.keyPath, ...indexes.flatMap(({ stored }) => fieldsReadBy(stored))];
  const completed = withOutput(how, data, encoded.data, id, [
    ...computed.paths,
    ...pathsAlong(indexed),
  ]);
  if (completed !== undefined) return completed;
  throw new TypeError(
    "its result would not read back, because the schema replaces some of its fields; return those as the schema gives them",
  );
}

/** Steps 2 and 3 for a record that has all migrations. */
function complete(how: Upgrade, data: unknown, id: string): EncodedRecord | undefined {
  const { layout, codec, indexes } = how;
  if (!codec.hasSchema) return undefined;
  const asRead = attempt(() => codec.toData(codec.outputOf(data, id)));
  if (asRead === undefined || isSameJson(asRead, data)) return undefined;
  const fields = indexes
    .filter((index) => index.changesEntries(data, asRead, id))
    .flatMap(({ stored }) => fieldsReadBy(stored))
    .filter((path) => path !== layout.keyPath);
  const completed = withOutput(how, data, asRead, id, pathsAlong(fields));
  return completed && !isSameJson(completed.data, data) ? completed : undefined;
}

/**
 * Merges the schema's output into `data`, with as many of its added values as read back. Not all
 * may: a strict schema refuses the fields that its own transform adds.
 * @param converted the paths at which the output replaces what `data` has
 */
function withOutput(
  { codec, computed, migrations }: Upgrade,
  data: unknown,
  asRead: unknown,
  id: string,
  converted: readonly string[],
): EncodedRecord | undefined {
  const isMigrated = migrations.length > 0;
  const isIndexed = (path: JsonPath): boolean => computed.paths.includes(toFieldPath(path));
  const isTopLevel = (path: JsonPath): boolean => path.length === 1;
  for (const adds of [() => true, isTopLevel, isIndexed]) {
    const rules = { schema: codec.schema, computed, converted, adds, isMigrated };
    const merged = mergeOutput(data, asRead, rules);
    const output = attempt(() => codec.outputOf(merged, id));
    if (output === undefined) continue;
    // An index needs its defaults, even if some other field differs at each read.
    if ((adds === isIndexed && !isMigrated) || isSameJson(codec.toData(output), asRead))
      return { id, data: merged, text: stringifyJson(merged), output };
  }
  return undefined;
}
