/** The query methods of an index, or of the records by primary key. */
import { scanAndFetchOf } from "@titan/kv-common";
import type { Index, RecordOptions } from "../model/api.js";
import { type Context, nextTurn, readDefinition, type TextTransaction } from "./context.js";
import { fetchRows, type Wanted } from "./query-fetch.js";
import { cursorAt, planQuery, type QueryPlan, type QueryTarget } from "./query-plan.js";
import {
  type Entry,
  firstOfEachRecord,
  type Row,
  type Rows,
  readyIndex,
  type Source,
  storedRange,
  toRows,
} from "./query-rows.js";
import { checkCall, type Scope } from "./scopes.js";

const DEFAULT_LIMIT = 100;
/** The pages of an iteration grow, because many loops end after a few records. */
const FIRST_PAGE = 50;
/** Bounds the memory of a long read, and how long it keeps the event loop. */
const LARGEST_PAGE = 800;
const MAX_REMEMBERED = 1_000_000;

const decoder = new TextDecoder();

/** One query within one transaction. */
interface Reading extends Source {
  readonly tx: TextTransaction;
}

export function queryMethods(
  context: Context,
  scope: Scope,
  target: QueryTarget,
): Index<unknown, []> & { get(value: unknown, options?: RecordOptions): Promise<unknown> } {
  const decode = ({ text, id, data }: Row): unknown => context.codec.decode(text, id, data);
  const read = pageReader(context, scope, target);
  const inSnapshot = <R>(plan: QueryPlan, work: (reading: Reading) => Promise<R>): Promise<R> =>
    scope.snapshot(async (tx) => work(await begin(context, tx, target, plan)), plan.options);
  return {
    async list(query) {
      const plan = planQuery(target, query, "list()");
      const { after, limit = DEFAULT_LIMIT } = plan;
      const { rows, last } = await read(plan, { after, limit, kind: "page" });
      return { items: rows.map(decode), cursor: last && cursorAt(target, plan, last) };
    },

    async *iterate(query) {
      const plan = planQuery(target, query, "iterate()");
      let { after, limit: left = Number.POSITIVE_INFINITY } = plan;
      // A loop that changes the indexed value of a record would otherwise meet it again.
      const yielded = target.index && new Set<string>();
      for (let size = FIRST_PAGE; left > 0; size = Math.min(4 * size, LARGEST_PAGE)) {
        const limit = Math.min(size, left);
        const { rows, last } = await read(plan, { after, limit, kind: "part" });
        for (const row of rows) {
          // The store refuses this read with its own error for an aborted call.
          if (plan.options.signal?.aborted === true) await inSnapshot(plan, async () => undefined);
          if (yielded?.has(row.id) === true) continue;
          if (yielded !== undefined && yielded.size < MAX_REMEMBERED) yielded.add(row.id);
          left -= 1;
          yield decode(row);
        }
        if (last === undefined) return;
        after = last;
        if (size === LARGEST_PAGE) await nextTurn();
      }
    },

    count: async (query) => inSnapshot(planQuery(target, query, "count()"), countRows),

    async get(value, options) {
      checkCall(options, "get()");
      if (target.index?.unique !== true) {
        throw new TypeError(`${target.label} is not unique; use list({ prefix: [value] })`);
      }
      const { length } = target.fields;
      const prefix = length === 1 ? [value] : value;
      if (!Array.isArray(prefix) || prefix.length !== length) {
        throw new TypeError(`${target.label} has ${length} fields; give an array of their values`);
      }
      if (target.index.includeMissing && prefix.includes(null)) {
        throw new TypeError(`null is not unique in ${target.label}; use list({ prefix })`);
      }
      const { timeoutMs, signal, independent } = options ?? {};
      const plan = planQuery(target, { prefix, timeoutMs, signal, independent }, "get()");
      const { rows } = await read(plan, { after: undefined, limit: 1, kind: "unique" });
      return rows[0] && decode(rows[0]);
    },
  };
}

