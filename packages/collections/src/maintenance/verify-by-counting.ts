/**
 * Proves in one scan of a snapshot that a collection has no problem.
 *
 * Suppose that 100 records should have 300 entries. If each of those exists, and the snapshot holds
 * 300 entries in all, then none is stale. So a record is read once, and not again for each of its
 * entries. Anything unexpected is left to the sweep in `verify.ts`, which explains it.
 */
import { type CallOptions, hasLocalSnapshots, type LocalSnapshot } from "@titan/kv-common";
import { SEPARATOR } from "../format/key-values.js";
import type { CheckReport } from "../model/api.js";
import { LARGEST_STEP, READ_BYTES } from "../records/context/bounded-reads.js";
import { type Context, yieldToEventLoop } from "../records/context/context.js";
import { inOwnLine } from "../records/context/scopes.js";
import type { Entry } from "../records/writes/changes.js";
import { inspectRecords } from "./checks.js";

type Counts = Pick<CheckReport, "records" | "entries">;

/** @returns undefined if the store has no local snapshots, or the collection may have a problem */
export async function verifyByCounting(
  context: Context,
  options: CallOptions,
  onProgress?: (keys: number) => void,
): Promise<Counts | undefined> {
  const { store, layout } = context;
  if (!hasLocalSnapshots(store)) return undefined;
  let snapshot: LocalSnapshot | undefined;
  try {
    // Unlike a snapshot, a transaction waits for the writes that were called before it.
    const readOnly = inOwnLine(layout, { ...options, readOnly: true, independent: true });
    await store.transaction(() => undefined, readOnly);
    snapshot = store.snapshot();
    return await count(context, snapshot, options, onProgress);
  } catch {
    // Fall back to the sweep, which needs no long-lived snapshot. If the failure has another cause,
    // the sweep fails too and reports it.
    return undefined;
  } finally {
    snapshot?.release();
  }
}

async function count(
  context: Context,
  snapshot: LocalSnapshot,
  options: CallOptions,
  onProgress?: (keys: number) => void,
): Promise<Counts | undefined> {
  const { layout, definitions } = context;
  const { stored, indexes } = definitions.parse(snapshot.getSync(layout.definitionKey));
  if (stored.dropped.length > 0 || stored.indexes.some(({ state }) => state !== "ready"))
    return undefined;
  const entryStart = layout.entryPrefix + SEPARATOR;
  const recordStart = layout.recordPrefix + SEPARATOR;
  const uniqueStarts = indexes
    .filter((index) => index.stored.unique)
    .map(({ prefix }) => prefix + SEPARATOR);
  // The entry of a unique index must have the record's ID as its value. For other entries, the key
  // ends with the ID, and the scan below checks the value.
  const exists = ({ key, id, index }: Entry): boolean =>
    index.stored.unique ? snapshot.getSync(key) === id : snapshot.hasSync(key);
  const check = { context, mode: "verify" } as const;
  const counts = { records: 0, entries: 0 };
  let expectedEntries = 0;
  let sinceYield = { keys: 0, bytes: 0 };
  const range = { ...options, prefix: layout.name + SEPARATOR };
  for (const { key, value, ttlMs } of snapshot.uncachedEntries(range)) {
    if (ttlMs !== undefined) return undefined;
    if (key.startsWith(entryStart)) {
      if (!isLastPart(value, key) && !uniqueStarts.some((start) => key.startsWith(start)))
        return undefined;
      counts.entries += 1;
    } else if (key.startsWith(recordStart)) {
      // Unlike the scan, a lookup refuses a key that was stored while `maxKeyBytes` was higher.
      if (!snapshot.hasSync(key)) return undefined;
      const { problems, expected, outdated } = inspectRecords(check, indexes, [key], [value]);
      if (problems.length > 0 || outdated.length > 0 || !expected.every(exists)) return undefined;
      counts.records += 1;
      expectedEntries += expected.length;
    }
    sinceYield.keys += 1;
    sinceYield.bytes += value.length;
    if (sinceYield.keys < LARGEST_STEP && sinceYield.bytes < READ_BYTES) continue;
    sinceYield = { keys: 0, bytes: 0 };
    onProgress?.(counts.records + counts.entries);
    await yieldToEventLoop();
  }
  return counts.entries === expectedEntries ? counts : undefined;
}

function isLastPart(value: string, key: string): boolean {
  return (
    value[0] === SEPARATOR && !value.includes(SEPARATOR, 1) && key.slice(-value.length) === value
  );
}
