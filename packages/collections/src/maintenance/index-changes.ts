/**
 * Adds, builds and drops indexes while others write.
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
import {
  type Definition,
  formatOf,
  OLDEST_FORMAT,
  type StoredDefinition,
} from "../format/definition.js";
import { compareKeys, SEPARATOR } from "../format/key-values.js";
import { dataOf, type IndexLayout, type StoredIndex } from "../format/layout.js";
import type { BuildOptions, Problem } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import { type Context, readDefinition, type TextTransaction } from "../records/context.js";
import { checkRecords } from "./checks.js";
import { countKeys, retrying, type Sweep, sweep } from "./sweep.js";

const MAX_INDEXES = 64;
const MAX_EXAMPLES = 10;
/** Other builders read why a build has failed. Its examples quote records, so they must not stay. */
const FAILURE_TTL_MS = 600_000;

type Failure = Pick<CollectionError, "code" | "message">;

interface Checkpoint {
  readonly after: string;
  readonly done: number;
}

/** Creates the definition, or adds the declared indexes that it lacks. Writes only if it has to. */
export function registerIndexes(context: Context, options: CallOptions): Promise<StoredDefinition> {
  const { layout, declared, definitions } = context;
  const edit = async (old: Definition, tx: TextTransaction): Promise<StoredDefinition> => {
    const added = declared.filter((index) => definitions.find(old, index) === undefined);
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
    for (const index of added) {
      let id: string;
      while (await isUsed((id = `${index.name}.${++lastIndex}`))) dropped.push(id);
      tx.delete(layout.buildKey(id));
      indexes.push({ id, ...index, state: "building" });
    }
    return { ...old.stored, indexes, lastIndex, dropped };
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

/** @throws CollectionError with examples if records do not fit the index, which is then dropped */
export async function buildIndex(
  context: Context,
  building: StoredIndex,
  { onProgress, ...options }: BuildOptions,
): Promise<void> {
  const { layout } = context;
  const { id, name } = building;
  const problems = await fillIndex(context, building, options, onProgress);
  const examples = problems.slice(0, MAX_EXAMPLES).map(({ message }) => `\n- ${message}`);
  const failure: Failure | undefined = problems[0] && {
    code: problems[0].type === "duplicate" ? "COLLECTION_DUPLICATE" : "COLLECTION_NOT_INDEXABLE",
    message: `index "${name}" was not added to ${layout.name}. Open the collection without it, and correct records such as these:${examples.join("")}`,
  };
  const stored = await editDefinition(context, options, (old, tx) => {
    if (buildingIndex(old, id) === undefined) return old.stored;
    if (failure !== undefined) {
      tx.put(layout.buildKey(id), JSON.stringify(failure), { ttlMs: FAILURE_TTL_MS });
      return withoutIndex(old.stored, id);
    }
    tx.delete(layout.buildKey(id));
    const ready = (index: StoredIndex): StoredIndex =>
      index.id === id ? { ...index, state: "ready" } : index;
    return { ...old.stored, indexes: old.stored.indexes.map(ready) };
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

/** Adds the entries of the existing records, and returns examples of those that do not fit. */
async function fillIndex(
  context: Context,
  { id, name }: StoredIndex,
  options: CallOptions,
  onProgress: BuildOptions["onProgress"],
): Promise<Problem[]> {
  const { store, layout } = context;
  const key = layout.buildKey(id);
  const saved = toCheckpoint(await retrying(() => store.get(key, options)));
  const job: Sweep = {
    prefix: layout.recordPrefix + SEPARATOR,
    after: saved?.after,
    readOnly: false,
    options,
    async step(tx, keys) {
      const index = buildingIndex(await readDefinition(context, tx), id);
      return index && checkRecords({ context, tx, mode: "build" }, [index], keys);
    },
  };
  /** Returns the furthest checkpoint, which may be that of another process. */
  const save = async (tx: TextTransaction, reached: Checkpoint): Promise<Checkpoint> => {
    const [definition, text] = await Promise.all([readDefinition(context, tx), tx.get(key)]);
    const other = toCheckpoint(text);
    if (other !== undefined && compareKeys(other.after, reached.after) >= 0) return other;
    if (buildingIndex(definition, id) !== undefined) tx.put(key, JSON.stringify(reached));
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
      store.transaction((tx) => save(tx, reached), { ...options, independent: true }),
    ));
    onProgress?.({ index: name, done, total: Math.max(done, total) });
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
    const prefix = context.layout.indexPrefix(id) + SEPARATOR;
    await retrying(() => context.store.deleteRange({ ...options, prefix }));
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
  return retrying(() => store.transaction(work, { ...options, independent: true }));
}

function buildingIndex({ indexes }: Definition, id: string): IndexLayout | undefined {
  return indexes.find(({ stored }) => stored.id === id && stored.state === "building");
}

function toCheckpoint(text: string | undefined): Checkpoint | undefined {
  const { after, done } = dataOf(text) ?? {};
  return typeof after === "string" && typeof done === "number" ? { after, done } : undefined;
}
