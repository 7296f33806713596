/**
 * Adds, builds and drops indexes while others write. Migrations take the same steps, before them.
 *
 * 1. An index is added to the definition as "building". From then on every writer maintains it,
 *    because a write conflicts with a change of the definition that it has read.
 * 2. A sweep adds the entries of the existing records. A step reads its records in the transaction
 *    that writes their entries, so it never indexes a value that has been replaced.
 * 3. The index becomes "ready", and answers queries.
 */

import type { CallOptions } from "@titan/kv-common";
import { isDefault, withComputations } from "../format/computations.js";
import type { DeclaredIndex, Definition, StoredDefinition } from "../format/definition.js";
import { SEPARATOR } from "../format/key-values.js";
import { dataOf, type IndexLayout, type StoredIndex } from "../format/layout.js";
import type { BuildOptions } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import type { Context, TextTransaction } from "../records/context/context.js";
import { upgradeRecords } from "../records/writes/writes.js";
import { type Build, runBuild } from "./builds.js";
import { checkRecords } from "./checks.js";
import { editDefinition } from "./definition-edits.js";
import { deleteDropped } from "./dropped-keys.js";
import { listOf } from "./sweep.js";

const MAX_INDEXES = 64;
/**
 * How long the reason for a failed build stays stored, for other processes that build the same
 * index. It quotes records, so it must not stay forever.
 */
const FAILURE_TTL_MS = 600_000;

type Failure = Pick<CollectionError, "code" | "message">;

/** The declared indexes that the definition lacks. */
export function missingIndexes(
  { declared, definitions }: Context,
  definition: Definition,
): DeclaredIndex[] {
  return declared.filter((index) => definitions.find(definition, index) === undefined);
}

/** Returns the definition with the declared indexes that it lacks. */
export async function withDeclaredIndexes(
  context: Context,
  tx: TextTransaction,
  old: Definition,
): Promise<StoredDefinition> {
  const { layout } = context;
  const { version } = context.codec;
  const added = missingIndexes(context, old);
  if (added.length === 0) return old.stored;
  const [indexes, dropped] = [[...old.stored.indexes], [...old.stored.dropped]];
  if (indexes.length + added.length > MAX_INDEXES) {
    throw new RangeError(`${layout.name} would have more than ${MAX_INDEXES} indexes`);
  }
  // An earlier collection of this name, which was not deleted completely, may have used an ID.
  const isUsed = async (id: string): Promise<boolean> => {
    const range = { prefix: layout.indexPrefix(id) + SEPARATOR, limit: 1 };
    for await (const _ of tx.view({ values: "bytes" }).entries(range)) return true;
    return false;
  };
  let { lastIndex } = old.stored;
  for (const { isMissingImplied: _, ...index } of added) {
    let id: string;
    while (await isUsed((id = `${index.name}.${++lastIndex}`))) dropped.push(id);
    tx.delete(layout.buildKey(id));
    const stored: StoredIndex = {
      id,
      ...index,
      state: "building",
      ...(version > 0 && { version }),
    };
    indexes.push(withComputations(stored, context.computed.of(index)));
  }
  return { ...old.stored, indexes, lastIndex, dropped };
}

/**
 * Adds the entries of all existing records, and makes the index ready.
 * @throws CollectionError with examples if records do not fit the index, which is then dropped
 */
export async function buildIndex(
  context: Context,
  building: StoredIndex,
  { onProgress, ...options }: BuildOptions,
): Promise<void> {
  const { layout } = context;
  const { id, name } = building;
  const build: Build = {
    key: layout.buildKey(id),
    name,
    isBuilding: (definition) => buildingIndex(definition, id) !== undefined,
    async step(tx, keys, definition) {
      const index = buildingIndex(definition, id) as IndexLayout;
      const { own, foreign } = context.computed.compare(index.stored);
      if (own.length > 0 || foreign.some(isDefault)) {
        // This stores what the schema fills in, and marks the records that lack another's defaults.
        const ids = keys.map((key) => key.slice(layout.recordPrefix.length));
        const failed = await upgradeRecords(context, tx, ids);
        const duplicates = failed.filter(({ type }) => type === "duplicate");
        if (duplicates.length > 0) return duplicates;
      }
      return checkRecords({ context, tx, mode: "build" }, [index], keys);
    },
  };
  const problems = await runBuild(context, build, options, onProgress);
  const failure: Failure | undefined = problems[0] && {
    code: problems[0].type === "duplicate" ? "COLLECTION_DUPLICATE" : "COLLECTION_NOT_INDEXABLE",
    message: `index "${name}" was not added to ${layout.name}. Open the collection without it, and correct records such as these:${listOf(problems)}`,
  };
  const stored = await editDefinition(context, options, (old, tx) => {
    if (buildingIndex(old, id) === undefined) return old.stored;
    if (failure !== undefined) {
      tx.put(layout.buildKey(id), JSON.stringify(failure), { ttlMs: FAILURE_TTL_MS });
      return withoutIndex(old.stored, id);
    }
    tx.delete(layout.buildKey(id));
    const indexes = old.stored.indexes.map(
      (one): StoredIndex => (one.id === id ? { ...one, state: "ready" } : one),
    );
    return { ...old.stored, indexes };
  });
  if (stored.indexes.some((index) => index.id === id)) return;
  // The index has been dropped. A failure to delete its entries must not hide the reason for that,
  // and the next open deletes them anyway.
  await deleteDropped(context, stored, options).catch(() => undefined);
  const saved = await context.store.get(layout.buildKey(id), options).catch(() => undefined);
  const { code, message } = (dataOf(saved) as Failure | undefined) ??
    failure ?? {
      code: "COLLECTION_INDEX_NOT_READY",
      message: `index "${name}" of ${layout.name} was dropped while it was being built`,
    };
  throw new CollectionError(code, message, { index: name });
}

export async function dropIndex(
  context: Context,
  name: string,
  options: CallOptions,
): Promise<boolean> {
  // The ID is looked up first, so that a retry cannot drop a new index of the same name.
  const text = await context.store.get(context.layout.definitionKey, options);
  const found = context.definitions.parse(text).stored.indexes.find((index) => index.name === name);
  const stored = await editDefinition(context, options, ({ stored: old }, tx) => {
    if (found === undefined || !old.indexes.some(({ id }) => id === found.id)) return old;
    tx.delete(context.layout.buildKey(found.id));
    return withoutIndex(old, found.id);
  });
  await deleteDropped(context, stored, options);
  return found !== undefined;
}

function withoutIndex(old: StoredDefinition, id: string): StoredDefinition {
  const indexes = old.indexes.filter((index) => index.id !== id);
  return { ...old, indexes, dropped: [...old.dropped, id] };
}

function buildingIndex({ indexes }: Definition, id: string): IndexLayout | undefined {
  return indexes.find(({ stored }) => stored.id === id && stored.state === "building");
}
