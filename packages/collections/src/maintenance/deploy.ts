/**
 * Updates a stored collection to match what the program declares. Each step is skipped if it is
 * done, so opening a collection in which nothing has changed only reads its definition.
 *
 * 1. New migrations are *checked*: tried on all records without changing any.
 * 2. They are added to the definition, together with their names and the new indexes.
 *    If an indexed field has a new conversion, the stored records are checked against it.
 * 3. Their results and the defaults of indexed fields are stored.
 * 4. The new indexes are built.
 * 5. An index that has gained `includeMissing` gets the entries that it lacks.
 */

import { type CallOptions, classifyError } from "@titan/kv-common";
import { isDefault } from "../format/computations.js";
import { type Definition, OLDEST_FORMAT, type StoredDefinition } from "../format/definition.js";
import { describeMigration, withDeclarations } from "../format/migration-list.js";
import {
  entryOf,
  isMigrating,
  newestVersionOf,
  type StoredCheck,
} from "../format/migration-states.js";
import type { BuildOptions } from "../model/api.js";
import { CollectionError, isCollectionError } from "../model/errors.js";
import {
  type Context,
  exceedsLimit,
  exceedsQuota,
  isReadOnly,
  type TextTransaction,
  warnOnce,
} from "../records/context/context.js";
import { awaitsSweep } from "../records/context/markers.js";
import { repairBigints } from "./bigint-repairs.js";
import { editDefinition, withEntry } from "./definition-edits.js";
import { deleteDropped, ENDED_CHECKS } from "./dropped-keys.js";
import { buildIndex, missingIndexes, withDeclaredIndexes } from "./index-changes.js";
import { findLacking, registerConversions } from "./indexed-conversions.js";
import { registerDefaults, withDefaults } from "./indexed-defaults.js";
import { clearHasMarkers, settleMarkers } from "./marker-sweeps.js";
import {
  abandonOldChecks,
  checkIdOf,
  checkMigrations,
  checkUnlisted,
  checkWithoutWriting,
  isUnchecked,
  withPassed,
} from "./migration-check.js";
import { migrate } from "./migrations.js";
import { addMissingEntries } from "./missing-entries.js";
import { retrying } from "./sweep.js";

/**
 * The limit on restarts of a check. It restarts if another process that shared it has found a
 * problem.
 */
const CHECK_ATTEMPTS = 100;

/**
 * Deploys the program's declarations for `openCollection`, which has already read the definition.
 */
export async function deployOnOpen(
  context: Context,
  build: boolean,
  options: BuildOptions,
): Promise<void> {
  const { declared, definitions, codec, computed, upgrades } = context;
  const { onProgress: _, ...call } = options;
  if (codec.version > 0) context.check.id = checkIdOf(context);
  let stored = await register(context, definitions.last, !build, options);
  warnIfOlder(context, stored);
  try {
    await registerConversions(context, call).catch((error: unknown) => {
      postpone(error);
      return noteLacking(context, call);
    });
    stored = await registerDefaults(context, stored, call);
    stored = await abandonOldChecks(context, stored, call);
    if (!build) {
      await repairBigints(context, call).catch(postpone);
      // The markers of an ended check would slow every query until the next build.
      const dropped = stored.dropped.filter((id) => id === ENDED_CHECKS);
      await deleteDropped(context, { ...stored, dropped }, call).catch(() => undefined);
      if (isMigrating(stored, codec.version)) return;
      const awaited = stored.indexes.filter(
        (index) => computed.of(index).some(isDefault) && awaitsSweep(context, stored, index),
      );
      upgrades.awaited = [...upgrades.awaited, ...awaited.map(({ id }) => id)];
      // Other indexes can wait for their first query, but every write relies on a unique one.
      if (awaited.some((index) => index.unique && index.state !== "building"))
        await migrate(context, stored, options);
      return;
    }
    stored = await migrate(context, stored, options);
    // A failure is ignored, since nothing depends on these keys being gone and the next open tries
    // again.
    await deleteDropped(context, stored, call).catch(() => undefined);
    await buildIndexes(context, stored, declared, options);
    await repairBigints(context, call).catch(postpone);
    for (const index of stored.indexes) {
      if (declared.some(({ name }) => name === index.name))
        await addMissingEntries(context, index, options).catch(postpone);
    }
  } catch (error) {
    // A program that may not write leaves the rest to the writers.
    if (!isReadOnly(error)) throw error;
    await noteLacking(context, call);
    if (build) await checkWithoutWriting(context, call);
  }
}

