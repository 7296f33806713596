/** Reads the rows of a query, in pages or parts that each show one instant. */
import type { RecordOptions } from "../../model/api.js";
import {
  BoundedReader,
  LARGEST_READ,
  READ_BYTES,
  RECORD_OVERHEAD,
} from "../context/bounded-reads.js";
import {
  type Context,
  learnVersions,
  readDefinition,
  type TextTransaction,
  textOf,
  yieldToEventLoop,
} from "../context/context.js";
import type { Scope } from "../context/scopes.js";
import type { FindPending } from "../plans/pending-entries.js";
import type { QueryPlan, QueryTarget } from "../plans/query-plan.js";
import { findOutdated, settleRows, storeRows } from "./outdated-rows.js";
import { checkBounds, checkOrdered } from "./query-bounds.js";
import { entriesOf, MAX_ROWS, skipEntries } from "./query-entries.js";
import { fetchRows, type PageRows, type Wanted } from "./query-fetch.js";
import {
  type Entry,
  firstOfEachRecord,
  notReady,
  type Reading,
  type Row,
  type Rows,
  readyIndex,
  toKeyRows,
  toRows,
} from "./query-rows.js";
import { readUnique } from "./unique-lookups.js";

export const DEFAULT_LIMIT = 100;
export const SETTLE_ATTEMPTS = 4;
/** Limits the memory of a long read, and how long it blocks the event loop. */
export const LARGEST_PAGE = 800;
/**
 * The most bytes of one page. A larger page is refused instead of shortened, because a caller may
 * rely on a full page.
 */
export const PAGE_BYTES = 2 ** 30;

export type PageReader = (plan: QueryPlan, wanted: Wanted) => Promise<PageRows>;

/**
 * Reads in one call where that is possible, and otherwise in a transaction.
 * @param isOrdered whether the order of the rows matters to the caller
 */
export function pageReader(
  context: Context,
  scope: Scope,
  target: QueryTarget,
  isOrdered = true,
): PageReader {
  const querying = { context, scope, target };
  const inTransaction = (
    plan: QueryPlan,
    wanted: Wanted,
    options: RecordOptions,
    findPending?: FindPending,
  ): Promise<PageRows> => {
    const { kind } = wanted;
    const work = async (tx: TextTransaction): Promise<PageRows> => {
      const reading = await begin(context, tx, target, plan, findPending);
      const { rows, last } = await (kind === "unique"
        ? readUnique(reading, target)
        : readRows(reading, wanted));
      return { start: reading.start, rows, last };
    };
    if (kind !== "unique" || findPending) return scope.snapshot(work, options);
    return scope.lookUp(work, options);
  };
  const read = async (
    plan: QueryPlan,
    wanted: Wanted,
    findPending?: FindPending,
  ): Promise<PageRows> => {
    if (findPending) return inTransaction(plan, wanted, plan.options, findPending);
    const call = scope.fetcher();
    const fetched = call ? await fetchRows(querying, call, plan, wanted) : plan;
    return "rows" in fetched ? fetched : inTransaction(plan, wanted, fetched.options);
  };
  return async (plan, wanted) => {
    let found: PageRows;
    for (let attempt = 0; ; attempt++) {
      found = await target.whenCurrent(
        scope,
        plan,
        (findPending) => read(plan, wanted, findPending),
        plan.isLookup ? hasRow : undefined,
      );
      if (wanted.keysOnly === true) break;
      if (scope.repeat !== undefined) {
        // Reading the snapshot again would give the same rows.
        if ((await settleRows(querying, plan, found.rows)) || scope.repeat()) break;
        throw notReady(target, "has outdated records, which this snapshot holds in other places");
      }
      const outdated = findOutdated(context, found.rows);
      // Limit the attempts, because an older program may keep writing outdated records.
      if (outdated.length === 0 || attempt === SETTLE_ATTEMPTS) break;
      if (await storeRows(querying, plan, outdated)) break;
    }
    if (wanted.kind === "unique") return found;
    if (isOrdered) checkOrdered(querying, plan, found.rows, (row) => row.position);
    if (wanted.after === plan.after)
      await checkBounds(querying, plan, [found.rows[0]?.position, found.rows.at(-1)?.position]);
    return found;
  };
}

function hasRow({ rows }: Rows): boolean {
  return rows.length > 0;
}

export async function begin(
  context: Context,
  tx: TextTransaction,
  target: QueryTarget,
  plan: QueryPlan,
  findPending: FindPending | undefined,
): Promise<Reading> {
  const definition = target.index && (await readDefinition(context, tx));
  const index = definition && readyIndex(context, definition, target, plan);
  const pending = index && findPending && (await findPending(tx, index));
  const start = index?.prefix ?? context.layout.recordPrefix;
  return { context, tx, plan, definition, index, pending, start };
}

