/** Reads records by primary key or through an index, within one transaction. */
import type { TransactionRange } from "@titan/kv-common";
import type { DeclaredIndex } from "../format/definition.js";
import { compareKeys } from "../format/key-values.js";
import { dataOf, type IndexLayout } from "../format/layout.js";
import { CollectionError, show } from "../model/errors.js";
import {
  type Context,
  keyText,
  nextTurn,
  readDefinition,
  type TextTransaction,
} from "./context.js";
import { isInRange, type QueryPlan } from "./query-plan.js";

/** Bounds the memory of a count, and how long it keeps the event loop. */
const RECORDS_PER_READ = 500;

export interface Row {
  readonly id: string;
  readonly text: string;
  /** The parsed text, if the query needed it. */
  readonly data?: unknown;
}

export interface Rows {
  readonly rows: Row[];
  /** The position of the last row, if more may follow. */
  readonly last: string | undefined;
}

/** One query within one transaction. Without `declared`, it goes by primary key. */
export interface QueryCall {
  readonly context: Context;
  readonly tx: TextTransaction;
  readonly declared: DeclaredIndex | undefined;
  readonly plan: QueryPlan;
}

interface Found {
  readonly key: string;
  readonly value: string;
}

export async function readRows(
  call: QueryCall,
  after: string | undefined,
  limit: number,
): Promise<Rows> {
  const index = call.declared && (await readyIndex(call.context, call.tx, call.declared));
  const start = index?.prefix ?? call.context.layout.recordPrefix;
  const rows: Row[] = [];
  let last = after;
  do {
    const wanted = limit - rows.length;
    const found: Found[] = [];
    // One more than wanted tells whether this is the last page.
    const range = storedRange(start, call.plan, last, wanted + 1);
    for await (const { key, value } of call.tx.entries(range)) {
      found.push({ key: keyText(key), value });
    }
    const hasMore = found.length > wanted;
    if (hasMore) found.pop();
    last = hasMore ? found.at(-1)?.key.slice(start.length) : undefined;
    if (index !== undefined) await addRecords(call, index, found, rows);
    else
      for (const { key, value } of found) rows.push({ id: key.slice(start.length), text: value });
  } while (last !== undefined && rows.length < limit);
  return { rows, last };
}

export async function countRows(call: QueryCall): Promise<number> {
  const { context, tx, declared, plan } = call;
  const { limit = Number.POSITIVE_INFINITY } = plan;
  let { after } = plan;
  let count = 0;
  if (plan.mayRepeat) {
    do {
      const { rows, last } = await readRows(call, after, Math.min(RECORDS_PER_READ, limit - count));
      count += rows.length;
      after = last;
      if (after !== undefined) await nextTurn();
    } while (after !== undefined && count < limit);
    return count;
  }
  const index = declared && (await readyIndex(context, tx, declared));
  const range = storedRange(index?.prefix ?? context.layout.recordPrefix, plan, after, limit);
  for await (const _ of tx.view({ values: "bytes" }).entries(range)) {
    if (++count % RECORDS_PER_READ === 0) await nextTurn();
  }
  return count;
}

/** The record of the unique entry that the plan's `prefix` gives. */
export async function readUnique(
  call: QueryCall,
  declared: DeclaredIndex,
): Promise<Row | undefined> {
  const index = await readyIndex(call.context, call.tx, declared);
  const key = index.prefix + call.plan.prefix;
  const value = await call.tx.get(key);
  const rows: Row[] = [];
  if (value !== undefined) await addRecords(call, index, [{ key, value }], rows);
  return rows[0];
}

async function readyIndex(
  context: Context,
  tx: TextTransaction,
  declared: DeclaredIndex,
): Promise<IndexLayout> {
  const index = context.definitions.find(await readDefinition(context, tx), declared);
  if (index?.stored.state === "ready") return index;
  const reason =
    index === undefined
      ? "has been dropped, or its build has failed"
      : "is not built yet; call build() to complete it";
  const message = `index "${declared.name}" of ${context.layout.name} ${reason}`;
  throw new CollectionError("COLLECTION_INDEX_NOT_READY", message, { index: declared.name });
}

function storedRange(
  start: string,
  { prefix, from, to, reverse }: QueryPlan,
  after: string | undefined,
  count: number,
): TransactionRange {
  const resumed = after === undefined ? undefined : start + after;
  return {
    prefix: prefix === from ? undefined : start + prefix,
    gte: start + from,
    gt: reverse ? undefined : resumed,
    lt: (reverse ? resumed : undefined) ?? start + to,
    reverse,
    limit: Number.isFinite(count) ? count : undefined,
  };
}

/** Adds the records of index entries to `rows`, and checks that each record has its entry. */
async function addRecords(
  { context, tx, plan }: QueryCall,
  index: IndexLayout,
  entries: readonly Found[],
  rows: Row[],
): Promise<void> {
  const { recordPrefix, name } = context.layout;
  const texts = await tx.getMany(entries.map(({ value }) => recordPrefix + value));
  for (const [at, { key, value: id }] of entries.entries()) {
    const text = texts[at];
    const data = dataOf(text);
    const keys = index.entriesOfStored(data, id);
    if (text === undefined || !keys.includes(key)) {
      const message = `the index entry ${show(key)} does not match its record, because a write has bypassed the collection ${name}; call rebuild()`;
      throw new CollectionError("COLLECTION_INCONSISTENT", message, { index: index.stored.name });
    }
    const isEarlier = (other: string): boolean =>
      compareKeys(other, key) * (plan.reverse ? -1 : 1) < 0 &&
      isInRange(plan, other.slice(index.prefix.length));
    // A record that matches through several elements appears only at the first of them.
    if (!plan.mayRepeat || !keys.some(isEarlier)) rows.push({ id, text, data });
  }
}
