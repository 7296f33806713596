/**
 * Stores the results of migrations, and the defaults of indexed fields. As with an index, a program
 * first adds its number of migrations to the definition. From then on older programs mark what they
 * write, and a sweep migrates the records that existed.
 */
import { type CallOptions, READ_ONLY } from "@titan/kv-common";
import { fillDefault, pathsAlong, remove } from "../format/defaults.js";
import type { DeclaredIndex, Definition, StoredDefinition } from "../format/definition.js";
import { SEPARATOR } from "../format/key-values.js";
import { dataOf, type IndexLayout, keyOf } from "../format/layout.js";
import type { Problem } from "../model/api.js";
import { CollectionError, isCollectionError } from "../model/errors.js";
import { type Context, readLeniently, type TextTransaction, textOf } from "../records/context.js";
import { toJsonData } from "../records/json-data.js";
import { versionOf } from "../records/migrating-codec.js";
import type { EncodedRecord } from "../records/record-codec.js";
import type { Scope } from "../records/scopes.js";
import { writeRecords } from "../records/writes.js";
import { isReadOnly, retrying, sweep } from "./sweep.js";

const SAMPLES = 8;
const MARKERS_PER_STEP = 100;

/** Some stored records, which show what the schema does with missing fields. */
export function readSamples(context: Context, options: CallOptions): Promise<string[]> {
  const { store, layout, codec, declared } = context;
  const range = { ...options, prefix: layout.recordPrefix + SEPARATOR, limit: SAMPLES };
  return retrying(async () => {
    const texts: string[] = [];
    if (!codec.hasSchema || declared.length === 0) return texts;
    for await (const { value } of store.view({ values: "bytes" }).entries(range))
      texts.push(textOf(value));
    return texts;
  });
}

/**
 * The paths along the fields of `index` at which the schema fills in a value that a sample lacks.
 * @param isRemoved whether to remove the samples' own values first
 */
export function findDefaults(
  context: Context,
  { fields }: DeclaredIndex,
  samples: readonly string[],
  isRemoved: boolean,
): string[] {
  const isFilled = (text: string, path: string): boolean => {
    const data = dataOf(text);
    if (isRemoved) remove(data, path);
    return versionOf(data) === context.codec.version && fillDefaults(context, data, [path]);
  };
  return pathsAlong(fields).filter((path) => samples.some((text) => isFilled(text, path)));
}

function fillDefaults(
  { layout, codec }: Context,
  data: unknown,
  paths: readonly string[],
): boolean {
  try {
    const asRead = toJsonData(codec.decode(JSON.stringify(data), layout.idIn(data)));
    return paths.filter((path) => fillDefault(data, asRead, path)).length > 0;
  } catch {
    // `verify` reports the records that do not fit the schema.
    return false;
  }
}

/**
 * Brings records up to date, and returns the problems of those that it cannot migrate.
 * @param only limits this to the records whose entries in that index change
 */
export async function migrateRecords(
  context: Context,
  tx: TextTransaction,
  ids: readonly string[],
  only?: IndexLayout,
): Promise<Problem[]> {
  const { layout, codec, declared } = context;
  const paths = pathsAlong(declared.flatMap(({ fields }) => fields));
  const problems: Problem[] = [];
  const report = (id: string, error: unknown): void => {
    if (!isCollectionError(error)) throw error;
    const type = error.code === "COLLECTION_DUPLICATE" ? "duplicate" : "invalid-record";
    const message = error.key === undefined ? `${layout.describe(id)}: ` : "";
    problems.push({ type, storedKey: layout.recordPrefix + id, message: message + error.message });
  };
  const changes: EncodedRecord[] = [];
  const keys = ids.map((id) => layout.recordPrefix + id);
  for (const [at, text] of (await readLeniently(tx, keys)).entries()) {
    const [id, data] = [ids[at] as string, dataOf(text)];
    if (data === undefined || versionOf(data) > codec.version) continue;
    const entries = only?.entriesOfStored(data, id).join();
    try {
      let change = codec.migrate(data, id);
      if (change === undefined && fillDefaults(context, data, paths))
        change = { id, data, text: JSON.stringify(data), output: undefined };
      if (change && (!only || only.entriesOfStored(change.data, id).join() !== entries))
        changes.push(change);
    } catch (error) {
      report(id, error);
    }
  }
  if (changes.length === 0) return problems;
  if (only !== undefined && READ_ONLY in tx) {
    const { name } = only.stored;
    const message = `index "${name}" of ${layout.name} lacks records that an older program has written, and a read-only transaction or program cannot add them; build() does`;
    throw new CollectionError("COLLECTION_INDEX_NOT_READY", message, { index: name });
  }
  await writeRecords(context, tx, changes).catch(async (error: unknown) => {
    if (!isCollectionError(error)) throw error;
    for (const change of changes)
      await writeRecords(context, tx, [change]).catch((cause) => report(change.id, cause));
  });
  return problems;
}

