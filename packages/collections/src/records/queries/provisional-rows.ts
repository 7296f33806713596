/**
 * Stores the provisional records of a page before the page is returned. A record is *provisional*
 * if reading it may generate a value that is not stored yet; see `writes/generated-values.ts`.
 */
import { dataOf } from "../../format/layout.js";
import { isCollectionError } from "../../model/errors.js";
import type { Context } from "../context/context.js";
import type { Querying, QueryPlan, QueryTarget } from "../plans/query-plan.js";
import { decodeIfSettled, readRecord, storeGenerated } from "../writes/generated-values.js";
import type { Row } from "./query-rows.js";

const ROWS_PER_STEP = 50;
const CHARACTERS_PER_STEP = 256 * 1024;

/** Decodes the rows that are settled, and returns the provisional ones. */
export function markProvisional(context: Context, rows: readonly Row[]): Row[] {
  if (!context.codec.hasSchema && context.codec.version === 0) return [];
  return rows.filter((row) => {
    const { text, id, data } = row;
    row.isReturned = true;
    row.data = undefined;
    try {
      row.record = decodeIfSettled(context, text, id, data);
      return row.record === undefined;
    } catch {
      // `decodeRow` fails in the same way, if the query gets as far as this row.
      return false;
    }
  });
}

/**
 * Brings the rows' records up to date, and gives each row its newly stored text.
 * @returns whether the page is still valid. It is not if a record has changed since the page was
 *   read, or if a generated value has moved a record within the index.
 */
export async function storeRows(
  { context, scope, target }: Querying,
  plan: QueryPlan,
  rows: readonly Row[],
): Promise<boolean> {
  let holds = true;
  for (const step of stepsOf(rows)) {
    const ids = step.map(({ id }) => id);
    const [before, after] = await storeGenerated(context, scope, ids, plan.options);
    for (const [at, row] of step.entries()) {
      const text = after[at];
      if (text === row.text) continue;
      const isOwn = before[at] === row.text && text !== undefined;
      if (isOwn && isInPlace(context, target, row, dataOf(text))) row.text = text;
      else holds = false;
    }
  }
  return holds;
}

/**
 * As `storeRows`, for the rows of a long snapshot. Others may change a record meanwhile, as a running
 * migration does. Its row then keeps the snapshot's fields, and takes the stored generated values.
 * @returns false if a generated value has moved a record within the index
 */
export async function settleRows(
  { context, scope, target }: Querying,
  plan: QueryPlan,
  rows: readonly Row[],
): Promise<boolean> {
  let holds = true;
  const settle = async (row: Row): Promise<void> => {
    try {
      row.record = await readRecord(context, scope, row, plan.options);
      if (!isInPlace(context, target, row, context.codec.toData(row.record))) holds = false;
    } catch (error) {
      // The query reports an unreadable record when it decodes the row.
      if (!isCollectionError(error, "COLLECTION_DECODE_FAILED")) throw error;
    }
  };
  for (const step of stepsOf(markProvisional(context, rows))) await Promise.all(step.map(settle));
  return holds;
}

function isInPlace(context: Context, target: QueryTarget, row: Row, data: unknown): boolean {
  const index = context.definitions.last?.indexes.find(
    ({ stored }) => stored.name === target.index?.name,
  );
  return index?.entriesOfStored(data, row.id).includes(index.prefix + row.position) ?? true;
}

function* stepsOf(rows: readonly Row[]): Generator<Row[]> {
  let [step, characters]: [Row[], number] = [[], 0];
  for (const row of rows) {
    characters += row.text.length;
    if (step.push(row) < ROWS_PER_STEP && characters < CHARACTERS_PER_STEP) continue;
    yield step;
    [step, characters] = [[], 0];
  }
  if (step.length > 0) yield step;
}
