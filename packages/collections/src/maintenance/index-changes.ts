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
 * share a checkpoint with the last record that is done.
 */
import type { CallOptions } from "@titan/kv-common";
import { type DeclaredIndex, FORMAT_VERSION, type StoredDefinition } from "../format/definition.js";
import { compareKeys, SEPARATOR } from "../format/key-values.js";
import { dataOf, type IndexLayout, type StoredIndex } from "../format/layout.js";
import type { BuildOptions, Problem } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import { type Context, readDefinition, type TextTransaction } from "../records/context.js";
import { checkRecords } from "./checks.js";
import { lastKey, retrying, type Sweep, scanInPages, sweep } from "./sweep.js";

const MAX_INDEXES = 64;
const MAX_EXAMPLES = 10;

interface Checkpoint {
  readonly after: string;
  readonly done: number;
}

/** Creates the definition, or adds the declared indexes that it lacks. Writes only if it has to. */
export async function registerIndexes(
  { layout, definitions }: Context,
  tx: TextTransaction,
  declared: readonly DeclaredIndex[],
): Promise<StoredDefinition> {
  const empty = {
    format: FORMAT_VERSION,
    key: layout.keyPath,
    indexes: [],
    lastIndex: 0,
    dropped: [],
  };
  const text = await tx.get(layout.definitionKey);
  const definition = definitions.parse(text ?? JSON.stringify(empty));
  let { lastIndex } = definition.stored;
  const added = declared
    .filter((index) => definitions.find(definition, index) === undefined)
    .map(
      (index): StoredIndex => ({ id: `${index.name}.${++lastIndex}`, ...index, state: "building" }),
    );
  if (text !== undefined && added.length === 0) return definition.stored;
  const indexes = [...definition.stored.indexes, ...added];
  if (indexes.length > MAX_INDEXES) {
    throw new RangeError(`${layout.name} would have more than ${MAX_INDEXES} indexes`);
  }
  const next = { ...definition.stored, indexes, lastIndex };
  tx.put(layout.definitionKey, JSON.stringify(next));
  return next;
}

