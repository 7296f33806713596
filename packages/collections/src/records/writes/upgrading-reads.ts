/**
 * A read stores the upgraded record before it returns it (see `codec/upgrade.ts`). A migration or
 * a default may generate a value, such as a random ID or today's date, and every later read then
 * agrees with the first.
 *
 * A reader that cannot store the record decodes it twice, and fails if the results differ.
 */
import { attempt, classifyError, contentOf, type JsonPath } from "@titan/kv-common";
import { dataOf, keyOf } from "../../format/layout.js";
import type { RecordOptions } from "../../model/api.js";
import { CollectionError, show } from "../../model/errors.js";
import { addedPaths, countValues, isBehindFallback } from "../codec/added-values.js";
import type { EncodedRecord } from "../codec/record-codec.js";
import {
  type Context,
  exceedsLimit,
  exceedsQuota,
  isReadOnly,
  learnVersions,
  readLeniently,
  type TextTransaction,
} from "../context/context.js";
import { type Scope, storeScope } from "../context/scopes.js";
import { upgradeRecords } from "./writes.js";

type Fields = Record<string, unknown>;
export type Stored = { readonly text: string; readonly id: string };
/** The text that a record had when it was to be upgraded, and the one that it has since. */
export type Outcome = { readonly before: string | undefined; readonly after: string | undefined };

const ROWS_PER_STEP = 100;
const CHARACTERS_PER_STEP = 256 * 1024;
/** After a program has been denied a write, its reads try none for so long. */
const DENIED_MS = 1000;

/** Decodes a record that has all migrations, and finds where the schema adds values to it. */
function decodeWithAdded(
  { codec }: Context,
  { text, id }: Stored,
  parsed?: unknown,
): [record: Fields, added: JsonPath[]] {
  const data = parsed ?? dataOf(text);
  const count = countValues(data);
  const record = codec.decode(text, id, data) as Fields;
  const stored = countValues(data) === count ? data : dataOf(text);
  const added = addedPaths(stored, record);
  if (added.length === 0) return [record, added];
  return [record, added.filter((path) => !isBehindFallback(codec.schema, stored, path))];
}

/**
 * Decodes a record, or returns `undefined` if a read has to upgrade it first.
 * @param data the parsed text, if the caller has it and does not use it afterwards
 */
export function decodeIfCurrent(context: Context, row: Stored, data?: unknown): unknown {
  const { codec } = context;
  if (codec.lacksMigrations(row.text)) return undefined;
  if (!codec.hasSchema) return codec.decode(row.text, row.id, data);
  const [record, added] = decodeWithAdded(context, row, data);
  if (added.length === 0) return record;
  const stays = codec.isNewer(row.text) && codec.upgrade(row.text, row.id) === undefined;
  return stays ? record : undefined;
}

/** The upgraded record, if it has all migrations and lacks a value that the schema fills in. */
export function withDefaults(context: Context, row: Stored): EncodedRecord | undefined {
  if (context.codec.lacksMigrations(row.text)) return undefined;
  return attempt(() =>
    decodeIfCurrent(context, row) ? undefined : context.codec.upgrade(row.text, row.id),
  );
}

/** Stores the upgraded records, as far as the program can. It takes steps of a bounded size. */
export async function storeUpgraded(
  context: Context,
  scope: Scope,
  rows: readonly Stored[],
  options: RecordOptions | undefined,
): Promise<Outcome[]> {
  // A snapshot cannot be changed, so its records are stored outside it.
  const own = scope.repeat === undefined ? scope : storeScope(context);
  const outcomes: Outcome[] = [];
  for (const step of stepsOf(rows)) {
    const stored = await storeStep(context, own, step, { ...options, independent: true });
    outcomes.push(...(stored ?? step.map(({ text }) => ({ before: text, after: text }))));
  }
  return outcomes;
}

/** @returns undefined if the program may not write, or the store has no room */
async function storeStep(
  context: Context,
  scope: Scope,
  rows: readonly Stored[],
  options: RecordOptions,
): Promise<Outcome[] | undefined> {
  const { layout, upgrades, wallClockMs } = context;
  if (Math.abs(wallClockMs() - upgrades.deniedAtMs) < DENIED_MS) return undefined;
  const ids = rows.map(({ id }) => id);
  const keys = ids.map((id) => layout.recordPrefix + id);
  const store = async (tx: TextTransaction): Promise<Outcome[]> => {
    const before = await readLeniently(tx, keys);
    await upgradeRecords(context, tx, ids, {}, before);
    return (await readLeniently(tx, keys)).map((after, at) => ({ before: before[at], after }));
  };
  try {
    return await scope.transaction((tx) => scope.exclusively(tx, store), options);
  } catch (error) {
    const { kind } = classifyError(error);
    if (rows.length > 1 && !scope.isShared && (kind === "conflict" || exceedsLimit(error))) {
      const half = rows.length >> 1;
      const first = await storeUpgraded(context, scope, rows.slice(0, half), options);
      return [...first, ...(await storeUpgraded(context, scope, rows.slice(half), options))];
    }
    if (isReadOnly(error)) upgrades.deniedAtMs = wallClockMs();
    else if (kind !== "full" && !exceedsQuota(error) && !exceedsLimit(error)) throw error;
    return undefined;
  }
}

