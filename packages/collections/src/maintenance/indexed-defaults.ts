/**
 * Finds and registers the schema's defaults for indexed fields. An index holds only stored values,
 * so such a default has to be stored in the records. The definition lists its path with the index.
 * A migration's sweep then adds the default to the existing records, and programs without it mark
 * the records that they write as outdated.
 */
import {
  type CallOptions,
  declaresDefault,
  hasKnownStructure,
  hasRecordChecks,
  type StandardSchema,
  showsDefault,
  storedKindsAt,
} from "@titan/kv-common";
import { fieldsReadBy } from "../format/conditions.js";
import { pathsAlong, stepsOf } from "../format/defaults.js";
import type { DeclaredIndex, StoredDefinition } from "../format/definition.js";
import { entryOf, isMigrating, type StoredMigration } from "../format/migration-states.js";
import { Memory } from "../model/memory.js";
import type { Context } from "../records/context/context.js";
import { findUnstored } from "../records/writes/unstored-defaults.js";
import { editDefinition, withEntry } from "./definition-edits.js";
import { sampleDefaults } from "./sampled-defaults.js";
import { retrying } from "./sweep.js";

const ALL = Number.POSITIVE_INFINITY;
const COMPUTABLE = ["derived", "converted", "unknown"];

/** The indexed paths that the schema fills in. */
export interface Defaults {
  readonly paths: readonly string[];
  /** The paths that it may compute from other fields, or convert. */
  readonly derived: readonly string[];
  /**
   * Whether the schema may fill in further paths: that cannot be seen from its structure, and there
   * was no record to test it with.
   */
  readonly isUnknown: boolean;
  /** Whether a record was found that lacks a default. A stored one may have no marker. */
  readonly isLacking?: boolean;
}

/**
 * Finds the indexed paths that the schema fills in, and notes them in `context.indexed`. It
 * inspects the schema's structure first, and where that is inconclusive, applies the schema to
 * stored records.
 * @param search when to search all records: never, only if the program declares a new index, or
 *   always. Opening must not take longer as a collection grows, unless it has to build an index
 *   anyway.
 */
export async function findDefaults(
  context: Context,
  search: "none" | "new" | "all",
  options: CallOptions,
): Promise<Defaults> {
  const { codec, declared, definitions, indexed } = context;
  const { schema } = codec;
  if (schema === undefined || indexed.paths.length === 0)
    return { paths: [], derived: [], isUnknown: false };
  const stored = definitions.last?.stored.indexes ?? [];
  const known = stored.flatMap(({ defaults = [] }) => defaults);
  const answers = indexed.paths.map((path) =>
    hasKnownStructure(schema)
      ? declaresDefault(schema, stepsOf(path))
      : definitions.last && (showsDefault(schema, stepsOf(path)) || codec.description.fills(path)),
  );
  const pathsWith = (answer: boolean | undefined): string[] =>
    indexed.paths.filter((_, at) => answers[at] === answer);
  const undeclared = pathsWith(undefined);
  const isComplete = hasKnownStructure(schema) && !hasRecordChecks(schema);
  const tried = isComplete ? undeclared : [...undeclared, ...pathsWith(false)];
  const searched = undeclared.filter((path) => !known.includes(path));
  const sampled =
    tried.length > 0
      ? await retrying(() => sampleDefaults(context, { tried, searched }, options))
      : [];
  const found = [...pathsWith(true), ...(sampled ?? [])];
  indexed.unfilled = pathsWith(false).filter((path) => !found.includes(path));
  const possible = indexed.paths.filter((path) => !indexed.unfilled.includes(path));

  let open = search === "all" ? possible : [];
  if (search === "new" && declared.some(({ name }) => !stored.some((one) => one.name === name)))
    open = searched.filter((path) => !found.includes(path));
  const lacking = sampled ? await retrying(() => findUnstored(context, open, ALL, options)) : [];
  indexed.filled = [...found, ...lacking];
  const isComputed = (path: string): boolean => {
    const kinds = storedKindsAt(schema, stepsOf(path));
    if (kinds.includes("derived") || kinds.includes("converted")) return true;
    // A value that appears although the schema declares no default may depend on any other field.
    return kinds.includes("unknown") && undeclared.includes(path) && indexed.filled.includes(path);
  };
  return {
    paths: [...indexed.filled, ...known],
    derived: indexed.paths.filter(isComputed),
    isUnknown: sampled === undefined && undeclared.length > 0,
    isLacking: lacking.length > 0,
  };
}

