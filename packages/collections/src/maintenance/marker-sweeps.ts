/**
 * Brings marked records up to date, which is called *settling* them, and notes in the definition
 * when none is left. A *marker* is a key that says that a record lacks a migration or default,
 * usually because an older program wrote it (see `records/context/markers.ts`).
 */
import type { CallOptions } from "@titan/kv-common";
import type { Definition, StoredDefinition } from "../format/definition.js";
import { SEPARATOR } from "../format/key-values.js";
import type { Problem } from "../model/api.js";
import { Memory } from "../model/memory.js";
import { type Context, readDefinition, type TextTransaction } from "../records/context/context.js";
import { ownReasons } from "../records/context/markers.js";
import { identityOf, originOf, timersOf } from "../records/context/origin.js";
import { inOwnLine } from "../records/context/scopes.js";
import { type Unmigrated, upgradeRecords } from "../records/writes/writes.js";
import { SharedSweep } from "./shared-sweep.js";
import { lastKey, sweep } from "./sweep.js";

/**
 * Receives the records that could not be updated. It must not run the application's code, since
 * other calls may be waiting for the sweep.
 */
type OnProblems = (problems: Unmigrated[]) => void;

const MAX_QUIET_QUERIES = 64;

/** How many queries in a row have found no marker, and after how many `hasMarkers` is cleared. */
const quietQueries = new Memory(() => ({ count: 0, needed: 1 }));
const sharedSweeps = new Memory(() => new SharedSweep());

/** The handles of a collection share a sweep if they have the same version and computations. */
function sharedSweepOf(context: Context, reason: string): SharedSweep {
  const { owner, name } = identityOf(context);
  const { codec, computed } = context;
  return sharedSweeps.of(owner, JSON.stringify([name, reason, codec.version, computed.all]));
}

/**
 * Brings up to date all marked records that this program can, and deletes their markers. A record
 * with a problem keeps its marker.
 * @returns whether there were markers
 */
export async function settleMarkers(
  context: Context,
  stored: StoredDefinition,
  options: CallOptions,
  onProblems?: OnProblems,
  hasDeadline: boolean = false,
): Promise<boolean> {
  let hasFound = false;
  for (const reason of ownReasons(context, stored)) {
    const markers = context.layout.markerPrefix(reason);
    const step = (tx: TextTransaction, keys: readonly string[]): Promise<Problem[]> => {
      const ids = keys.map((key) => key.slice(markers.length));
      return upgradeRecords(context, tx, ids, { settles: reason });
    };
    const job = {
      prefix: markers + SEPARATOR,
      after: undefined,
      readOnly: false,
      options,
      hasDeadline,
      step,
    };
    const shared = sharedSweepOf(context, reason);
    if (shared.isRunning) {
      // Check for markers before waiting for the running sweep. Without any there is nothing to
      // wait for, and in an outage this read fails within the call's own timeout.
      if ((await lastKey(context, job)) === undefined) continue;
      hasFound = true;
    }
    const limits = { ...options, maxWaitMs: originOf(context)?.maxWaitMs };
    await shared.run(timersOf(context), limits, async (onStep) => {
      let isComplete = true;
      for await (const { keys, problems } of sweep(context, job)) {
        hasFound = true;
        if (problems.length > 0) isComplete = false;
        onStep?.();
        // If a record is too large, the sweep itself reports the problem, without an ID. Such a step
        // has only one key, which supplies the ID.
        const record = { id: (keys[0] as string).slice(markers.length), before: undefined };
        onProblems?.(problems.map((problem) => ({ ...record, ...problem })));
      }
      return isComplete;
    });
  }
  return hasFound;
}

/**
 * Settles the markers before a query. If enough queries in a row find none, it clears `hasMarkers`,
 * so that queries need only one read again. That number doubles each time, because a change of the
 * definition makes all writes in progress run again.
 */
export async function settleForQuery(
  context: Context,
  options: CallOptions,
  onProblems: OnProblems,
): Promise<void> {
  const { stored } = context.definitions.last as Definition;
  const hasDeadline = options.timeoutMs !== undefined;
  const hasFound = await settleMarkers(context, stored, options, onProblems, hasDeadline);
  const quiet = quietQueries.of(context.db, context.layout.name);
  quiet.count = hasFound ? 0 : quiet.count + 1;
  if (quiet.count < quiet.needed) return;
  quiet.count = 0;
  quiet.needed = Math.min(2 * quiet.needed, MAX_QUIET_QUERIES);
  await clearHasMarkers(context, options);
}

/**
 * Clears `hasMarkers` if no marker is left. It makes one attempt and ignores a failure, since only
 * the speed of queries depends on the result.
 */
export async function clearHasMarkers(context: Context, options: CallOptions): Promise<void> {
  const { store, layout, defaultTtl } = context;
  const work = async (tx: TextTransaction): Promise<void> => {
    const { stored } = await readDefinition(context, tx);
    if (stored.hasMarkers !== true) return;
    for await (const _ of tx.entries({ prefix: layout.markerPrefix(""), limit: 1 })) return;
    await defaultTtl.enforce(options);
    tx.put(layout.definitionKey, JSON.stringify({ ...stored, hasMarkers: undefined }));
  };
  const limits = inOwnLine(layout, { ...options, independent: true, maxAttempts: 1 });
  await store.transaction(work, limits).catch(() => undefined);
}
