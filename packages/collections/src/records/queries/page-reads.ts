/** Reads the rows of a query, in pages or parts that each show one instant. */
import { scanAndFetchOf } from "@titan/kv-common";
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
import { entriesWith, type FindPending } from "../plans/pending-entries.js";
import type { QueryPlan, QueryTarget } from "../plans/query-plan.js";
import { markProvisional, storeRows } from "./provisional-rows.js";
import { checkBounds } from "./query-bounds.js";
import { fetchRows, MAX_ROWS, type Wanted } from "./query-fetch.js";
import {
  type Entry,
  firstOfEachRecord,
  type Reading,
  type Row,
  type Rows,
  readyIndex,
  storedRange,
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

export type PageReader = (plan: QueryPlan, wanted: Wanted) => Promise<Rows>;

/** Reads in one call where that is possible, and otherwise in a transaction. */
export function pageReader(context: Context, scope: Scope, target: QueryTarget): PageReader {
  const inTransaction = (
    plan: QueryPlan,
    wanted: Wanted,
    options: RecordOptions,
    findPending?: FindPending,
  ): Promise<Rows> => {
    const { after, limit, kind } = wanted;
    const work = async (tx: TextTransaction): Promise<Rows> => {
      const reading = await begin(context, tx, target, plan, findPending);
      if (kind === "unique") return readUnique(reading, target);
      return kind === "page"
        ? readPage(reading, limit)
        : readPart(reading, after, limit, READ_BYTES);
    };
    if (kind !== "unique" || findPending) return scope.snapshot(work, options);
    return scope.lookUp(work, options);
  };
  const read = async (
    plan: QueryPlan,
    wanted: Wanted,
    findPending?: FindPending,
  ): Promise<Rows> => {
    if (findPending) return inTransaction(plan, wanted, plan.options, findPending);
    const call = scope.isShared ? undefined : scanAndFetchOf(context.store);
    const fetched = call ? await fetchRows({ context, target, call }, plan, wanted) : plan;
    return "rows" in fetched ? fetched : inTransaction(plan, wanted, fetched.options);
  };
  return async (plan, wanted) => {
    let found: Rows;
    for (let attempt = 0; ; attempt++) {
      found = await target.whenCurrent(
        scope,
        plan,
        (findPending) => read(plan, wanted, findPending),
        plan.isLookup ? hasRow : undefined,
      );
      const provisional = markProvisional(context, found.rows);
      // Limit the attempts, because an older program may keep writing outdated records.
      if (provisional.length === 0 || attempt === SETTLE_ATTEMPTS) break;
      if (await storeRows({ context, scope, target }, plan, provisional)) break;
    }
    if (wanted.kind !== "unique" && wanted.after === plan.after) {
      const ends = [found.rows[0]?.position, found.rows.at(-1)?.position];
      await checkBounds({ context, scope, target }, plan, ends);
    }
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

async function readPage(reading: Reading, limit: number): Promise<Rows> {
  const { mayRepeat } = reading.plan;
  let { after } = reading.plan;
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
  const range = storedRange(reading, after, limit + 1);
  for await (const { key, value } of entriesWith(reading.pending, tx, range)) {
    if (found.length === limit || bytes >= maxBytes) {
      last = found.at(-1);
      break;
    }
    found.push({ key: textOf(key), value });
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
