/**
 * Stores the results of migrations, and the defaults of indexed fields. As with an index, a program
 * first adds its number of migrations to the definition. From then on older programs mark what they
 * write, and a sweep migrates the records that existed.
 */
import { type CallOptions, READ_ONLY } from "@titan/kv-common";
import { pathsAlong, remove } from "../format/defaults.js";
import type { DeclaredIndex, Definition, StoredDefinition } from "../format/definition.js";
import { SEPARATOR } from "../format/key-values.js";
import { dataOf, keyOf } from "../format/layout.js";
import type { Problem } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import { type Context, isReadOnly, type TextTransaction, textOf } from "../records/context.js";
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

/** The marked records that each query has passed to `onError`. It may meet one several times. */
const reported = new WeakMap<QueryPlan, Set<string>>();
const warned = new WeakSet<Context>();

/**
 * Records with which to try what the schema does with missing fields. The first ones may lack the
 * object around a nested field, so each index of such a field adds one of its own.
 */
export function readSamples(context: Context, options: CallOptions): Promise<string[]> {
  const { store, layout, codec, declared, definitions } = context;
  const read = async (start: string, limit: number): Promise<string[]> => {
    const texts: string[] = [];
    const range = { ...options, prefix: start + SEPARATOR, limit, reverse: limit === 1 };
    for await (const { value } of store.view({ values: "bytes" }).entries(range))
      texts.push(textOf(value));
    return texts;
  };
  return retrying(async () => {
    if (!codec.hasSchema || declared.length === 0) return [];
    const nested = definitions.last?.indexes.filter(({ stored }) =>
      stored.fields.join().includes("."),
    );
    const [first, ...ids] = await Promise.all([
      read(layout.recordPrefix, SAMPLES),
      ...(nested ?? []).map(({ prefix }) => read(prefix, 1)),
    ]);
    const keys = ids.flat().map((id) => layout.recordPrefix + id.slice(0, 4096));
    const others = await Promise.all(
      keys.map((key) => store.view({ values: "bytes" }).get(key, options)),
    );
    return [...first, ...others.map((bytes) => textOf(bytes ?? ""))];
  });
}

/** The paths along the fields of an index at which the schema fills in a value that is taken from a sample. */
export function findDefaults(
  context: Context,
  { fields }: DeclaredIndex,
  samples: readonly string[],
): string[] {
  const isFilled = (text: string, path: string): boolean => {
    const data = dataOf(text);
    remove(data, path);
    return versionOf(data) === context.codec.version && fillDefaults(context, data, [path]);
  };
  return pathsAlong(fields).filter((path) => samples.some((text) => isFilled(text, path)));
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
      if (plan.onError === undefined) warnOnce(context, message);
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

function warnOnce(context: Context, message: string): void {
  if (warned.has(context)) return;
  warned.add(context);
  const type = "TitanCollectionWarning";
  const host = (globalThis as { process?: Partial<NodeJS.Process> }).process;
  // oxlint-disable-next-line no-console -- browsers and edge runtimes have no other way to warn
  if (host?.emitWarning === undefined) console.warn(`${type}: ${message}`);
  else host.emitWarning(message, type);
}

export function codeOf({ type }: Problem): CollectionError["code"] {
  return type === "duplicate" ? "COLLECTION_DUPLICATE" : "COLLECTION_DECODE_FAILED";
}
