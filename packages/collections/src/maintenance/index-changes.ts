/**
 * Adds, builds and drops indexes while others write. Migrations take the same steps, before them.
 *
 * 1. An index is added to the definition as "building". From then on every writer maintains it,
 *    because a write conflicts with a change of the definition that it has read.
 * 2. A sweep adds the entries of the existing records. A step reads its records in the transaction
 *    that writes their entries, so it never indexes a value that has been replaced.
 * 3. The index becomes "ready", and answers queries.
 *
 * Steps can be repeated, so any number of processes may build at once, and any of them may die. They
 * share a checkpoint with the last record that is done. Steps are independent transactions, because a
 * program may first open a collection within the callback of another.
 */
import type { CallOptions } from "@titan/kv-common";
import { pathsAlong } from "../format/defaults.js";
import {
  type Definition,
  formatOf,
  OLDEST_FORMAT,
  type StoredDefinition,
  type StoredMigration,
} from "../format/definition.js";
import { compareKeys, SEPARATOR } from "../format/key-values.js";
import { dataOf, type IndexLayout, type StoredIndex } from "../format/layout.js";
import type { BuildOptions, Problem } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import {
  type Context,
  isReadOnly,
  readDefinition,
  type TextTransaction,
} from "../records/context.js";
import { inOwnLine } from "../records/scopes.js";
import { migrateRecords } from "../records/writes.js";
import { checkRecords } from "./checks.js";
import { codeOf, type Defaults, settleMarkers } from "./migrations.js";
import { countKeys, listOf, MAX_EXAMPLES, retrying, type Sweep, sweep } from "./sweep.js";

const MAX_INDEXES = 64;
/** Other builders read why a build has failed. Its examples quote records, so they must not stay. */
const FAILURE_TTL_MS = 600_000;

type Failure = Pick<CollectionError, "code" | "message">;

interface Checkpoint {
  readonly after: string;
  readonly done: number;
}

/** A sweep over all records that can be resumed. */
interface Build {
  readonly id: string;
  readonly name: string;
  isBuilding(definition: Definition): boolean;
  step(tx: TextTransaction, keys: readonly string[], definition: Definition): Promise<Problem[]>;
}

/** Creates the definition, or adds the indexes and migrations that it lacks. Writes only if it has to. */
export function registerIndexes(
  context: Context,
  found: Defaults,
  options: CallOptions,
): Promise<StoredDefinition> {
  const { layout, declared, definitions, codec } = context;
  const { version } = codec;
  const edit = async (old: Definition, tx: TextTransaction): Promise<StoredDefinition> => {
    const added = declared.filter((index) => definitions.find(old, index) === undefined);
    const isKnown = version === 0 || migrationIn(context, old.stored) !== undefined;
    const stored = isKnown ? old.stored : startMigration(context, old.stored, tx);
    if (added.length === 0) return stored;
    const mayHaveOlderWriters = (await tx.get(layout.definitionKey)) !== undefined;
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
    for (const index of added) {
      let id: string;
      while (await isUsed((id = `${index.name}.${++lastIndex}`))) dropped.push(id);
      tx.delete(layout.buildKey(id));
      const defaults = defaultsOf(index, found);
      const isUnknown = found.isUnknown && mayHaveOlderWriters;
      indexes.push({
        id,
        ...index,
        state: "building",
        ...(version > 0 && { version }),
        ...((defaults.length > 0 || isUnknown) && { defaults }),
      });
    }
    return { ...stored, indexes, lastIndex, dropped };
  };
  const empty = {
    format: OLDEST_FORMAT,
    key: layout.keyPath,
    indexes: [],
    lastIndex: 0,
    dropped: [],
  };
  return editDefinition(context, options, edit, JSON.stringify(empty));
}

/** What opening a collection completes. A program that may not write leaves it to the writers. */
export async function buildDeclared(
  context: Context,
  stored: StoredDefinition,
  found: Defaults,
  { onProgress, ...options }: BuildOptions,
): Promise<void> {
  // Nothing depends on these entries being gone, and the next open tries again.
  await deleteDropped(context, stored, options).catch(() => undefined);
  const indexes = stored.indexes.filter(({ name }) =>
    context.declared.some((one) => one.name === name),
  );
  await buildAll(context, { ...stored, indexes }, found, { ...options, onProgress }).catch(
    (error: unknown) => {
      if (!isReadOnly(error)) throw error;
    },
  );
}

/** Completes the program's migrations, and then the indexes of `stored`. */
export async function buildAll(
  context: Context,
  stored: StoredDefinition,
  found: Defaults,
  { onProgress, ...options }: BuildOptions,
): Promise<void> {
  const current = await registerDefaults(context, stored, found, options);
  await migrate(context, current, options, onProgress);
  if (current.hasMarkers) {
    await settleMarkers(context, current, options);
    await editDefinition(context, options, async ({ stored: old }, tx) => {
      for await (const _ of tx.entries({ prefix: context.layout.markerPrefix(""), limit: 1 }))
        return old;
      return { ...old, hasMarkers: undefined };
    });
  }
  for (const index of stored.indexes) {
    if (index.state === "building" && (index.version ?? 0) <= context.codec.version)
      await buildIndex(context, index, { ...options, onProgress });
  }
}

