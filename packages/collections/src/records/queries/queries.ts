/** The query methods of an index, or of the records by primary key. */
import { KEYS_ONLY, type Key, scanAndFetchOf } from "@titan/kv-common";
import type { Index, Page, RecordOptions } from "../../model/api.js";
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
import { checkCall, type Scope } from "../context/scopes.js";
import { entriesWith, type FindPending } from "../plans/pending-entries.js";
import {
  type AnyQuery,
  cursorAt,
  planQuery,
  type Querying,
  type QueryPlan,
  type QueryTarget,
} from "../plans/query-plan.js";
import { coerced } from "../writes/coerced-keys.js";
import type { RecordWriter } from "../writes/record-writer.js";
import { markProvisional, storeRows } from "./provisional-rows.js";
import { checkBounds } from "./query-bounds.js";
import { countInStore, withinCollection } from "./query-counts.js";
import { deleteMatches } from "./query-deletes.js";
import { fetchCount, fetchRows, MAX_ROWS, type Wanted } from "./query-fetch.js";
import {
  decodeRow,
  type Entry,
  firstOfEachRecord,
  isSelective,
  type Reading,
  type Row,
  type Rows,
  readyIndex,
  report,
  SKIPPED,
  select,
  storedRange,
  toRows,
} from "./query-rows.js";
import { yieldedRecords } from "./seen-records.js";
import { readUnique } from "./unique-lookups.js";

export const DEFAULT_LIMIT = 100;
const SETTLE_ATTEMPTS = 4;
/** The pages of an iteration grow, because many loops end after a few records. */
const FIRST_PAGE = 50;
/** Limits the memory of a long read, and how long it blocks the event loop. */
const LARGEST_PAGE = 800;
/**
 * The most bytes of one page. A larger page is refused instead of shortened, because a caller may
 * rely on a full page.
 */
const PAGE_BYTES = 2 ** 30;

interface Counted {
  count: number;
  /** The first and last position. */
  readonly ends: (string | undefined)[];
  readonly errors: Error[];
  /** Where the count continues, once `errors` have been reported. */
  readonly last?: string;
}

type PageReader = (plan: QueryPlan, wanted: Wanted) => Promise<Rows>;

export function queryMethods(
  context: Context,
  scope: Scope,
  writer: RecordWriter,
  target: QueryTarget,
): Omit<Index<unknown, []>, "live"> & {
  get(value: unknown, options?: RecordOptions): Promise<unknown>;
} {
  const querying = { context, scope, target };
  const decode = (row: Row): unknown => decodeRow(context, row);
  const read = pageReader(context, scope, target);
  return {
    async list(query) {
      const plan = planQuery(target, query, "list()");
      if (isSelective(plan)) return listSelected(querying, plan, read);
      const { after, limit = DEFAULT_LIMIT } = plan;
      const { rows, last } = await read(plan, { after, limit, kind: "page" });
      return { items: rows.map(decode), cursor: last && cursorAt(target, plan, last) };
    },

    iterate: (query) => iterate(querying, query, read),

    count: (query) => count(querying, query),

    deleteMany: (query) => deleteMatches(querying, writer, query),

    async get(value, options) {
      checkCall(options, "get()");
      if (target.index?.unique !== true) {
        throw new TypeError(`${target.label} is not unique; use list({ prefix: [value] })`);
      }
      const { length } = target.fields;
      const values = length === 1 ? [value] : value;
      if (!Array.isArray(values) || values.length !== length) {
        throw new TypeError(`${target.label} has ${length} fields; give an array of their values`);
      }
      if (target.index.includeMissing && values.includes(null)) {
        throw new TypeError(`null is not unique in ${target.label}; use list({ prefix })`);
      }
      const { timeoutMs, signal, independent } = options ?? {};
      const find = (prefix: unknown[]): Promise<Rows> => {
        const plan = planQuery(target, { prefix, timeoutMs, signal, independent }, "get()");
        return read(plan, { after: undefined, limit: 1, kind: "unique" });
      };
      let [row] = (await find(values)).rows;
      const other = row ? undefined : await coerced(context, target.index.fields, values, options);
      if (other !== undefined) [row] = (await find(other)).rows;
      return row && decode(row);
    },
  };
}

async function count(querying: Querying, query: AnyQuery | undefined): Promise<number> {
  const { context, scope, target } = querying;
  let plan = planQuery(target, query, "count()");
  const work = async (tx: TextTransaction, findPending?: FindPending): Promise<Counted> => {
    const [reading, mark] = await Promise.all([
      begin(context, tx, target, plan, findPending),
      target.index && tx.get(context.layout.unverifiedKey),
    ]);
    const needsRecords = plan.mayRepeat || isSelective(plan) || mark !== undefined;
    return needsRecords ? countRecords(reading) : countKeys(reading);
  };
  const read = async (findPending?: FindPending): Promise<Counted> => {
    const mayFetch = !findPending && !scope.isShared && !plan.mayRepeat && !isSelective(plan);
    const call = mayFetch ? scanAndFetchOf(context.store, "counts") : undefined;
    const small = call ? await fetchCount({ context, target, call }, plan) : plan;
    if ("count" in small) return { ...small, errors: [] };
    return scope.snapshot((tx) => work(tx, findPending), withinCollection(context, small.options));
  };
  for (let total = 0; ; ) {
    const part = await target.whenCurrent(scope, plan, read);
    await checkBounds(querying, plan, part.ends);
    await report(plan, part.errors);
    total += part.count;
    if (part.last === undefined) return total;
    plan = { ...plan, after: part.last, limit: plan.limit && plan.limit - part.count };
  }
}

/**
 * Implements `list` with `filter` or `onError`. A page comes from a single read, which bounds its
 * work. A short read is tried first, and a full-size one if that does not fill the page.
 */
