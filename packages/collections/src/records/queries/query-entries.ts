/**
 * Lists, skips and counts the entries of a query within a transaction. A snapshot merges the ranges
 * of `anyOf` and `allOf` itself, if it can. Otherwise they are merged here, from a scan of each.
 */
import {
  FETCH,
  type FetchedPage,
  type FetchRequest,
  KEYS_ONLY,
  type Key,
  type KeySelection,
  type Probe,
  type Probed,
  selectKeys,
} from "@titan/kv-common";
import { AFTER_PARTS, compareKeys } from "../../format/key-values.js";
import { type TextTransaction, textOf, yieldToEventLoop } from "../context/context.js";
import { selectionOf } from "../plans/merged-plans.js";
import { entriesWith } from "../plans/pending-entries.js";
import { type Source, storedRange } from "./query-rows.js";

/** No store returns more rows in one call. */
export const MAX_ROWS = 1000;
/** A client limits how many scans may be open. */
const SCANS_AT_ONCE = 32;
/** The most merged entries that one request skips. A node declines one that takes too long. */
const ENTRIES_PER_STEP = 131_072;

type Listed = { readonly key: Key; readonly value: Key };
type SelectedPage = Pick<FetchedPage, "rows" | "hasMore" | "skipped">;

/** Up to `count` entries after the position `after`. A value that is not text fails only as "text". */
export function entriesOf(
  source: Source,
  tx: TextTransaction,
  after: string | undefined,
  count: number,
  values: "text" | "bytes" | "none",
): AsyncIterable<Listed> {
  if (source.plan.merge !== undefined) return merged(source, tx, after, count, values === "none");
  const range = storedRange(source, after, count);
  if (values === "text") return entriesWith(source.pending, tx, range);
  const hint = values === "none" && { [KEYS_ONLY]: true };
  return entriesWith(source.pending, tx.view({ values: "bytes" }), { ...range, ...hint });
}

async function* merged(
  source: Source,
  tx: TextTransaction,
  from: string | undefined,
  count: number,
  keysOnly: boolean,
): AsyncGenerator<Listed> {
  const { plan, start } = source;
  for (let [after, left] = [from, count]; left > 0;) {
    const selection = selectionOf(plan, start, after, 0);
    const { rows, hasMore } = await selectIn(
      source,
      tx,
      selection,
      Math.min(left, MAX_ROWS),
      keysOnly,
    );
    yield* rows;
    if (!hasMore) return;
    after = rows.at(-1)?.key.slice(start.length);
    left -= rows.length;
  }
}

/** @returns the position of the last entry that the offset leaves out, or undefined if there are fewer */
export async function skipEntries(
  source: Source,
  tx: TextTransaction,
): Promise<string | undefined> {
  const { plan } = source;
  const step = plan.merge === undefined ? Infinity : ENTRIES_PER_STEP;
  let after: string | undefined;
  for (let left = plan.offset; left > 0; left -= step) {
    after = (await skipStep(source, tx, after, Math.min(left, step))).last;
    if (after === undefined) break;
  }
  return after;
}

/** Counts the merged entries after the plan's cursor, up to its limit. */
export async function countMerged(source: Source, tx: TextTransaction): Promise<number> {
  const { plan, start } = source;
  const { limit = Infinity } = plan;
  let [after, count] = [plan.after, 0];
  // Without repeats, the ranges are counted one by one, which is much quicker than merging them.
  while (plan.merge?.match !== "each" && limit - count > ENTRIES_PER_STEP) {
    const { skipped, last } = await skipStep(source, tx, after, ENTRIES_PER_STEP);
    count += skipped;
    if (last === undefined) return count;
    after = last;
  }
  const selection = selectionOf(plan, start, after, limit - count, true);
  return count + ((await selectIn(source, tx, selection, 1, true)).skipped ?? 0);
}

/** Skips `count` entries. `last` is the position of the last one, or undefined if there are fewer. */
async function skipStep(
  source: Source,
  tx: TextTransaction,
  after: string | undefined,
  count: number,
): Promise<{ readonly skipped: number; readonly last: string | undefined }> {
  const { plan, start } = source;
  const selection = selectionOf(plan, start, after, count - 1);
  const { rows, skipped = 0 } = await selectIn(source, tx, selection, 1, true);
  return { skipped: skipped + rows.length, last: rows[0]?.key.slice(start.length) };
}

/** The range of a request with a selection, for which a cluster checks permissions. */
export function rangeAround(
  { plan, start }: Pick<Source, "plan" | "start">,
  after: string | undefined,
): FetchRequest["range"] {
  const { merge, reverse } = plan;
  if (merge === undefined) return storedRange({ start, plan }, after, Infinity);
  return { gte: start, lt: start + AFTER_PARTS, reverse };
}

async function selectIn(
  source: Source,
  tx: TextTransaction,
  selection: KeySelection,
  limit: number,
  keysOnly: boolean,
): Promise<SelectedPage> {
  const range = rangeAround(source, undefined);
  const request = {
    keys: [],
    range,
    selection,
    limit,
    maxBytes: 0,
    fetchPrefix: undefined,
    keysOnly,
  };
  const page = source.pending === undefined ? await tx[FETCH]?.(request) : undefined;
  return page ?? selectByScans(source, tx, selection, limit, keysOnly);
}

async function selectByScans(
  { plan: { reverse }, pending }: Source,
  tx: TextTransaction,
  selection: KeySelection,
  limit: number,
  keysOnly: boolean,
): Promise<SelectedPage> {
  const bytes = tx.view({ values: "bytes" });
  const hint = keysOnly && { [KEYS_ONLY]: true };
  const values = new Map<string, Key>();
  const scan = async ({ head, from, to, limit: most, passes }: Probe): Promise<Probed> => {
    const range = { gte: head + from, lt: head + to, reverse, limit: most };
    const tails: string[] = [];
    let count = 0;
    for await (const { key, value } of entriesWith(pending, bytes, { ...range, ...hint })) {
      if (++count < most && passes) continue;
      tails.push(textOf(key).slice(head.length));
      if (!keysOnly) values.set(textOf(key), value);
    }
    return { count, tails };
  };
  let unpaused = 0;
  const answer = async (probes: readonly Probe[]): Promise<Probed[]> => {
    if (probes.length === 0) await yieldToEventLoop();
    const answers: Probed[] = [];
    for (let at = 0; at < probes.length; at += SCANS_AT_ONCE) {
      const some = await Promise.all(probes.slice(at, at + SCANS_AT_ONCE).map(scan));
      answers.push(...some);
      for (const { count } of some) unpaused += count + 1;
      if (unpaused < MAX_ROWS) continue;
      unpaused = 0;
      await yieldToEventLoop();
    }
    return answers;
  };
  const { skipped, keys } = await selectKeys(
    selection,
    { reverse, limit: limit + 1, compare: compareKeys },
    answer,
  );
  const rows = keys
    .slice(0, limit)
    .map(({ head, tail }) => ({ key: head + tail, value: textOf(values.get(head + tail) ?? "") }));
  return { rows, hasMore: keys.length > limit, skipped };
}