/** If the schema has a default that the definition does not list for an index, all records get it. */
async function registerDefaults(
  context: Context,
  stored: StoredDefinition,
  found: Defaults,
  options: CallOptions,
): Promise<StoredDefinition> {
  const withDefaults = (index: StoredIndex): StoredIndex => {
    const { name, defaults = [] } = index;
    if (!context.declared.some((one) => one.name === name)) return index;
    const added = defaultsOf(index, found).filter((one) => !defaults.includes(one));
    return added.length === 0 ? index : { ...index, defaults: [...defaults, ...added] };
  };
  if (!found.isLacking && stored.indexes.every((index) => withDefaults(index) === index))
    return stored;
  return editDefinition(context, options, ({ stored: old }, tx) =>
    startMigration(context, { ...old, indexes: old.indexes.map(withDefaults) }, tx),
  );
}

function defaultsOf({ fields }: Pick<StoredIndex, "fields">, { paths }: Defaults): string[] {
  return pathsAlong(fields).filter((path) => paths.includes(path));
}

function startMigration(
  { layout, codec: { version } }: Context,
  old: StoredDefinition,
  tx: TextTransaction,
): StoredDefinition {
  const others = old.migrations?.filter((one) => one.version !== version) ?? [];
  tx.delete(layout.buildKey(`${version}`));
  return { ...old, migrations: [...others, { id: `${version}`, version, state: "building" }] };
}

function migrationIn({ codec }: Context, stored: StoredDefinition): StoredMigration | undefined {
  return stored.migrations?.find(({ version }) => version === codec.version);
}

/** @throws CollectionError with examples if records cannot be migrated; the next call resumes there */
async function migrate(
  context: Context,
  stored: StoredDefinition,
  options: CallOptions,
  onProgress: BuildOptions["onProgress"],
): Promise<void> {
  const { layout } = context;
  const migration = migrationIn(context, stored);
  if (migration?.state !== "building") return;
  const { id, version } = migration;
  const build: Build = {
    id,
    name: "(migrations)",
    isBuilding: (definition) => migrationIn(context, definition.stored)?.state === "building",
    async step(tx, keys) {
      const ids = keys.map((key) => key.slice(layout.recordPrefix.length));
      const problems = await migrateRecords(context, tx, ids);
      // A program without migrations opens as it always has, and `verify` reports what is left.
      if (version === 0 || problems.length === 0) return [];
      // A record that an older program has written since keeps its marker, and stops nothing.
      const markers = await tx.getMany(problems.map((one) => layout.markerPrefix(id) + one.id));
      return problems.filter((_, at) => markers[at] === undefined);
    },
  };
  const problems = await runBuild(context, build, options, onProgress);
  if (problems[0] !== undefined) {
    const message = `the migration of ${layout.name} is incomplete. Correct it, or open the collection with build: false and replace or delete records such as these:${listOf(problems)}`;
    throw new CollectionError(codeOf(problems[0]), message);
  }
  await editDefinition(context, options, ({ stored: old }, tx) => {
    tx.delete(layout.buildKey(id));
    return { ...old, migrations: withReady(old.migrations ?? [], id) };
  });
}

/** @throws CollectionError with examples if records do not fit the index, which is then dropped */
async function buildIndex(
  context: Context,
  building: StoredIndex,
  { onProgress, ...options }: BuildOptions,
): Promise<void> {
  const { layout } = context;
  const { id, name } = building;
  const build: Build = {
    id,
    name,
    isBuilding: (definition) => buildingIndex(definition, id) !== undefined,
    async step(tx, keys, definition) {
      const index = buildingIndex(definition, id) as IndexLayout;
      const check = () => checkRecords({ context, tx, mode: "build" }, [index], keys);
      const problems = await check();
      if (problems.length === 0 || !index.stored.defaults?.length) return problems;
      // The records may only lack a default.
      const ids = keys.map((key) => key.slice(layout.recordPrefix.length));
      const duplicates = (await migrateRecords(context, tx, ids)).filter(
        ({ type }) => type === "duplicate",
      );
      return duplicates.length > 0 ? duplicates : check();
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
    return { ...old.stored, indexes: withReady(old.stored.indexes, id) };
  });
  if (stored.indexes.some((index) => index.id === id)) return;
  // If this fails, the next open deletes the entries. The reason for the drop matters more.
  await deleteDropped(context, stored, options).catch(() => undefined);
  const saved = await context.store.get(layout.buildKey(id), options).catch(() => undefined);
  const { code, message } = (dataOf(saved) as Failure | undefined) ??
    failure ?? {
      code: "COLLECTION_INDEX_NOT_READY",
      message: `index "${name}" of ${layout.name} was dropped while it was being built`,
    };
  throw new CollectionError(code, message, { index: name });
}

