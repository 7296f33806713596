/**
 * Lets the store or the nodes count the keys of a query, within the query's snapshot.
 *
 * The keys then need not be transferred. Only the first one may be read, for `checkBounds`.
 */
import { COUNT, type Counting, KEYS_ONLY, ONLY_PREFIX, type RunOptions } from "@titan/kv-common";
import { compareKeys, SEPARATOR } from "../../format/key-values.js";
import type { RecordOptions } from "../../model/api.js";
import { type Context, type TextTransaction, textOf } from "../context/context.js";
import { entriesWith } from "../plans/pending-entries.js";
import { isInRange } from "../plans/query-plan.js";
import { type Source, storedRange } from "./query-rows.js";

interface StoreCount {
  readonly count: number;
  /** The positions that `checkBounds` needs. */
  readonly ends: (string | undefined)[];
}

/** The options with which a cluster takes its snapshot only on the shard of the collection's tag. */
export function withinCollection({ layout }: Context, options: RecordOptions): RunOptions {
  // Collections without a tag need all shards, so they can share their snapshots.
  if (!layout.name.startsWith("{")) return options;
  return { ...options, [ONLY_PREFIX]: layout.name + SEPARATOR };
}

/** @returns undefined if the transaction cannot count, so that the caller has to list the keys */
export async function countInStore(
  source: Source,
  tx: TextTransaction & Counting,
): Promise<StoreCount | undefined> {
  const { plan, pending } = source;
  const { after, limit = Number.POSITIVE_INFINITY } = plan;
  const stored = await tx[COUNT]?.(
    storedRange(source, after, limit + (pending?.removed.size ?? 0)),
  );
  if (stored === undefined) return undefined;
  const count = Math.min(limit, stored + (await pendingChange(source, tx)));
  if (count === 0) return { count, ends: [] };
  // `checkBounds` needs a key only to examine dates. Otherwise it asks whether there is a match.
  return { count, ends: [plan.type === "#s:" ? await firstOf(source, tx) : plan.from] };
}

/**
 * Returns the change in the count that will result from migrating the records that older programs
 * have written.
 */
async function pendingChange(
  { context, plan, start, pending }: Source,
  tx: TextTransaction,
): Promise<number> {
  if (pending === undefined) return 0;
  const { after, reverse } = plan;
  const isCounted = (key: string): boolean => {
    const position = key.slice(start.length);
    if (!isInRange(plan, position)) return false;
    return after === undefined || compareKeys(position, after) * (reverse ? -1 : 1) > 0;
  };
  const added = [...pending.added.keys()].filter(isCounted);
  const replaced = new Set([...added, ...[...pending.removed].filter(isCounted)]);
  const values = await context.keyLimit.read(tx, [...replaced]);
  return added.length - values.filter((value) => value !== undefined).length;
}

/** The first position of the query's range. */
async function firstOf(source: Source, tx: TextTransaction): Promise<string | undefined> {
  const { plan, start, pending } = source;
  const range = { ...storedRange(source, plan.after, 1), [KEYS_ONLY]: true };
  for await (const { key } of entriesWith(pending, tx.view({ values: "bytes" }), range))
    return textOf(key).slice(start.length);
  return undefined;
}
