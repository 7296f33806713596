/** Reads a page or a unique value in one call, if the store offers that. */
import {
  type FetchedPage,
  type FetchRequest,
  type ScanAndFetch,
  withTimeLeft,
} from "@titan/kv-common";
import type { RecordOptions } from "../model/api.js";
import { type Context, learnVersions } from "./context.js";
import { isKeyTooLarge } from "./key-limit.js";
import type { QueryPlan, QueryTarget } from "./query-plan.js";
import {
  firstOfEachRecord,
  type Rows,
  readyIndex,
  type Source,
  storedRange,
  toRows,
} from "./query-rows.js";
import { inOwnLine } from "./scopes.js";

/** No store returns more rows in one call. */
export const MAX_ROWS = 1000;

export interface Wanted {
  readonly after: string | undefined;
  readonly limit: number;
  /**
   * - `page`: `limit` rows, unless the range ends before.
   * - `part`: any number of them, for a caller that continues at `last`.
   * - `unique`: the row whose position is the plan's prefix.
   */
  readonly kind: "page" | "part" | "unique";
  /** Whether a part should be as large as one call allows. */
  readonly isLarge?: boolean;
}

/** A node sends an answer of this size through its pipeline. */
const PART_BYTES = 96 * 1024;

/** The options with which the caller has to read in a transaction instead. */
export interface Fallback {
  readonly options: RecordOptions;
}

export async function fetchRows(
  { context, target, call }: { context: Context; target: QueryTarget; call: ScanAndFetch },
  plan: QueryPlan,
  wanted: Wanted,
): Promise<Rows | Fallback> {
  const { layout, definitions } = context;
  const { options } = plan;
  const declared = target.index;
  // The index is taken from the last known definition, which the same call then confirms.
  const start = declared
    ? definitions.last?.indexes.find(({ stored }) => stored.name === declared.name)?.prefix
    : layout.recordPrefix;
  if (start === undefined) return { options };
  const { after, limit, kind } = wanted;
  const unique = kind === "unique" ? start + plan.prefix : undefined;
  const request: FetchRequest = {
    // The first key routes the call to the leader of a tag. A unique key is refused if too long.
    keys: unique === undefined ? [layout.definitionKey] : [layout.definitionKey, unique],
    range: unique ? { gte: unique, lte: unique } : storedRange({ start, plan }, after, Infinity),
    // If records repeat, only a further row tells that this is not the last page.
    limit: Math.min(plan.mayRepeat ? limit + 1 : limit, MAX_ROWS),
    maxBytes: kind === "part" && wanted.isLarge !== true ? PART_BYTES : 0,
    fetchPrefix: declared && layout.recordPrefix,
  };
  let answer: Awaited<ReturnType<ScanAndFetch>>;
  try {
    answer = await call(request, inOwnLine(layout, options));
  } catch (error) {
    // The transaction tells whether such a key is missing, or was stored under a higher limit.
    if (unique !== undefined && isKeyTooLarge(error)) return { options };
    throw error;
  }
  const { page, leftMs } = answer;
  if (!declared && page?.rows.some(({ value }) => context.codec.hasUnknownVersion(value)))
    learnVersions(context, page.values[0]);
  const index = page && declared && readyIndex(context, definitions.parse(page.values[0]), target);
  const isConfirmed = page !== undefined && (index?.prefix ?? start) === start;
  const rows = isConfirmed ? pageRows({ context, plan, index, start }, page, wanted) : undefined;
  if (rows !== undefined) return rows;
  const { timeoutMs } = options;
  return { options: timeoutMs === undefined ? options : withTimeLeft(options, timeoutMs, leftMs) };
}

/** @returns undefined if the page was cut short, and the caller needs all of it from one instant */
function pageRows(source: Source, page: FetchedPage, { limit, kind }: Wanted): Rows | undefined {
  const rows = toRows(source, firstOfEachRecord(source, page.rows));
  if (rows.length > limit) return { rows: rows.slice(0, limit), last: rows[limit - 1]?.position };
  if (!page.hasMore) return { rows, last: undefined };
  const isWhole = rows.length === limit && !source.plan.mayRepeat;
  if (!isWhole && kind !== "part") return undefined;
  return { rows, last: page.rows.at(-1)?.key.slice(source.start.length) };
}