function withReady<T extends StoredIndex | StoredMigration>(list: readonly T[], id: string): T[] {
  return list.map((one) => (one.id === id ? { ...one, state: "ready" } : one));
}

/** Visits the existing records, and returns examples of those that do not fit. */
async function runBuild(
  context: Context,
  build: Build,
  options: CallOptions,
  onProgress: BuildOptions["onProgress"],
): Promise<Problem[]> {
  const { store, layout } = context;
  const key = layout.buildKey(build.id);
  const saved = toCheckpoint(await retrying(() => store.get(key, options)));
  const job: Sweep = {
    prefix: layout.recordPrefix + SEPARATOR,
    after: saved?.after,
    readOnly: false,
    options,
    async step(tx, keys) {
      const definition = await readDefinition(context, tx);
      return build.isBuilding(definition) ? build.step(tx, keys, definition) : undefined;
    },
  };
  /** Returns the furthest checkpoint, which may be that of another process. */
  const save = async (tx: TextTransaction, reached: Checkpoint): Promise<Checkpoint> => {
    const [definition, text] = await Promise.all([readDefinition(context, tx), tx.get(key)]);
    const other = toCheckpoint(text);
    if (other !== undefined && compareKeys(other.after, reached.after) >= 0) return other;
    if (build.isBuilding(definition)) tx.put(key, JSON.stringify(reached));
    return reached;
  };
  let done = saved?.done ?? 0;
  const total = done + (onProgress === undefined ? 0 : await countKeys(context, job));
  let examples: Problem[] = [];
  for await (const { keys, problems } of sweep(context, job)) {
    examples = examples.concat(problems);
    if (examples.length >= MAX_EXAMPLES) break;
    // After a problem the sweep only collects examples, and must not let others skip it.
    if (examples.length > 0) continue;
    const reached = { after: job.after as string, done: done + keys.length };
    ({ after: job.after, done } = await retrying(() =>
      store.transaction(
        (tx) => save(tx, reached),
        inOwnLine(context.layout, { ...options, independent: true }),
      ),
    ));
    onProgress?.({ index: build.name, done, total: Math.max(done, total) });
  }
  return examples;
}

export async function dropIndex(
  context: Context,
  name: string,
  options: CallOptions,
): Promise<boolean> {
  // Found first, so that a repeated step cannot drop an index that has been added since.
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

/** Deletes the entries of dropped indexes. No writer adds any, since the definition lacks them. */
export async function deleteDropped(
  context: Context,
  { dropped }: StoredDefinition,
  options: CallOptions,
): Promise<void> {
  for (const id of dropped) {
    for (const start of [context.layout.indexPrefix(id), context.layout.markerPrefix(id)])
      await retrying(() => context.store.deleteRange({ ...options, prefix: start + SEPARATOR }));
    await editDefinition(context, options, ({ stored: old }) =>
      old.dropped.includes(id) ? { ...old, dropped: old.dropped.filter((one) => one !== id) } : old,
    );
  }
}

function withoutIndex(old: StoredDefinition, id: string): StoredDefinition {
  const indexes = old.indexes.filter((index) => index.id !== id);
  return { ...old, indexes, dropped: [...old.dropped, id] };
}

/**
 * @param edit must be safe to repeat
 * @param initial the text of the definition to create if there is none
 */
function editDefinition(
  { store, layout, definitions, defaultTtl }: Context,
  options: CallOptions,
  edit: (old: Definition, tx: TextTransaction) => StoredDefinition | Promise<StoredDefinition>,
  initial?: string,
): Promise<StoredDefinition> {
  const work = async (tx: TextTransaction): Promise<StoredDefinition> => {
    const text = await tx.get(layout.definitionKey);
    const old = definitions.parse(text ?? initial);
    const next = await edit(old, tx);
    if (next === old.stored && text !== undefined) return next;
    await defaultTtl.enforce(options);
    tx.put(layout.definitionKey, JSON.stringify({ ...next, format: formatOf(next) }));
    return next;
  };
  return retrying(() =>
    store.transaction(work, inOwnLine(layout, { ...options, independent: true })),
  );
}

function buildingIndex({ indexes }: Definition, id: string): IndexLayout | undefined {
  return indexes.find(({ stored }) => stored.id === id && stored.state === "building");
}

function toCheckpoint(text: string | undefined): Checkpoint | undefined {
  const { after, done } = dataOf(text) ?? {};
  return typeof after === "string" && typeof done === "number" ? { after, done } : undefined;
}
