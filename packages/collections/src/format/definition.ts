/**
 * The *definition* of a collection: one stored JSON value that lists its primary key, indexes and
 * migrations (see docs/formats/collections.md). Every write reads it in its transaction, and
 * maintains the indexes that it lists. A write that began before the definition changed therefore
 * runs again.
 */
import type { IndexStatus } from "../model/api.js";
import { CollectionError, show } from "../model/errors.js";
import { isSameCondition, isStoredCondition } from "./conditions.js";
import { dataOf, IndexLayout, type Layout, type StoredIndex } from "./layout.js";
import {
  checkAgainstStored,
  type ListedMigration,
  type StoredDeclarations,
} from "./migration-list.js";
import { newestVersionOf, type StoredMigrations } from "./migration-states.js";

export const OLDEST_FORMAT = 1;
const FORMAT_WITH_MIGRATIONS = 2;
/** Keeps out the releases that would ignore `olderVersions: "refuse"`. */
const FORMAT_WITH_REFUSALS = 3;
/** Keeps out the releases that would ignore an index's `where`. */
const FORMAT_WITH_CONDITIONS = 4;
/** The newest format. It keeps out the releases that would take a bigint for a string in a key. */
const FORMAT_VERSION = 5;

export interface StoredDefinition extends StoredMigrations, StoredDeclarations {
  readonly format: number;
  readonly key: string;
  readonly indexes: readonly StoredIndex[];
  /** The number of the index that was added last. */
  readonly lastIndex: number;
  /** The IDs of dropped indexes whose entries may not all be deleted yet. */
  readonly dropped: readonly string[];
  /**
   * Whether records may have *markers*, keys that say that a record still needs a migration or
   * default (see `records/context/markers.ts`). It is set with the first marker, and cleared when a
   * build or query finds none.
   */
  readonly hasMarkers?: true | undefined;
  /** The highest version of the records that were copied from a collection with more migrations. */
  readonly copiedVersion?: number;
  /** Whether a primary key or an indexed field has held a bigint or an instant; see `bigints.ts`. */
  readonly sortsBigints?: true;
  /** Once any field has held a bigint, the IDs of the indexes that have not taken one for a string. */
  readonly bigintSafe?: readonly string[];
}

export interface Definition {
  readonly stored: StoredDefinition;
  readonly indexes: readonly IndexLayout[];
}

/** An index as the program declares it. */
export type DeclaredIndex = Omit<IndexStatus, "state"> & {
  /** Set if the index has `includeMissing` although the program does not say so. It is not stored. */
  readonly isMissingImplied?: true;
};

/** The oldest format that can hold a definition, so that a rollback of Titan can still read it. */
export function formatOf(stored: StoredDefinition): number {
  const { indexes, declarations = [] } = stored;
  if (stored.sortsBigints) return FORMAT_VERSION;
  if (indexes.some(({ where }) => where !== undefined)) return FORMAT_WITH_CONDITIONS;
  if (declarations.some((one) => one?.olderVersions === "refuse")) return FORMAT_WITH_REFUSALS;
  const isNew =
    newestVersionOf(stored) > 0 ||
    indexes.some((index) => index.includeMissing === true || index.ignoreCase === true);
  return isNew ? FORMAT_WITH_MIGRATIONS : OLDEST_FORMAT;
}

/** Whether an index that is built has yet to get the entries in which a value is missing. */
export function lacksMissingEntries(stored: StoredIndex, declared?: DeclaredIndex): boolean {
  if (stored.state === "completing") return true;
  return declared?.includeMissing === true && stored.includeMissing !== true;
}

/** Parses and checks the stored definition. It reuses the result while the text stays the same. */
export class DefinitionParser {
  /**
   * How often a definition with `hasMarkers` has been read. A query compares the count before and
   * after its read, to learn whether it may have missed marked records.
   */
  markersSeen = 0;
  /** The highest version that a record can have, according to the definitions read so far. */
  newestVersion = 0;
  readonly #layout: Layout;
  readonly #migrations: readonly ListedMigration[] | undefined;
  #last: { readonly text: string; readonly definition: Definition } | undefined;

  /** @param migrations undefined for a tool that shows records as they are stored, and so fits any */
  constructor(layout: Layout, migrations: readonly ListedMigration[] | undefined) {
    this.#migrations = migrations;
    this.#layout = layout;
  }