/** Reads in one call where that is possible, and otherwise in a transaction. */
function pageReader(
  context: Context,
  scope: Scope,
  target: QueryTarget,
): (plan: QueryPlan, wanted: Wanted) => Promise<Rows> {
  const inTransaction = (plan: QueryPlan, wanted: Wanted, options: RecordOptions) => {
    const { after, limit, kind } = wanted;
    const work = async (tx: TextTransaction): Promise<Rows> => {
      const reading = await begin(context, tx, target, plan);
      return kind === "unique" ? readUnique(reading) : readRows(reading, after, limit);
    };
    if (kind !== "unique") return scope.snapshot(work, options);
    return scope.transaction((tx) => scope.exclusively(tx, work), options);
  };
  return async (plan, wanted) => {
    const call = scope.isShared ? undefined : scanAndFetchOf(context.store);
    const fetched = call ? await fetchRows({ context, target, call }, plan, wanted) : plan;
    return "rows" in fetched ? fetched : inTransaction(plan, wanted, fetched.options);
  };
}

async function begin(
  context: Context,
  tx: TextTransaction,
  target: QueryTarget,
  plan: QueryPlan,
): Promise<Reading> {
  const index = target.index && readyIndex(context, await readDefinition(context, tx), target);
  return { context, tx, plan, index, start: index?.prefix ?? context.layout.recordPrefix };
}

async function readUnique(reading: Reading): Promise<Rows> {
  const key = reading.start + reading.plan.prefix;
  const value = await reading.tx.get(key);
  const rows = value === undefined ? [] : await rowsOf(reading, [{ key, value }]);
  return { rows, last: undefined };
}

async function readRows(reading: Reading, from: string | undefined, limit: number): Promise<Rows> {
  const { tx, plan, start } = reading;
  let rows: Row[] = [];
  // One more than wanted tells whether this is the last page.
  for (let [after, size] = [from, limit + 1]; ; size = Math.min(4 * size, LARGEST_PAGE)) {
    const found: Entry[] = [];
    for await (const { key, value } of tx.entries(storedRange(reading, after, size))) {
      found.push({ key: typeof key === "string" ? key : decoder.decode(key), value });
    }
    const isFull = found.length === size;
    if (isFull && !plan.mayRepeat) found.pop();
    rows = rows.concat(await rowsOf(reading, found));
    if (rows.length > limit || (isFull && !plan.mayRepeat)) {
      return { rows: rows.slice(0, limit), last: rows[limit - 1]?.position };
    }
    if (!isFull) return { rows, last: undefined };
    after = found.at(-1)?.key.slice(start.length);
    if (size >= LARGEST_PAGE) await nextTurn();
  }
}

async function countRows(reading: Reading): Promise<number> {
  const { tx, plan } = reading;
  const { limit = Number.POSITIVE_INFINITY } = plan;
  let { after } = plan;
  let count = 0;
  if (!plan.mayRepeat) {
    const range = storedRange(reading, after, limit);
    for await (const _ of tx.view({ values: "bytes" }).entries(range)) {
      if (++count % LARGEST_PAGE === 0) await nextTurn();
    }
    return count;
  }
  for (; ; await nextTurn()) {
    const { rows, last } = await readRows(reading, after, Math.min(LARGEST_PAGE, limit - count));
    count += rows.length;
    if (last === undefined || count === limit) return count;
    after = last;
  }
}

/** Reads the records of index entries. */
async function rowsOf(reading: Reading, found: readonly Entry[]): Promise<Row[]> {
  const { context, tx, index } = reading;
  if (index === undefined) return toRows(reading, found);
  const entries = firstOfEachRecord(reading, found);
  const texts = await tx.getMany(entries.map(({ value }) => context.layout.recordPrefix + value));
  const fetched = entries.map(({ key, value }, at) => ({ key, value, fetched: texts[at] }));
  return toRows(reading, fetched);
}