async function readRows(reading: Reading, wanted: Wanted): Promise<Rows> {
  const { context, tx, plan, index } = reading;
  const { limit, kind, keysOnly = false } = wanted;
  const skips = wanted.after === undefined && plan.offset > 0;
  // Entries can stand for their records unless they may repeat, or a write has bypassed the collection.
  const trustsEntries =
    (skips || keysOnly) &&
    !plan.mayRepeat &&
    (index === undefined || (await tx.get(context.layout.unverifiedKey)) === undefined);
  let { after } = wanted;
  if (skips) after = await (trustsEntries ? skipEntries(reading, tx) : skipRecords(reading));
  if (skips && after === undefined) return { rows: [], last: undefined };
  if (kind === "page") return readPage(reading, after, limit);
  return keysOnly && trustsEntries
    ? readKeys(reading, after, limit)
    : readPart(reading, after, limit, READ_BYTES);
}

/** @returns the position of the last row that the offset leaves out, or undefined if there are fewer */
async function skipRecords(reading: Reading): Promise<string | undefined> {
  let left = reading.plan.offset;
  for (let after: string | undefined; ; await yieldToEventLoop()) {
    const { rows, last } = await readPart(
      reading,
      after,
      Math.min(2 * left, LARGEST_PAGE),
      READ_BYTES,
    );
    if (rows.length >= left || last === undefined) return rows[left - 1]?.position;
    [left, after] = [left - rows.length, last];
  }
}

async function readKeys(reading: Reading, after: string | undefined, limit: number): Promise<Rows> {
  const found: Entry[] = [];
  const values = reading.index?.stored.unique === true ? "text" : "none";
  for await (const { key, value } of entriesOf(reading, reading.tx, after, limit + 1, values))
    found.push({ key: textOf(key), value: values === "none" ? "" : textOf(value) });
  const rows = toKeyRows(reading, found.slice(0, limit));
  return { rows, last: found.length > limit ? rows.at(-1)?.position : undefined };
}

async function readPage(reading: Reading, from: string | undefined, limit: number): Promise<Rows> {
  const { mayRepeat } = reading.plan;
  let after = from;
  const rows: Row[] = [];
  const reader = new BoundedReader(LARGEST_READ);
  // If a record can match several times, one extra row is needed to know whether another page
  // follows.
  for (let [size, left] = [mayRepeat ? limit + 1 : limit, PAGE_BYTES]; left > 0;) {
    const part = await readPart(reading, after, Math.min(size, MAX_ROWS), left, reader);
    rows.push(...part.rows);
    for (const { text } of part.rows) left -= text.length + RECORD_OVERHEAD;
    if (rows.length > limit) return { rows: rows.slice(0, limit), last: rows[limit - 1]?.position };
    after = part.last;
    if (after === undefined || (!mayRepeat && rows.length === limit)) return { rows, last: after };
    if (size >= LARGEST_PAGE) await yieldToEventLoop();
    size = mayRepeat ? Math.min(4 * size, LARGEST_PAGE) : limit - rows.length;
  }
  throw pageTooLarge(rows.length);
}

export function pageTooLarge(count: number): RangeError {
  const advice = "give a lower limit, or use iterate()";
  return new RangeError(`the page exceeds 1 GiB after ${count} records; ${advice}`);
}

/** The rows of at most `limit` keys. It stops soon after `maxBytes` of records. */
export async function readPart(
  reading: Reading,
  after: string | undefined,
  limit: number,
  maxBytes: number,
  reader: BoundedReader = new BoundedReader(),
): Promise<Rows> {
  const { context, tx, index, start } = reading;
  const found: Entry[] = [];
  let [bytes, last]: [number, Entry | undefined] = [0, undefined];
  for await (const { key, value } of entriesOf(reading, tx, after, limit + 1, "text")) {
    if (found.length === limit || bytes >= maxBytes) {
      last = found.at(-1);
      break;
    }
    found.push({ key: textOf(key), value: textOf(value) });
    bytes += value.length;
  }
  let entries = firstOfEachRecord(reading, found);
  if (index !== undefined) {
    const keys = entries.map(({ value }) => context.layout.recordPrefix + value);
    const texts = await reader.read(keys, maxBytes, (part) => tx.getMany(part));
    if (texts.length < keys.length) last = entries[texts.length - 1];
    entries = entries.slice(0, texts.length).map((one, at) => ({ ...one, fetched: texts[at] }));
  } else if (found.some(({ value }) => context.codec.hasUnknownVersion(value))) {
    learnVersions(context, await tx.get(context.layout.definitionKey));
  }
  return { rows: toRows(reading, entries), last: last?.key.slice(start.length) };
}