/**
 * For a program that cannot store what its schema fills in: finds the indexes that lack such a
 * value. Their queries are refused until a writer has stored it.
 */
async function noteLacking(context: Context, options: CallOptions): Promise<void> {
  const { stored, indexes } = context.definitions.last as Definition;
  const unswept = indexes.filter((index) => awaitsSweep(context, stored, index.stored));
  const lacking = await findLacking(context, unswept, options);
  context.upgrades.awaited = Array.from(lacking, (index) => index.stored.id);
}

/**
 * A program that has changed nothing must open even if its stored indexes cannot be brought up to
 * date. Queries then refuse what they cannot answer, and `build()` says why.
 */
function postpone(error: unknown): void {
  const lacksRoom =
    classifyError(error).kind === "full" || exceedsQuota(error) || exceedsLimit(error);
  const isRefused =
    isCollectionError(error, "COLLECTION_NOT_INDEXABLE") ||
    isCollectionError(error, "COLLECTION_UNSUPPORTED");
  if (!lacksRoom && !isRefused && !isReadOnly(error)) throw error;
}

/** Implements `build()`. It also completes the indexes that the program does not declare. */
export async function deployAll(context: Context, options: BuildOptions): Promise<void> {
  const { store, layout, definitions } = context;
  const { onProgress: _, ...call } = options;
  const text = await retrying(() => store.get(layout.definitionKey, call));
  const definition = text === undefined ? undefined : definitions.parse(text);
  let stored = await register(context, definition, false, options);
  await registerConversions(context, call);
  stored = await registerDefaults(context, stored, call);
  stored = await abandonOldChecks(context, stored, call);
  stored = await migrate(context, stored, options);
  // A changed function does not show in the schema's structure, but it does in the records.
  await registerConversions(context, call, true);
  stored = (definitions.last as Definition).stored;
  await deleteDropped(context, stored, call);
  await buildIndexes(context, stored, stored.indexes, options);
  await repairBigints(context, call);
  for (const index of stored.indexes) await addMissingEntries(context, index, options);
}

/**
 * Checks new migrations, and adds them and the new indexes to the definition.
 * @param servesEarly whether the program runs queries before its migrations are complete
 */
async function register(
  context: Context,
  definition: Definition | undefined,
  servesEarly: boolean,
  options: BuildOptions,
): Promise<StoredDefinition> {
  const { layout, definitions } = context;
  const { onProgress: _, ...call } = options;
  const needsCheck = ({ stored }: Definition): boolean =>
    isUnchecked(context, stored) && (servesEarly || !hasMigrations(context, stored));
  const lacking = definition ? firstLacking(context, definition) : "its definition";
  if (definition && !lacking && !needsCheck(definition)) {
    if (withNames(context, definition.stored) === definition.stored) return definition.stored;
  }
  const empty = {
    format: OLDEST_FORMAT,
    key: layout.keyPath,
    indexes: [],
    lastIndex: 0,
    dropped: [],
  };
  try {
    for (let attempt = 0, last = definition; attempt < CHECK_ATTEMPTS; attempt++) {
      const check = last && needsCheck(last) ? await checkMigrations(context, options) : undefined;
      const edit = (old: Definition, tx: TextTransaction): Promise<StoredDefinition> =>
        withDeclared(context, tx, old, check);
      const stored = await editDefinition(context, call, edit, JSON.stringify(empty));
      if (hasMigrations(context, stored)) return stored;
      last = definitions.last;
    }
  } catch (error) {
    if (exceedsLimit(error) && definition && needsCheck(definition)) {
      await checkUnlisted(context, call);
      const stored = await editDefinition(context, call, (old, tx) =>
        withDeclared(context, tx, old, "unlisted"),
      );
      if (servesEarly) await checkWithoutWriting(context, call);
      return stored;
    }
    // Names that refuse no program can wait until the store has room for them.
    const canWait =
      (exceedsLimit(error) || classifyError(error).kind === "full") &&
      context.codec.migrations.every(({ olderVersions }) => olderVersions === "allow");
    if (canWait && definition && !lacking && !needsCheck(definition)) return definition.stored;
    if (!isReadOnly(error)) throw error;
    if (definition && !lacking) {
      if (servesEarly) await checkWithoutWriting(context, call);
      return definition.stored;
    }
    (error as Error).message +=
      `; the collection ${layout.name} lacks ${lacking}, so open it first with a program that may write`;
    throw error;
  }
  const message = `the check of the migrations of ${layout.name} keeps failing in other processes`;
  throw new CollectionError("COLLECTION_DEFINITION_CHANGED", message);
}

