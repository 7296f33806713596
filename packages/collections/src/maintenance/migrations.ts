/**
 * Stores the results of migrations, and the defaults of indexed fields. As with an index, a program
 * first adds its number of migrations to the definition. From then on older programs mark what they
 * write, and a sweep migrates the records that existed.
 */
import { type CallOptions, READ_ONLY } from "@titan/kv-common";
import { lacks, remove } from "../format/defaults.js";
import type { DeclaredIndex, Definition, StoredDefinition } from "../format/definition.js";
import { SEPARATOR } from "../format/key-values.js";
import { dataOf, keyOf } from "../format/layout.js";
import type { Problem } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import {
  type Context,
  isReadOnly,
  readLeniently,
  type TextTransaction,
  textOf,
  warnOnce,
} from "../records/context.js";
import { versionOf } from "../records/migrating-codec.js";
import { isInRange, type QueryPlan } from "../records/query-plan.js";
import type { Scope } from "../records/scopes.js";
import {
  fillDefaults,
  migrateRecords,
  ownReasons,
  type Pending,
  settleWithin,
  type Unmigrated,
} from "../records/writes.js";
import { retrying, sweep } from "./sweep.js";

const SAMPLES = 8;
const SEARCHED = 500;

/** The marked records that each query has passed to `onError`. It may meet one several times. */
const reported = new WeakMap<QueryPlan, Set<string>>();

/** The indexed paths that the schema fills in. */
export interface Defaults {
  readonly paths: readonly string[];
  /** Whether it may fill in others, since there was neither a description nor a record to tell from. */
  readonly isUnknown: boolean;
  /** Whether a record was found that lacks one. Release 0.3.0 writes those without a marker. */
  readonly isLacking?: boolean;
}

/**
 * Asks the schema's description, and tries the schema on the first records without each field.
 * @param search the paths for which further records are tried. Opening must not take longer as a
 *   collection grows, so it tries all records only if it has to build an index anyway.
 */
export async function findDefaults(
  context: Context,
  search: "none" | "undescribed" | "all",
  options: CallOptions,
): Promise<Defaults> {
  const { store, layout, codec, declared, definitions, indexed } = context;
  if (!codec.hasSchema || indexed.paths.length === 0) return { paths: [], isUnknown: false };
  const prefix = layout.recordPrefix + SEPARATOR;
  const samples = await retrying(async () => {
    const [texts, range] = [[] as string[], { ...options, prefix, limit: SAMPLES }];
    for await (const value of store.view({ values: "bytes" }).values(range))
      texts.push(textOf(value));
    return texts;
  });
  const isFilled = (text: string | undefined, path: string): boolean => {
    const data = dataOf(text);
    remove(data, path);
    return versionOf(data) === codec.version && fillDefaults(context, data, [path]);
  };
  // A new collection has neither records nor older writers.
  const fills = (path: string): boolean | undefined =>
    definitions.last && codec.description.fills(path);
  const found = new Set(
    indexed.paths.filter((path) => fills(path) || samples.some((text) => isFilled(text, path))),
  );
  const known = definitions.last?.stored.indexes.flatMap(({ defaults = [] }) => defaults) ?? [];
  const possible = indexed.paths.filter((path) => found.has(path) || fills(path) !== false);
  const undescribed = indexed.paths.filter((path) => fills(path) === undefined);
  const open = new Set(
    search === "all"
      ? possible
      : undescribed.filter((path) => !found.has(path) && !known.includes(path)),
  );
  const isNew = ({ name }: DeclaredIndex): boolean =>
    !definitions.last?.stored.indexes.some((one) => one.name === name);
  let left = search === "all" || declared.some(isNew) ? Number.POSITIVE_INFINITY : SEARCHED;
  let isLacking = false;
  const step = async (tx: TextTransaction, keys: readonly string[]): Promise<[] | undefined> => {
    for (const text of await readLeniently(tx, keys)) {
      const data = dataOf(text);
      for (const path of open) {
        if (!lacks(data, path) || !isFilled(text, path)) continue;
        found.add(path);
        open.delete(path);
        isLacking = true;
      }
    }
    left -= keys.length;
    return open.size > 0 && left > 0 ? [] : undefined;
  };
  const job = { prefix, after: undefined, readOnly: true, options, step };
  if (search !== "none" && open.size > 0 && samples.length > 0)
    for await (const _ of sweep(context, job));
  indexed.filled = [...found];
  indexed.names = possible.map((path) => `"${path.split(".").at(-1)}":`);
  return {
    paths: [...found, ...known],
    isUnknown: samples.length === 0 && undescribed.length > 0,
    isLacking,
  };
}