/** The reasons for markers that this program can settle. */
function ownReasons({ codec, declared }: Context, { indexes }: StoredDefinition): string[] {
  const own = indexes.filter(
    ({ name, defaults }) =>
      codec.hasSchema && defaults && declared.some((one) => one.name === name),
  );
  return [...(codec.version > 0 ? [`${codec.version}`] : []), ...own.map(({ id }) => id)];
}

/**
 * Brings the records with markers up to date. Those with problems keep their markers.
 * @param only with it, nothing is written, and a record whose entries in it would change is an error
 */
export async function settleMarkers(
  context: Context,
  stored: StoredDefinition,
  options: CallOptions,
  only?: IndexLayout,
): Promise<Problem | undefined> {
  let first: Problem | undefined;
  for (const reason of ownReasons(context, stored)) {
    const prefix = context.layout.markerPrefix(reason);
    const step = async (tx: TextTransaction, keys: readonly string[]): Promise<Problem[]> => {
      const ids = keys.map((key) => key.slice(prefix.length));
      const problems = await migrateRecords(context, tx, ids, only);
      const failed = new Set(problems.map(({ storedKey }) => storedKey));
      for (const id of only ? [] : ids)
        if (!failed.has(context.layout.recordPrefix + id)) tx.delete(prefix + id);
      return problems;
    };
    const job = { prefix: prefix + SEPARATOR, after: undefined, readOnly: !!only, options, step };
    for await (const { problems } of sweep(context, job)) first ??= problems[0];
  }
  return first;
}

/** As `settleMarkers` with `only`, but in the caller's transaction, and it writes if it has to. */
async function settleWithin(
  context: Context,
  scope: Scope,
  stored: StoredDefinition,
  index: IndexLayout,
): Promise<Problem | undefined> {
  let first: Problem | undefined;
  for (const reason of ownReasons(context, stored)) {
    const prefix = context.layout.markerPrefix(reason);
    const markers = await scope.scan({ prefix: prefix + SEPARATOR }, {}, true);
    const ids = markers.map(({ key }) => key.slice(prefix.length));
    for (let at = 0; at < ids.length; at += MARKERS_PER_STEP) {
      const work = (own: TextTransaction): Promise<Problem[]> =>
        migrateRecords(context, own, ids.slice(at, at + MARKERS_PER_STEP), index);
      const [problem] = await scope.transaction((tx) => scope.exclusively(tx, work), undefined);
      first ??= problem;
    }
  }
  return first;
}

/** Runs a read of an index after the records that older programs have written are up to date in it. */
export async function whenCurrent<R>(
  { context, scope, name }: { context: Context; scope: Scope; name: string },
  { timeoutMs, signal }: CallOptions,
  read: () => Promise<R>,
): Promise<R> {
  const { definitions, layout } = context;
  // Every read includes the definition, so it costs nothing to learn that there are no markers.
  const { markersSeen } = definitions;
  if (definitions.last?.stored.hasMarkers !== true) {
    const result = await read();
    if (definitions.markersSeen === markersSeen) return result;
  }
  const { stored, indexes } = definitions.last as Definition;
  const index = indexes.find((one) => one.stored.name === name);
  if (index === undefined) return read();
  const settle = (only?: IndexLayout): Promise<Problem | undefined> =>
    settleMarkers(context, stored, { timeoutMs, signal }, only);
  const problem = scope.isShared
    ? await settleWithin(context, scope, stored, index)
    : await settle().catch((error: unknown) => {
        if (!isReadOnly(error)) throw error;
        return settle(index);
      });
  // An index that is older than the migrations has the record as it is stored.
  if (problem === undefined || (index.stored.version ?? index.stored.defaults) === undefined)
    return read();
  const message = `index "${name}" lacks a record that an older program has written; replace or delete it: ${problem.message}`;
  const key = keyOf(problem.storedKey.slice(layout.recordPrefix.length));
  throw new CollectionError(codeOf(problem), message, { index: name, key });
}

export function codeOf({ type }: Problem): CollectionError["code"] {
  return type === "duplicate" ? "COLLECTION_DUPLICATE" : "COLLECTION_DECODE_FAILED";
}
