/** Turns the rows of a query, which several views share, into a separate page for each view. */
import { isDate } from "@titan/kv-common";
import type { Page } from "../../model/api.js";
import type { Context } from "../context/context.js";
import { cursorAt, type Querying, type QueryPlan } from "../plans/query-plan.js";
import { decodeRow, type Row, type Rows } from "../queries/query-rows.js";

/** The page shares no object with the rows, so its reader may change it. */
export function toPage(
  { context, target }: Querying,
  plan: QueryPlan,
  { rows, last }: Rows,
): Page<unknown> {
  const items = rows.map((row) => {
    try {
      return decodeRow(context, row);
    } finally {
      row.data = undefined;
    }
  });
  return { items, cursor: last && cursorAt(target, plan, last) };
}

/**
 * Whether two results would show the same page. Differing texts are decoded and compared, because
 * they can give equal records, as after a migration or with a field that the schema strips.
 */
export function isSamePage({ codec }: Context, before: Rows, after: Rows): boolean {
  if (before.last !== after.last || before.rows.length !== after.rows.length) return false;
  return before.rows.every(({ id, text }, at) => {
    const row = after.rows[at] as Row;
    if (row.id !== id) return false;
    return row.text === text || isSameValue(codec.decode(text, id), codec.decode(row.text, id));
  });
}

/** A schema may return cycles, so values that are nested more deeply count as different. */
const MAX_DEPTH = 64;

/**
 * Compares values deeply. Two instances of a class other than `Date` count as different, since
 * their state may be private.
 */
function isSameValue(a: unknown, b: unknown, depth: number = 0): boolean {
  if (Object.is(a, b)) return true;
  if (isDate(a) && isDate(b)) return a.getTime() === b.getTime();
  if (!isPlain(a) || !isPlain(b) || depth === MAX_DEPTH) return false;
  const names = Object.keys(a);
  if (Array.isArray(a) !== Array.isArray(b) || names.length !== Object.keys(b).length) return false;
  return names.every((name) => Object.hasOwn(b, name) && isSameValue(a[name], b[name], depth + 1));
}

function isPlain(value: unknown): value is Record<string, unknown> {
  if (typeof value !== "object" || value === null) return false;
  return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;
}
