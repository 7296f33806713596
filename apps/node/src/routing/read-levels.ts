/** Converts a read's consistency level into the requirements for one shard. */

import { KvError } from "../model/kv/kv-error.js";
import type { ShardLayout } from "../model/map/shard-layout.js";
import type { Freshness } from "../shard/shard-replica.js";
import type { ReadLevel } from "./replication.js";

export function freshnessOf(level: ReadLevel, shard: number, layout: ShardLayout): Freshness {
  const generation = layout.generationOf(shard);
  if (level.consistency === "linearizable") return { type: "linearizable", generation };
  const atLeast = level.atLeast.get(shard) ?? 0;
  return { type: "stale", maxStalenessMs: level.maxStalenessMs, atLeast, generation };
}

/**
 * Throws `TOO_STALE` if the read requires a later revision than the shard has. A linearizable read
 * already includes every acknowledged revision.
 */
export function checkAtLeast({ atLeast }: ReadLevel, shard: number, revision: number): void {
  const asked = atLeast.get(shard);
  if (asked === undefined || asked <= revision) return;
  throw new KvError({
    code: "TOO_STALE",
    message: `shard ${shard} is at revision ${revision}, but the read requires ${asked}`,
  });
}
