/** Counts the keys of a keyspace that is about to be dropped, for the audit log. */

import { Deadline } from "../../model/request-scope.js";
import type { Timers } from "../../model/waiting.js";
import { LINEARIZABLE } from "../../routing/replication.js";
import type { Router } from "../../routing/router.js";

/** A large keyspace or a failed shard must not hold up the drop. */
const MAX_COUNT_MS = 1_000;
const NOTHING = new Uint8Array(0);
const UNBOUNDED = { prefix: NOTHING, start: NOTHING, end: NOTHING, cursor: NOTHING };
export const ALL_KEYS = { ...UNBOUNDED, keysOnly: true, reverse: false, limit: 0, pageSize: 0 };

export interface KeyCount {
  readonly keys: number;
  /** False if counting stopped early, so the keyspace may have more keys. */
  readonly isExact: boolean;
}

/**
 * Counts the keys of a keyspace. On a timeout or an error, it returns the count so far and never
 * rejects.
 */
export async function countKeys(
  { router, clock }: { readonly router: Router; readonly clock: Timers },
  name: string,
): Promise<KeyCount> {
  const deadline = new Deadline(clock, { timeoutMs: MAX_COUNT_MS });
  let keys = 0;
  try {
    const scan = { ...ALL_KEYS, keyspace: router.anyKeyspace(name).number, countOnly: true };
    for await (const { entries, count } of router.scan(scan, LINEARIZABLE, deadline.scope())) {
      keys += count ?? entries.length;
      if (deadline.leftMs <= 0) return { keys, isExact: false };
    }
    return { keys, isExact: true };
  } catch {
    return { keys, isExact: false };
  }
}