/** Brings the records with markers up to date. Those with problems keep their markers. */
export async function settleMarkers(
  context: Context,
  stored: StoredDefinition,
  options: CallOptions,
  onProblems?: (problems: Unmigrated[]) => Promise<void>,
): Promise<void> {
  for (const reason of ownReasons(context, stored)) {
    const markers = context.layout.markerPrefix(reason);
    const step = (tx: TextTransaction, keys: readonly string[]): Promise<Problem[]> => {
      const ids = keys.map((key) => key.slice(markers.length));
      return migrateRecords(context, tx, ids, { markers });
    };
    const job = { prefix: markers + SEPARATOR, after: undefined, readOnly: false, options, step };
    for await (const { keys, problems } of sweep(context, job)) {
      // The sweep itself reports a record that is too large.
      const record = { id: (keys[0] as string).slice(markers.length), before: undefined };
      await onProblems?.(problems.map((problem) => ({ ...record, ...problem })));
    }
  }
}

/** Runs a read of an index after the records that older programs have written are up to date in its range. */
export async function whenCurrent<R>(
  { context, scope, name }: { context: Context; scope: Scope; name: string },
  plan: QueryPlan,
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
  const matches = (data: unknown, id: string): string[] =>
    index
      .entriesOfStored(data, id)
      .filter((key) => isInRange(plan, key.slice(index.prefix.length)));
  const matters = ({ id, before, after }: Pending): boolean =>
    matches(before, id).join() !== matches(after, id).join();
  const seen = reported.get(plan) ?? new Set<string>();
  const onProblems = async (problems: Unmigrated[]): Promise<void> => {
    for (const problem of problems) {
      const { id, before, after } = problem;
      // If a migration fails, a read that meets the stored record reports that itself.
      if (after ? !matters(problem) : index.entriesOfStored(before, id).length > 0) continue;
      const message = `index "${name}" lacks a record that an older program has written; replace or delete it: ${problem.message}`;
      const error = new CollectionError(codeOf(problem), message, { index: name, key: keyOf(id) });
      if (plan.onError === undefined && after) throw error;
      if (plan.onError === undefined) warnOnce(context, "unmigrated", message);
      else if (plan.after === undefined && !seen.has(id)) await plan.onError(error);
      reported.set(plan, seen.add(id));
    }
  };
  let isWritable = scope.isShared;
  const isWanted = (record: Pending): boolean => {
    if (isWritable || !matters(record)) return matters(record);
    const message = `index "${name}" of ${layout.name} lacks records that an older program has written, and a read-only transaction or program cannot add them; build() does`;
    throw new CollectionError("COLLECTION_INDEX_NOT_READY", message, { index: name });
  };
  const settleInScope = (): Promise<void> =>
    settleWithin(context, ownReasons(context, stored), isWanted, async (step) => {
      const work = (tx: TextTransaction): Promise<Unmigrated[]> => {
        isWritable = !(READ_ONLY in tx);
        return scope.exclusively(tx, step);
      };
      await onProblems(
        await (scope.isShared ? scope.transaction(work, {}) : scope.snapshot(work, plan.options)),
      );
    });
  const { timeoutMs, signal } = plan.options;
  if (scope.isShared) await settleInScope();
  else {
    await settleMarkers(context, stored, { timeoutMs, signal }, onProblems).catch((error) => {
      if (!isReadOnly(error)) throw error;
      return settleInScope();
    });
  }
  return read();
}

export function codeOf({ type }: Problem): CollectionError["code"] {
  return type === "duplicate" ? "COLLECTION_DUPLICATE" : "COLLECTION_DECODE_FAILED";
}
