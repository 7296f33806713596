/** Upgrades the outdated records of a page before it is returned; see `writes/upgrading-reads.ts`. */
import { dataOf } from "../../format/layout.js";
import { isCollectionError } from "../../model/errors.js";
import type { Context } from "../context/context.js";
import type { Querying, QueryPlan, QueryTarget } from "../plans/query-plan.js";
import { decodeAsOf, decodeIfCurrent, storeUpgraded } from "../writes/upgrading-reads.js";
import type { Row } from "./query-rows.js";

/** Decodes the rows that are up to date, and returns the others. */
export function findOutdated(context: Context, rows: readonly Row[]): Row[] {
  if (!context.codec.hasSchema && context.codec.version === 0) return [];
  return rows.filter((row) => {
    const { data } = row;
    row.isReturned = true;
    row.data = undefined;
    try {
      row.record = decodeIfCurrent(context, row, data);
      return row.record === undefined;
    } catch {
      // `decodeRow` fails in the same way, if the query gets as far as this row.
      return false;
    }
  });
}

/**
 * Upgrades the rows' records, and gives each row its newly stored text.
 * @returns whether the page is still valid. It is not if a record has changed since the page was
 *   read, or if a generated value has moved a record within the index.
 */
export async function storeRows(
  { context, scope, target }: Querying,
  plan: QueryPlan,
  rows: readonly Row[],
): Promise<boolean> {
  let holds = true;
  const outcomes = await storeUpgraded(context, scope, rows, plan.options);
  for (const [at, { before, after }] of outcomes.entries()) {
    const row = rows[at] as Row;
    if (after === row.text) continue;
    const isOwn = before === row.text && after !== undefined;
    if (isOwn && isInPlace(context, target, row, () => dataOf(after))) row.text = after;
    else holds = false;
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
  all: readonly Row[],
): Promise<boolean> {
  let holds = true;
  const rows = findOutdated(context, all);
  for (const [at, outcome] of (await storeUpgraded(context, scope, rows, plan.options)).entries()) {
    const row = rows[at] as Row;
    try {
      row.record = decodeAsOf(context, row, outcome);
      if (outcome.after === row.text) continue;
      if (!isInPlace(context, target, row, () => context.codec.toData(row.record))) holds = false;
    } catch (error) {
      // The query reports an unreadable record when it decodes the row.
      if (!isCollectionError(error, "COLLECTION_DECODE_FAILED")) throw error;
    }
  }
  return holds;
}

function isInPlace(context: Context, target: QueryTarget, row: Row, data: () => unknown): boolean {
  const index = context.definitions.last?.indexes.find(
    ({ stored }) => stored.name === target.index?.name,
  );
  return index?.entriesOfStored(data(), row.id).includes(index.prefix + row.position) ?? true;
}
