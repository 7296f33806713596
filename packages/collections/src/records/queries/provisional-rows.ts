/**
 * Stores the provisional records of a page before the page is returned. A record is *provisional*
 * if reading it may generate a value that is not stored yet; see `writes/generated-values.ts`.
 */
import { dataOf } from "../../format/layout.js";
import type { Context } from "../context/context.js";
import type { Querying, QueryPlan } from "../plans/query-plan.js";
import { decodeIfSettled, storeGenerated } from "../writes/generated-values.js";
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
  const index = context.definitions.last?.indexes.find(
    ({ stored }) => stored.name === target.index?.name,
  );
  const isInPlace = ({ id, position }: Row, text: string): boolean =>
    index?.entriesOfStored(dataOf(text), id).includes(index.prefix + position) ?? true;
  let holds = true;
  for (const step of stepsOf(rows)) {
    const ids = step.map(({ id }) => id);
    const [before, after] = await storeGenerated(context, scope, ids, plan.options);
    for (const [at, row] of step.entries()) {
      const text = after[at];
      if (text === row.text) continue;
      if (before[at] !== row.text || text === undefined || !isInPlace(row, text)) holds = false;
      else row.text = text;
    }
  }
  return holds;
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