/**
 * Adds all that the program declares, or nothing if its migrations still need a check.
 * @param check the check that has just passed, which is "unlisted" if the definition has no entry for it
 */
async function withDeclared(
  context: Context,
  tx: TextTransaction,
  old: Definition,
  check: StoredCheck | "unlisted" | undefined,
): Promise<StoredDefinition> {
  const { layout } = context;
  const { version } = context.codec;
  let stored = typeof check === "object" ? withPassed(context, old.stored, check) : old.stored;
  const isNewCollection = (await tx.get(layout.definitionKey)) === undefined;
  if ((isNewCollection || check === "unlisted") && !hasMigrations(context, stored))
    stored = withEntry(stored, { id: `${version}`, version, state: "building" });
  if (!hasMigrations(context, stored)) return stored;
  if (entryOf(stored, version) !== entryOf(old.stored, version)) {
    // The check has included the schema's defaults, and the sweep that now begins stores them.
    const next = withDefaults(context, stored);
    // A sweep that has already begun keeps its position, unless it has further defaults to store.
    if (next !== stored || entryOf(old.stored, version) === undefined)
      tx.delete(layout.buildKey(`${version}`));
    stored = next;
  }
  return withDeclaredIndexes(context, tx, { ...old, stored: withNames(context, stored) });
}

function hasMigrations({ codec: { version } }: Context, stored: StoredDefinition): boolean {
  return version === 0 || entryOf(stored, version) !== undefined;
}

function withNames({ codec }: Context, stored: StoredDefinition): StoredDefinition {
  return withDeclarations(stored, codec.migrations, codec.version >= newestVersionOf(stored));
}

/** Names a migration or index without which the program cannot use the collection. */
function firstLacking(context: Context, definition: Definition): string | undefined {
  const [index] = missingIndexes(context, definition);
  if (hasMigrations(context, definition.stored)) return index && `index "${index.name}"`;
  const { migrations } = context.codec;
  return describeMigration(migrations.at(-1), migrations.length - 1);
}

function warnIfOlder(context: Context, stored: StoredDefinition): void {
  const { version } = context.codec;
  if (version >= newestVersionOf(stored)) return;
  const migration = describeMigration(stored.declarations?.[version], version);
  const message = `${context.layout.name} has had ${migration}, which this program lacks, so the records that it inserts or puts will be migrated. That is right for an older version; any other program has to pass the migrations`;
  warnOnce(context, "older", message);
}

async function buildIndexes(
  context: Context,
  stored: StoredDefinition,
  wanted: readonly { readonly name: string }[],
  options: BuildOptions,
): Promise<void> {
  const { onProgress: _, ...call } = options;
  if (stored.hasMarkers) {
    await settleMarkers(context, stored, call);
    await clearHasMarkers(context, call);
  }
  for (const index of stored.indexes) {
    if (index.state !== "building" || (index.version ?? 0) > context.codec.version) continue;
    if (wanted.some(({ name }) => name === index.name)) await buildIndex(context, index, options);
  }
}