/** @throws CollectionError with examples if records do not fit the index, which is then dropped */
export async function buildIndex(
  context: Context,
  { id, name }: StoredIndex,
  { onProgress, ...options }: BuildOptions,
): Promise<void> {
  const { store, layout } = context;
  const prefix = layout.recordPrefix + SEPARATOR;
  const saved = toCheckpoint(await retrying(() => store.get(layout.buildKey(id), options)));
  const last = await lastKey(context, prefix, options);
  const problems: Problem[] = [];
  if (last !== undefined) {
    const job: Sweep<Problem[] | undefined> = {
      prefix,
      after: saved?.after,
      last,
      readOnly: false,
      options,
      async step(tx, keys) {
        const index = await buildingIndex(context, tx, id);
        return index && checkRecords({ context, tx, repairs: true }, [index], keys);
      },
    };
    let done = saved?.done ?? 0;
    const total = done + (onProgress === undefined ? 0 : await countKeys(context, job));
    for await (const { count, result } of sweep(context, job)) {
      if (result === undefined) break;
      problems.push(...result.filter(({ type }) => type !== "missing-entry"));
      if (problems.length >= MAX_EXAMPLES) break;
      done += count;
      // After a problem the sweep only collects examples, and must not let others skip it.
      if (problems.length > 0) continue;
      const reached = { after: job.after as string, done };
      ({ after: job.after, done } = await saveCheckpoint(context, id, reached, options));
      onProgress?.({ index: name, done, total: Math.max(done, total) });
    }
  }
  const failure = problems.length === 0 ? undefined : failureOf(context, id, name, problems);
  const stored = await editDefinition(context, options, (old, tx) => {
    if (!old.indexes.some((index) => index.id === id && index.state === "building")) return old;
    tx.delete(layout.buildKey(id));
    if (failure !== undefined) return { ...withoutIndex(old, id), failure };
    const ready = (index: StoredIndex): StoredIndex =>
      index.id === id ? { ...index, state: "ready" } : index;
    return { ...old, indexes: old.indexes.map(ready) };
  });
  if (stored.indexes.some((index) => index.id === id)) return;
  // If this fails, the next open deletes the entries. The reason for the drop matters more.
  await deleteDropped(context, stored, options).catch(() => undefined);
  const { code, message } = (stored.failure?.id === id ? stored.failure : failure) ?? {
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
  // Found first, so that a repeated step cannot drop an index that has been added since.
  const text = await context.store.get(context.layout.definitionKey, options);
  const found = context.definitions.parse(text).stored.indexes.find((index) => index.name === name);
  const stored = await editDefinition(context, options, (old, tx) => {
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
    await editDefinition(context, options, (old) =>
      old.dropped.includes(id) ? { ...old, dropped: old.dropped.filter((one) => one !== id) } : old,
    );
  }
}

function withoutIndex(old: StoredDefinition, id: string): StoredDefinition {
  const indexes = old.indexes.filter((index) => index.id !== id);
  return { ...old, indexes, dropped: [...old.dropped, id] };
}

/** @param edit must be safe to repeat */
function editDefinition(
  context: Context,
  options: CallOptions,
  edit: (old: StoredDefinition, tx: TextTransaction) => StoredDefinition,
): Promise<StoredDefinition> {
  const work = async (tx: TextTransaction): Promise<StoredDefinition> => {
    const { stored } = await readDefinition(context, tx);
    const next = edit(stored, tx);
    if (next !== stored) tx.put(context.layout.definitionKey, JSON.stringify(next));
    return next;
  };
  return retrying(() => context.store.transaction(work, options));
}

async function buildingIndex(
  context: Context,
  tx: TextTransaction,
  id: string,
): Promise<IndexLayout | undefined> {
  const { indexes } = await readDefinition(context, tx);
  return indexes.find(({ stored }) => stored.id === id && stored.state === "building");
}

/** Returns the furthest checkpoint, which may be that of another process. */
function saveCheckpoint(
  context: Context,
  id: string,
  reached: Checkpoint,
  options: CallOptions,
): Promise<Checkpoint> {
  const key = context.layout.buildKey(id);
  const work = async (tx: TextTransaction): Promise<Checkpoint> => {
    const [index, text] = await Promise.all([buildingIndex(context, tx, id), tx.get(key)]);
    const saved = toCheckpoint(text);
    if (saved !== undefined && compareKeys(saved.after, reached.after) >= 0) return saved;
    if (index !== undefined) tx.put(key, JSON.stringify(reached));
    return reached;
  };
  return retrying(() => context.store.transaction(work, options));
}

function toCheckpoint(text: string | undefined): Checkpoint | undefined {
  const { after, done } = dataOf(text) ?? {};
  return typeof after === "string" && typeof done === "number" ? { after, done } : undefined;
}

async function countKeys({ store }: Context, job: Sweep<unknown>): Promise<number> {
  const range = { ...job.options, prefix: job.prefix, lte: job.last };
  let count = 0;
  for await (const _ of scanInPages((page) => store.keys({ ...range, ...page }), job.after))
    count += 1;
  return count;
}

function failureOf(
  { layout }: Context,
  id: string,
  name: string,
  problems: readonly Problem[],
): NonNullable<StoredDefinition["failure"]> {
  const examples = problems.slice(0, MAX_EXAMPLES).map(({ message }) => `\n- ${message}`);
  return {
    id,
    code: problems[0]?.type === "duplicate" ? "COLLECTION_DUPLICATE" : "COLLECTION_NOT_INDEXABLE",
    message: `index "${name}" was not added to ${layout.name}. Open the collection without it, and correct records such as these:${examples.join("")}`,
  };
}
