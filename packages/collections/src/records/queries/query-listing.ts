/**
 * Lists the keys of a query without their records. Deletions use this, and read the records
 * themselves.
 */
import { scanAndFetchOf, type TransactionRange } from "@titan/kv-common";
import type { Definition } from "../../format/definition.js";
import { readDefinition, type TextTransaction, textOf } from "../context/context.js";
import { ownReasons } from "../context/markers.js";
import { inOwnLine, type Listed } from "../context/scopes.js";
import { entriesWith, type FindPending } from "../plans/pending-entries.js";
import type { Querying } from "../plans/query-plan.js";
import type { Source } from "./query-rows.js";

export function listRange(
  { context, scope, target }: Querying,
  { plan, index }: Source,
  range: TransactionRange,
): Promise<Listed[]> {
  const { store, layout, definitions } = context;
  const { options } = plan;
  if (!index || ownReasons(context, (definitions.last as Definition).stored).length === 0)
    return scope.scan(range, options, !index);
  // A write by an older program can remove a record from the index and leave only a marker, which
  // flags the record as outdated. So the index and the markers have to be read in one snapshot.
  const inSnapshot = async (tx: TextTransaction, findPending?: FindPending): Promise<Listed[]> => {
    await readDefinition(context, tx);
    const entries = entriesWith(
      await findPending?.(tx, index),
      tx.view({ values: "bytes" }),
      range,
    );
    const found: Listed[] = [];
    for await (const { key, value } of entries)
      found.push({ key: textOf(key), value: textOf(value) });
    return found;
  };
  return target.whenCurrent(scope, plan, async (findPending) => {
    const call = scope.isShared || findPending ? undefined : scanAndFetchOf(store);
    const { limit = 0, ...bounds } = range;
    const request = {
      keys: [layout.definitionKey],
      range: bounds,
      limit,
      maxBytes: 0,
      fetchPrefix: undefined,
    };
    const page = (await call?.(request, inOwnLine(layout, options)))?.page;
    if (page === undefined || (page.hasMore && page.rows.length < limit))
      return scope.snapshot((tx) => inSnapshot(tx, findPending), options);
    definitions.parse(page.values[0]);
    return [...page.rows];
  });
}
