/** The query methods of an index, or of the records by primary key. */
import type { TransactionRange } from "@titan/kv-common";
import { compareKeys } from "../format/key-values.js";
import { dataOf, type IndexLayout } from "../format/layout.js";
import type { Index, RecordOptions } from "../model/api.js";
import { CollectionError, show } from "../model/errors.js";
import { type Context, nextTurn, readDefinition, type TextTransaction } from "./context.js";
import { cursorAt, isInRange, planQuery, type QueryPlan, type QueryTarget } from "./query-plan.js";
import { checkCall, type Scope } from "./scopes.js";

const DEFAULT_LIMIT = 100;
/** The pages of an iteration grow, because many loops end after a few records. */
const FIRST_PAGE = 50;
/** Bounds the memory of a long read, and how long it keeps the event loop. */
const LARGEST_PAGE = 800;
const MAX_REMEMBERED = 1_000_000;

const decoder = new TextDecoder();

interface Row {
  readonly position: string;
  readonly id: string;
  readonly text: string;
  /** The parsed text, if the query needed it. */
  readonly data?: unknown;
}

/** `last` is the position of the last row, if more follow. */
type Rows = { readonly rows: Row[]; readonly last: string | undefined };

/** One query within one transaction. Without `index`, it goes by primary key. */
interface Reading {
  readonly context: Context;
  readonly tx: TextTransaction;
  readonly plan: QueryPlan;
  readonly index: IndexLayout | undefined;
  /** What the keys have before their positions. */
  readonly start: string;
}

export function queryMethods(
  context: Context,
  scope: Scope,
  target: QueryTarget,
): Index<unknown, []> & { get(value: unknown, options?: RecordOptions): Promise<unknown> } {
  const decode = ({ text, id, data }: Row): unknown => context.codec.decode(text, id, data);
  const read = <R>(plan: QueryPlan, work: (reading: Reading) => Promise<R>): Promise<R> =>
    scope.snapshot(async (tx) => work(await begin(context, tx, target, plan)), plan.options);
  return {
    async list(query) {
      const plan = planQuery(target, query, "list()");
      const { after, limit = DEFAULT_LIMIT } = plan;
      const { rows, last } = await read(plan, (reading) => readRows(reading, after, limit));
      return { items: rows.map(decode), cursor: last && cursorAt(target, plan, last) };
    },

    async *iterate(query) {
      const plan = planQuery(target, query, "iterate()");
      let { after, limit: left = Number.POSITIVE_INFINITY } = plan;
      // A loop that changes the indexed value of a record would otherwise meet it again.
      const yielded = target.index && new Set<string>();
      for (let size = FIRST_PAGE; left > 0; size = Math.min(4 * size, LARGEST_PAGE)) {
        const [from, limit] = [after, Math.min(size, left)];
        const { rows, last } = await read(plan, (reading) => readRows(reading, from, limit));
        for (const row of rows) {
          // The store refuses this read with its own error for an aborted call.
          if (plan.options.signal?.aborted === true) await read(plan, async () => undefined);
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

    count: async (query) => read(planQuery(target, query, "count()"), countRows),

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
      const plan = planQuery(target, { prefix }, "get()");
      const work = async (tx: TextTransaction): Promise<Row[]> => {
        const reading = await begin(context, tx, target, plan);
        const id = await tx.get(reading.start + plan.prefix);
        return id === undefined ? [] : rowsOf(reading, [[plan.prefix, id]]);
      };
      const [row] = await scope.transaction((tx) => scope.exclusively(tx, work), options);
      return row && decode(row);
    },
  };
}

async function begin(
  context: Context,
  tx: TextTransaction,
  { index: declared, label }: QueryTarget,
  plan: QueryPlan,
): Promise<Reading> {
  const index = declared && context.definitions.find(await readDefinition(context, tx), declared);
  if (declared === undefined || index?.stored.state === "ready") {
    return { context, tx, plan, index, start: index?.prefix ?? context.layout.recordPrefix };
  }
  const reason = index ? "is not built yet" : "has been dropped, or its build has failed";
  const message = `${label} ${reason}; build() completes it`;
  throw new CollectionError("COLLECTION_INDEX_NOT_READY", message, { index: declared.name });
}

async function readRows(reading: Reading, from: string | undefined, limit: number): Promise<Rows> {
  const { tx, plan, start } = reading;
  let rows: Row[] = [];
  // One more than wanted tells whether this is the last page.
  for (let [after, size] = [from, limit + 1]; ; size = Math.min(4 * size, LARGEST_PAGE)) {
    const found: [position: string, value: string][] = [];
    for await (const { key, value } of tx.entries(storedRange(reading, after, size))) {
      found.push([
        (typeof key === "string" ? key : decoder.decode(key)).slice(start.length),
        value,
      ]);
    }
    const isFull = found.length === size;
    if (isFull && !plan.mayRepeat) found.pop();
    rows = rows.concat(await rowsOf(reading, found));
    if (rows.length > limit || (isFull && !plan.mayRepeat)) {
      return { rows: rows.slice(0, limit), last: rows[limit - 1]?.position };
    }
    if (!isFull) return { rows, last: undefined };
    after = found.at(-1)?.[0];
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

function storedRange(
  { start, plan: { prefix, from, to, reverse } }: Reading,
  after: string | undefined,
  count: number,
): TransactionRange {
  const resumed = after === undefined ? undefined : start + after;
  return {
    // Only `startsWith` selects fewer keys than the bounds do.
    prefix: from.startsWith(prefix) && to.startsWith(prefix) ? undefined : start + prefix,
    gte: start + from,
    gt: reverse ? undefined : resumed,
    lt: (reverse ? resumed : undefined) ?? start + to,
    reverse,
    limit: Number.isSafeInteger(count) ? count : undefined,
  };
}

/** Reads the records of index entries, and checks that each record has its entry. */
async function rowsOf(
  { context: { layout }, tx, plan, index, start }: Reading,
  found: readonly (readonly [position: string, value: string])[],
): Promise<Row[]> {
  if (index === undefined) return found.map(([id, text]) => ({ position: id, id, text }));
  // A record that matches through several elements appears only at the first of them.
  const entries = plan.mayRepeat ? firstOfEachRecord(found) : found;
  const texts = await tx.getMany(entries.map(([, id]) => layout.recordPrefix + id));
  const rows: Row[] = [];
  for (const [at, [position, id]] of entries.entries()) {
    const [key, text] = [start + position, texts[at]];
    const data = dataOf(text);
    const keys = index.entriesOfStored(data, id);
    if (text === undefined || !keys.includes(key)) {
      const message = `the index entry ${show(key)} does not match its record, because a write or restore has bypassed the collection ${layout.name}; call rebuild()`;
      throw new CollectionError("COLLECTION_INCONSISTENT", message, { index: index.stored.name });
    }
    const isEarlier = (other: string): boolean =>
      compareKeys(other, key) * (plan.reverse ? -1 : 1) < 0 &&
      isInRange(plan, other.slice(start.length));
    if (!plan.mayRepeat || !keys.some(isEarlier)) rows.push({ position, id, text, data });
  }
  return rows;
}

function firstOfEachRecord<Found extends readonly [string, string]>(
  found: readonly Found[],
): Found[] {
  const ids = new Set<string>();
  return found.filter(([, id]) => !ids.has(id) && ids.add(id));
}