/** The paths for which the schema's structure does not rule out that it computes their values. */
export function computablePaths(
  schema: StandardSchema | undefined,
  paths: readonly string[],
): string[] {
  if (schema === undefined) return [];
  return paths.filter((path) =>
    storedKindsAt(schema, stepsOf(path)).some((kind) => COMPUTABLE.includes(kind)),
  );
}

export function defaultsOf(index: DeclaredIndex, { paths }: Defaults): string[] {
  return pathsAlong(fieldsReadBy(index)).filter((path) => paths.includes(path));
}

export function derivedPaths(index: DeclaredIndex, { derived }: Defaults): string[] {
  return pathsAlong(fieldsReadBy(index)).filter((path) => derived.includes(path));
}

/**
 * Adds the paths of defaults to the stored indexes that the program declares. Returns `old` itself
 * if it has them already.
 */
export function withDefaults(
  { declared }: Context,
  old: StoredDefinition,
  found: Defaults,
): StoredDefinition {
  const indexes = old.indexes.map((index) => {
    const { name, defaults = [] } = index;
    if (!declared.some((one) => one.name === name)) return index;
    const added = defaultsOf(index, found).filter((one) => !defaults.includes(one));
    return added.length === 0 ? index : { ...index, defaults: [...defaults, ...added] };
  });
  return indexes.every((index, at) => index === old.indexes[at]) ? old : { ...old, indexes };
}

/**
 * Adds new defaults to the definition, and sets the program's version to "building", so that
 * `migrate` stores them in the existing records.
 */
export async function registerDefaults(
  context: Context,
  stored: StoredDefinition,
  found: Defaults,
  options: CallOptions,
): Promise<StoredDefinition> {
  const { layout, codec } = context;
  if (!found.isLacking && withDefaults(context, stored, found) === stored) return stored;
  return editDefinition(context, options, ({ stored: old }, tx) => {
    const next = withDefaults(context, old, found);
    if (!found.isLacking && next === old) return old;
    const { version } = codec;
    const entry: StoredMigration = { id: `${version}`, version, state: "building" };
    tx.delete(layout.buildKey(entry.id));
    if (!isMigrating(old, version)) return withEntry(next, { ...entry, onlyDefaults: true });
    const check = entryOf(old, version)?.check;
    const kept = old.indexes.filter((index) => next.indexes.includes(index)).map(({ id }) => id);
    const unchanged = kept.filter((id) => check?.unchanged.includes(id));
    return withEntry(next, { ...entry, check: check && { ...check, unchanged } });
  });
}

const searches = new Memory<{ unstored?: readonly string[] }>(() => ({}));

/**
 * For a program that may only read, and so cannot store its defaults: notes in `indexed.unstored`
 * which defaults some record lacks. Queries of the indexes concerned are then refused.
 */
export async function noteUnstoredDefaults(
  context: Context,
  { indexes, ...stored }: StoredDefinition,
  options: CallOptions,
): Promise<void> {
  const { db, layout, codec, indexed } = context;
  const isSweeping = entryOf(stored, codec.version)?.state === "building";
  const paths = indexed.filled.filter(
    (path) => isSweeping || !indexes.some(({ defaults }) => defaults?.includes(path)),
  );
  const search = searches.of(db, `${layout.name} ${paths.join()}`, codec.schema);
  // Only an empty result is reused, since a record that lacked a default may have been replaced. If
  // it has not, the new search stops at that record.
  if (search.unstored?.length !== 0)
    search.unstored = await retrying(() => findUnstored(context, paths, ALL, options));
  indexed.unstored = search.unstored;
}
