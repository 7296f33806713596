/** What a read's level asks of one shard. */

import { KvError } from "../model/kv/kv-error.js";
import type { Freshness } from "../shard/shard-replica.js";
import type { ReadLevel } from "./replication.js";

export function freshnessOf(level: ReadLevel, shard: number): Freshness {
  if (level.consistency === "linearizable") return { type: "linearizable" };
  const atLeast = level.atLeast.get(shard) ?? 0;
  return { type: "stale", maxStalenessMs: level.maxStalenessMs, atLeast };
}

/** A linearizable read includes every revision that has been acknowledged. */
export function checkAtLeast({ atLeast }: ReadLevel, shard: number, revision: number): void {
  const asked = atLeast.get(shard);
  if (asked === undefined || asked <= revision) return;
  throw new KvError({
    code: "TOO_STALE",
    message: `shard ${shard} is at revision ${revision}, but the read requires ${asked}`,
  });
}