  /** The definition that was parsed last, which may be outdated. */
  get last(): Definition | undefined {
    return this.#last?.definition;
  }

  parse(text: string | undefined): Definition {
    const last = this.#last;
    const definition =
      last !== undefined && text === last.text ? last.definition : this.#parse(text);
    if (definition.stored.hasMarkers) this.markersSeen += 1;
    return definition;
  }

  #parse(text: string | undefined): Definition {
    const { name, keyPath, definitionKey } = this.#layout;
    if (text === undefined) {
      const message = `the collection ${name} does not exist in this store or keyspace; if it was deleted, open it again`;
      throw new CollectionError("COLLECTION_DEFINITION_CHANGED", message);
    }
    const stored = (dataOf(text) ?? {}) as unknown as StoredDefinition;
    // A malformed definition above format 1 is reported as unsupported. The advice below, to delete
    // it, is safe only for format 1, which lists no migrations.
    if (stored.format > (isWellFormed(stored) ? FORMAT_VERSION : 1)) {
      const message = `the collection ${name} has format ${stored.format}, and this release cannot read its definition; upgrade @titan/collections`;
      throw new CollectionError("COLLECTION_UNSUPPORTED", message);
    }
    if (!isWellFormed(stored)) {
      const message = `the key ${definitionKey} does not hold a collection's definition; delete it, open the collection and call rebuild()`;
      throw new CollectionError("COLLECTION_INCONSISTENT", message);
    }
    if (stored.key !== keyPath) {
      const message = `the primary key of ${name} is ${show(stored.key)}, not ${show(keyPath)}; to change it, copy the records to a new collection`;
      throw new CollectionError("COLLECTION_DEFINITION_CHANGED", message);
    }
    if (this.#migrations) checkAgainstStored(name, this.#migrations, stored);
    this.newestVersion = Math.max(
      this.newestVersion,
      newestVersionOf(stored),
      stored.copiedVersion ?? 0,
    );
    const indexes = stored.indexes.map((index) => new IndexLayout(this.#layout, index));
    this.#last = { text, definition: { stored, indexes } };
    return this.#last.definition;
  }

  /**
   * The stored index with the name of a declared one, if there is one.
   * @throws CollectionError `COLLECTION_DEFINITION_CHANGED` if they differ
   */
  find(definition: Definition, declared: DeclaredIndex): IndexLayout | undefined {
    const { name, fields, unique, includeMissing, ignoreCase, where } = declared;
    const found = definition.indexes.find(({ stored }) => stored.name === name);
    if (found === undefined) return undefined;
    const { stored } = found;
    const hasSameFields =
      stored.fields.length === fields.length &&
      fields.every((path, at) => path === stored.fields[at]);
    // An index of several fields can gain `includeMissing`; see `maintenance/missing-entries.ts`.
    const mayGain = includeMissing === true && fields.length > 1;
    const hasSameValues =
      (stored.includeMissing === includeMissing || mayGain) && stored.ignoreCase === ignoreCase;
    const hasSameRecords = isSameCondition(stored.where, where);
    if (hasSameFields && hasSameValues && hasSameRecords && stored.unique === unique) return found;
    const message =
      `index "${name}" of ${this.#layout.name} is stored as ${describe(stored)}, not ${describe(declared)}; ` +
      "give the new index another name, or remove the old one with dropIndex() first";
    throw new CollectionError("COLLECTION_DEFINITION_CHANGED", message, { index: name });
  }
}

function describe({ fields, unique, includeMissing, ignoreCase, where }: DeclaredIndex): string {
  return show({ fields, unique, includeMissing, ignoreCase, where });
}

function isWellFormed({
  format,
  indexes,
  lastIndex,
  dropped,
  migrations = [],
  declarations = [],
}: StoredDefinition): boolean {
  const areStrings = (list: unknown): boolean =>
    Array.isArray(list) && list.every((item) => typeof item === "string");
  return (
    Number.isInteger(format) &&
    format >= OLDEST_FORMAT &&
    format <= FORMAT_VERSION &&
    Number.isInteger(lastIndex) &&
    areStrings(dropped) &&
    Array.isArray(migrations) &&
    migrations.every((one) => typeof one?.version === "number") &&
    Array.isArray(declarations) &&
    Array.isArray(indexes) &&
    indexes.every((index) => areStrings(index?.fields) && areStrings([index.id, index.name])) &&
    indexes.every(({ where }) => where === undefined || isStoredCondition(where))
  );
}