async function listSelected(
  { context, target }: Querying,
  plan: QueryPlan,
  read: PageReader,
): Promise<Page<unknown>> {
  const { after, limit = DEFAULT_LIMIT } = plan;
  for (let size = Math.min(4 * limit, MAX_ROWS); ; size = MAX_ROWS) {
    const part = await read(plan, { after, limit: size, kind: "part", isLarge: true });
    const [items, errors]: [unknown[], Error[]] = [[], []];
    let { last } = part;
    for (const [at, row] of part.rows.entries()) {
      const record = select(context, plan, row, errors);
      if (record === SKIPPED) continue;
      if (items.length === limit) {
        last = part.rows[at - 1]?.position;
        break;
      }
      items.push(record);
    }
    if (last !== undefined && items.length < limit && size < MAX_ROWS) continue;
    await report(plan, errors);
    return { items, cursor: last && cursorAt(target, plan, last) };
  }
}

async function* iterate(
  { context, scope, target }: Querying,
  query: AnyQuery | undefined,
  read: PageReader,
): AsyncGenerator {
  const plan = planQuery(target, query, "iterate()");
  let { after, limit: left = Number.POSITIVE_INFINITY } = plan;
  // Skip records that were already yielded. A loop that changes a record's indexed value would
  // otherwise get that record again.
  const seen = target.index && yieldedRecords(scope.isShared);
  const errors: Error[] = [];
  for (let size = FIRST_PAGE; ; size = Math.min(4 * size, LARGEST_PAGE)) {
    const limit = isSelective(plan) ? size : Math.min(size, left);
    const { rows, last } = await read(plan, { after, limit, kind: "part" });
    for (const row of rows) {
      // Make a read with the aborted signal, so that the store throws its own abort error.
      if (plan.options.signal?.aborted === true)
        await scope.snapshot((tx) => readDefinition(context, tx), plan.options);
      const record = select(context, plan, row, errors);
      if (errors.length > 0) await report(plan, errors);
      if (record === SKIPPED || seen?.add(row.id) === false) continue;
      yield record;
      if (--left === 0) return;
    }
    if (last === undefined) return;
    after = last;
    if (size === LARGEST_PAGE) await yieldToEventLoop();
  }
}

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
      found = await target.whenCurrent(scope, plan, (findPending) =>
        read(plan, wanted, findPending),
      );
      const provisional = markProvisional(context, found.rows);
      // Limit the attempts, because an older program may keep writing outdated records.
      if (provisional.length === 0 || attempt === SETTLE_ATTEMPTS) break;
      if (await storeRows({ context, scope, target }, plan, provisional)) break;
    }
    if (wanted.kind !== "unique" && wanted.after === undefined) {
      const ends = [found.rows[0]?.position, found.rows.at(-1)?.position];
      await checkBounds({ context, scope, target }, plan, ends);
    }
    return found;
  };
}

async function begin(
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
  for (let [size, left] = [mayRepeat ? limit + 1 : limit, PAGE_BYTES]; left > 0; ) {
    const part = await readPart(reading, after, Math.min(size, MAX_ROWS), left, reader);
    rows.push(...part.rows);
    for (const { text } of part.rows) left -= text.length + RECORD_OVERHEAD;
    if (rows.length > limit) return { rows: rows.slice(0, limit), last: rows[limit - 1]?.position };
    after = part.last;
    if (after === undefined || (!mayRepeat && rows.length === limit)) return { rows, last: after };
    if (size >= LARGEST_PAGE) await yieldToEventLoop();
    size = mayRepeat ? Math.min(4 * size, LARGEST_PAGE) : limit - rows.length;
  }
  const advice = "give a lower limit, or use iterate()";
  throw new RangeError(`the page exceeds 1 GiB after ${rows.length} records; ${advice}`);
}

/** The rows of at most `limit` keys. It stops soon after `maxBytes` of records. */
async function readPart(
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

async function countKeys(reading: Reading): Promise<Counted> {
  const { tx, plan, start } = reading;
  const counted = await countInStore(reading, tx);
  if (counted !== undefined) {
    // The test server answers without I/O, so a loop of large counts would starve other work.
    if (counted.count >= LARGEST_PAGE) await yieldToEventLoop();
    return { ...counted, errors: [] };
  }
  const { after, limit = Number.POSITIVE_INFINITY } = plan;
  const range = { ...storedRange(reading, after, limit), [KEYS_ONLY]: true };
  const ends: Key[] = [];
  let count = 0;
  for await (const { key } of entriesWith(reading.pending, tx.view({ values: "bytes" }), range)) {
    ends[Math.min(count, 1)] = key;
    if (++count % LARGEST_PAGE === 0) await yieldToEventLoop();
  }
  return { count, ends: ends.map((key) => textOf(key).slice(start.length)), errors: [] };
}

async function countRecords(reading: Reading): Promise<Counted> {
  const { context, plan } = reading;
  const { limit = Number.POSITIVE_INFINITY } = plan;
  const counted: Counted = { count: 0, ends: [], errors: [] };
  for (let { after } = plan; ; await yieldToEventLoop()) {
    const size = isSelective(plan) ? LARGEST_PAGE : Math.min(LARGEST_PAGE, limit + FIRST_PAGE);
    const { rows, last } = await readPart(reading, after, size, READ_BYTES);
    for (const row of rows) {
      counted.ends[Math.min(counted.ends.length, 1)] = row.position;
      if (isSelective(plan) && select(context, plan, row, counted.errors) === SKIPPED) continue;
      if (++counted.count === limit) return counted;
    }
    if (last === undefined) return counted;
    // `onError` may write, so it cannot be called within this snapshot.
    if (counted.errors.length >= MAX_ROWS) return { ...counted, last };
    after = last;
  }
}
