/** Opens a collection for each table of better-auth and its plugins. */
import type { KeyValueStore } from "@titan/bitcask";
import { type Collection, type IndexOptions, openCollection } from "@titan/collections";
import type { BetterAuthOptions } from "better-auth";
import { type BetterAuthDBSchema, getAuthTables } from "better-auth/db";

export type Row = Record<string, unknown>;
export type Indexes = Record<string, IndexOptions>;

export interface Table {
  readonly collection: Collection<Row, Row, "id", Indexes>;
  readonly indexes: Indexes;
  /** The fields of any table that refer to this one. */
  readonly references: readonly Reference[];
}

/** The `field` of the table `model` holds a row's `target`. All three are stored names. */
interface Reference {
  readonly model: string;
  readonly field: string;
  readonly target: string;
  readonly onDelete: string;
  readonly defaultValue: unknown;
}

/** better-auth searches by these fields, although its schema declares no index for them. */
const SEARCHED_FIELDS = new Set(["accountId", "expiresAt", "lastRequest"]);

/** Returns the tables by their stored names. New indexes are built first. */
export async function openTables(
  db: KeyValueStore<unknown>,
  prefix: string,
  options: BetterAuthOptions,
): Promise<Map<string, Table>> {
  const schema = getAuthTables(options);
  const opening = Object.values(schema).map(async (model) => {
    const indexes = indexesOf(model);
    const collection = await openCollection(db, prefix + model.modelName, { key: "id", indexes });
    return [
      model.modelName,
      { collection, indexes, references: referencesTo(model, schema) },
    ] as const;
  });
  return new Map(await Promise.all(opening));
}

function referencesTo(table: BetterAuthDBSchema[string], schema: BetterAuthDBSchema): Reference[] {
  return Object.values(schema).flatMap(({ modelName: model, fields }) =>
    Object.entries(fields).flatMap(([name, { references, fieldName = name, defaultValue }]) => {
      if (references === undefined) return [];
      // A reference names a table by its key in the schema, or by its stored name.
      if ((schema[references.model]?.modelName ?? references.model) !== table.modelName) return [];
      const { field, onDelete = "cascade" } = references;
      const target = table.fields[field]?.fieldName ?? field;
      return [{ model, field: fieldName, target, onDelete, defaultValue }];
    }),
  );
}

function indexesOf(model: BetterAuthDBSchema[string]): Indexes {
  const indexes: Indexes = {};
  const storedName = (field: string): string => model.fields[field]?.fieldName ?? field;
  const add = ([first, ...others]: IndexOptions["fields"], unique = false): void => {
    const fields = [storedName(first), ...others.map(storedName)] as const;
    // A stored index cannot change, so its name follows from its definition.
    const name = fields.join("-") + (unique ? "-unique" : "");
    indexes[name] = { fields, unique };
  };
  for (const [name, field] of Object.entries(model.fields)) {
    const isScalar = !["json", "string[]", "number[]"].includes(String(field.type));
    const isSearched = field.index || field.references || SEARCHED_FIELDS.has(name);
    if (field.unique || (isScalar && isSearched)) add([name], field.unique);
  }
  for (const { fields, unique } of model.indexes ?? []) add(fields, unique);
  return indexes;
}
