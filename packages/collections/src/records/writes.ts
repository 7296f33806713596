/** Writes records, and brings those of older programs up to date where a write or query needs that. */
import { classifyError, READ_ONLY, type TransactionRange } from "@titan/kv-common";
import { fillDefault } from "../format/defaults.js";
import type { StoredDefinition } from "../format/definition.js";
import { SEPARATOR } from "../format/key-values.js";
import { dataOf } from "../format/layout.js";
import type { Problem } from "../model/api.js";
import { type CollectionError, isCollectionError } from "../model/errors.js";
import { BoundedReader, READ_BYTES } from "./bounded-reads.js";
import { applyChanges, type Entry, type RecordChange, type Replaced } from "./changes.js";
import { type Context, readLeniently, type TextTransaction, textOf } from "./context.js";
import { toJsonData } from "./json-data.js";
import { isKeyTooLarge } from "./key-limit.js";
import { versionOf } from "./migrating-codec.js";
import type { EncodedRecord } from "./record-codec.js";

export type { RecordChange, Replaced };

const MARKERS_PER_STEP = 100;

/** A record that an older program has written, as it is stored and as this program would store it. */
export interface Pending {
  readonly id: string;
  readonly before: unknown;
  /** Missing if a migration fails. */
  readonly after?: unknown;
}

export interface Unmigrated extends Problem, Pending {}

interface Settling {
  /** Whether to store the record. */
  readonly isWanted?: (record: Pending) => boolean;
  /** The prefix of the markers to delete for the records that are then up to date. */
  readonly markers?: string;
}

/**
 * Before a write takes a unique value, the marked records that hold it take it. The first step of
 * marked records is stored too, so that they do not pile up in a program that runs no queries.
 * @param isWanted decides from the stored records whether to write
 */
export function writeRecords(
  context: Context,
  tx: TextTransaction,
  changes: readonly RecordChange[],
  isWanted?: (replaced: Replaced) => boolean,
): Promise<Replaced> {
  const settle = async (stored: StoredDefinition, taken: readonly Entry[]): Promise<void> => {
    const own = new Set(changes.map(({ id }) => id));
    const keys = new Set(taken.map(({ key }) => key));
    const indexes = [...new Set(taken.map(({ index }) => index))];
    let steps = 0;
    const isNeeded = ({ id, after }: Pending): boolean =>
      !own.has(id) &&
      (steps === 1 ||
        indexes.some((index) => index.entriesOfStored(after, id).some((key) => keys.has(key))));
    const reasons = ownReasons(context, { ...stored, indexes: indexes.map((one) => one.stored) });
    await settleWithin(context, reasons, isNeeded, (step) => {
      steps += 1;
      return step(tx).catch((error: unknown) => {
        // A record that the write does not need must not make it fail.
        if (!isKeyTooLarge(error) && classifyError(error).kind !== "too-large") throw error;
        steps += 1;
        return step(tx);
      });
    });
  };
  return applyChanges(context, tx, changes, isWanted, settle);
}

/** The reasons for markers that this program can settle. */
export function ownReasons({ codec, declared }: Context, { indexes }: StoredDefinition): string[] {
  const own = indexes.filter(
    ({ name, defaults }) =>
      codec.hasSchema && defaults && declared.some((one) => one.name === name),
  );
  return [...(codec.version > 0 ? [`${codec.version}`] : []), ...own.map(({ id }) => id)];
}

/**
 * Visits the marked records in steps of a bounded size, within a transaction that cannot be split.
 * @param run runs a step in that transaction
 */
export async function settleWithin(
  context: Context,
  reasons: readonly string[],
  isWanted: (record: Pending) => boolean,
  run: (step: (tx: TextTransaction) => Promise<Unmigrated[]>) => Promise<unknown>,
): Promise<void> {
  const reader = new BoundedReader();
  for (const reason of reasons) {
    const markers = context.layout.markerPrefix(reason);
    const first = { prefix: markers + SEPARATOR, limit: MARKERS_PER_STEP };
    for (let next: TransactionRange | undefined = first; ; ) {
      const range: TransactionRange | undefined = next;
      if (range === undefined) break;
      await run(async (tx) => {
        const ids: string[] = [];
        for await (const { key } of tx.entries(range)) ids.push(textOf(key).slice(markers.length));
        const keys = ids.map((id) => context.layout.recordPrefix + id);
        const texts = await reader.read(keys, READ_BYTES, (part) => readLeniently(tx, part));
        const isLast = texts.length === ids.length && ids.length < MARKERS_PER_STEP;
        next = isLast ? undefined : { ...first, gt: `${markers}${ids[texts.length - 1]}` };
        return migrateRecords(context, tx, ids, { isWanted, markers }, texts);
      });
    }
  }
}

/**
 * Brings records up to date, and returns those that it cannot migrate.
 * @param texts of the first records, if the caller has read them. The others are left out.
 */
export async function migrateRecords(
  context: Context,
  tx: TextTransaction,
  ids: readonly string[],
  { isWanted, markers }: Settling = {},
  texts?: Replaced,
): Promise<Unmigrated[]> {
  const { layout, codec } = context;
  const problems: Unmigrated[] = [];
  const done = new Set<string>();
  const report = (record: Pending, error: unknown): void => {
    if (!isCollectionError(error)) throw error;
    problems.push({ ...record, ...problemOf(context, record.id, error) });
    done.delete(record.id);
  };
  const changes: (EncodedRecord & Pending)[] = [];
  const keys = ids.map((id) => layout.recordPrefix + id);
  for (const [at, text] of (texts ?? (await readLeniently(tx, keys))).entries()) {
    const [id, before, data] = [ids[at] as string, dataOf(text), dataOf(text)];
    done.add(id);
    if (data === undefined || versionOf(data) > codec.version) continue;
    let change: EncodedRecord | undefined;
    try {
      change = codec.migrate(data, id);
    } catch (error) {
      report({ id, before }, error);
      continue;
    }
    if (change === undefined && fillDefaults(context, data))
      change = { id, data, text: JSON.stringify(data), output: undefined };
    if (change === undefined) continue;
    const pending = { ...change, before, after: change.data };
    if (isWanted?.(pending) === false) done.delete(id);
    else changes.push(pending);
  }
  if (READ_ONLY in tx) return problems;
  if (changes.length > 0) {
    await applyChanges(context, tx, changes).catch(async (error: unknown) => {
      if (!isCollectionError(error)) throw error;
      for (const change of changes)
        await applyChanges(context, tx, [change]).catch((cause) => report(change, cause));
    });
  }
  if (markers !== undefined) for (const id of done) tx.delete(markers + id);
  return problems;
}

export function problemOf({ layout }: Context, id: string, error: CollectionError): Problem {
  const type = error.code === "COLLECTION_DUPLICATE" ? "duplicate" : "invalid-record";
  const subject = error.key === undefined ? `${layout.describe(id)}: ` : "";
  return { type, storedKey: layout.recordPrefix + id, message: subject + error.message };
}

/** Adds to `data` what the schema fills in at `paths`. Returns whether it has changed. */
export function fillDefaults(
  { layout, codec, indexed }: Context,
  data: unknown,
  paths: readonly string[] = indexed.paths,
): boolean {
  try {
    const asRead = toJsonData(codec.decode(JSON.stringify(data), layout.idIn(data)));
    return paths.filter((path) => fillDefault(data, asRead, path)).length > 0;
  } catch {
    // `verify` reports the records that do not fit the schema.
    return false;
  }
}