function* stepsOf(rows: readonly Stored[]): Generator<Stored[]> {
  let [step, characters]: [Stored[], number] = [[], 0];
  for (const row of rows) {
    characters += row.text.length;
    if (step.push(row) < ROWS_PER_STEP && characters < CHARACTERS_PER_STEP) continue;
    yield step;
    [step, characters] = [[], 0];
  }
  if (step.length > 0) yield step;
}

/** Decodes a record, and names the top-level fields to which a second read gives other values. */
function decodeTwice(context: Context, row: Stored): [record: Fields, differing: string[]] {
  const { codec } = context;
  const decode = (): Fields => codec.decode(row.text, row.id) as Fields;
  const [first, added] = codec.lacksMigrations(row.text)
    ? [decode(), undefined]
    : decodeWithAdded(context, row);
  if (added?.length === 0) return [first, []];
  const second = decode();
  // An output that JSON cannot represent must not make the read fail.
  const differs = (name: string): boolean =>
    attempt(() => contentOf(first[name]) !== contentOf(second[name])) === true;
  return [first, (added?.map(([name]) => name as string) ?? Object.keys(first)).filter(differs)];
}

/**
 * Decodes a record after {@link storeUpgraded}, which may have been unable to store it.
 * @throws CollectionError `COLLECTION_DECODE_FAILED` if a generated value is still not stored
 */
export function decodeFinally(context: Context, row: Stored): unknown {
  const [record, [field]] = decodeTwice(context, row);
  if (field === undefined) return record;
  const advice = context.codec.lacksMigrations(row.text)
    ? "call build() in a program that may write, or replace the record"
    : `read it in a program that may write, or store all defaults by the migration { name: "store-defaults", up: (record) => record, olderVersions: "allow" }`;
  const message = `${context.layout.describe(row.id)} lacks a generated value for ${show(field)}, which cannot be stored because this call may not write or the record does not fit an index; ${advice}`;
  throw new CollectionError("COLLECTION_DECODE_FAILED", message, { key: keyOf(row.id) });
}

/**
 * Decodes a record as of the instant at which `row` was read. If another write has changed it since,
 * the result has the fields of `row`, with the generated values that are now stored.
 */
export function decodeAsOf(context: Context, row: Stored, { before, after }: Outcome): unknown {
  if (after === undefined) return context.codec.decode(row.text, row.id);
  const current = decodeFinally(context, { text: after, id: row.id }) as Fields;
  if (before === row.text) return current;
  const [read, generated] = decodeTwice(context, row);
  const record = { ...read, ...Object.fromEntries(generated.map((name) => [name, current[name]])) };
  return contentOf(record) === contentOf(current) ? current : record;
}

/**
 * Decodes a record that was read by its primary key. The result may be a promise.
 * @param mayBeLater whether the result may show a write that has followed the read
 */
export function readRecord(
  context: Context,
  scope: Scope,
  row: Stored,
  options: RecordOptions | undefined,
  mayBeLater: boolean = false,
): unknown {
  if (context.codec.hasUnknownVersion(row.text))
    return readRecords(context, scope, [row], options).then(([record]) => record);
  return (
    decodeIfCurrent(context, row) ??
    storeUpgraded(context, scope, [row], options).then(([outcome]) => {
      const text = (mayBeLater ? outcome?.before : undefined) ?? row.text;
      return decodeAsOf(context, { id: row.id, text }, outcome as Outcome);
    })
  );
}

/** As {@link readRecord}, for several records of one instant. Their IDs may repeat. */
export async function readRecords(
  context: Context,
  scope: Scope,
  rows: readonly (Stored | undefined)[],
  options: RecordOptions | undefined,
): Promise<unknown[]> {
  if (rows.some((row) => row && context.codec.hasUnknownVersion(row.text)))
    learnVersions(context, await scope.get(context.layout.definitionKey, options));
  const records = rows.map((row) => row && decodeIfCurrent(context, row));
  const outdated = new Map<string, Stored>();
  for (const [at, row] of rows.entries()) if (row && !records[at]) outdated.set(row.id, row);
  if (outdated.size === 0) return records;
  const outcomes = await storeUpgraded(context, scope, [...outdated.values()], options);
  const byId = new Map(Array.from(outdated.keys(), (id, at) => [id, outcomes[at] as Outcome]));
  return rows.map((row, at) => {
    const outcome = row && byId.get(row.id);
    return row && outcome ? decodeAsOf(context, row, outcome) : records[at];
  });
}
