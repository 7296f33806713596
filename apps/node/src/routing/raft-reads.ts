/** Gets and scans of Raft keyspaces, at the requested consistency. */

import { KvError } from "../model/kv/kv-error.js";
import type { KvLimits } from "../model/kv/limits.js";
import { noMemory } from "../model/memory-budget.js";
import { endOf, type SharedEnd } from "../model/waiting.js";
import type { Freshness } from "../shard/shard-replica.js";
import type { RoutingDeps } from "./attempts.js";
import { GetBatcher } from "./get-batcher.js";
import { type FetchPage, mergeScan } from "./merged-scan.js";
import type { ReadLevel, Replication } from "./replication.js";
import { toShardRange } from "./scan-range.js";
import type { ShardRequests } from "./shard-requests.js";
import type { ShardTable } from "./shard-table.js";

/** A scan holds at most about this many bytes of pages for all shards together. */
const SCAN_BYTES = 4 * 1024 * 1024;
const MIN_PAGE_BYTES = 2 * 1024;
const MIN_PAGE_KEYS = 16;
const FIRST_KEY = { maxKeys: 1, maxBytes: MIN_PAGE_BYTES, keysOnly: true };

interface RaftReadsDeps extends Pick<RoutingDeps, "view" | "clock"> {
  readonly table: ShardTable;
  readonly requests: ShardRequests;
}

export function raftReads(
  { table, requests, view, clock }: RaftReadsDeps,
  kvLimits: KvLimits,
): Pick<Replication, "get" | "scan"> {
  const gets = new GetBatcher((call, scope) => requests.read(call, scope), { view, clock });
  return {
    async get(keyspace, key, level, limits) {
      const shard = table.shardOf(key);
      if (level.consistency === "stale") {
        const freshness = freshnessOf(level, shard);
        const call = { shard, keyspace, keys: [key], freshness };
        const [entry] = await requests.read(call, limits);
        if (entry === undefined) throw noMemory();
        return { shard, ...entry };
      }
      const read = await gets.get(shard, keyspace, key, limits);
      checkAtLeast(level, shard, read.shardRevision);
      const { entry, nowMs, shardRevision } = read;
      return { entry, nowMs, shardRevision, shard };
    },

    /** Each shard's part of a page comes from one state of that shard. */
    scan(request, level, limits) {
      const { scanPageKeys, scanPageBytes, scanBytes = SCAN_BYTES } = kvLimits;
      const pageKeys =
        request.pageSize > 0 ? Math.min(request.pageSize, scanPageKeys) : scanPageKeys;
      const asked = table.shardsOf(request);
      const shards = asked.length;
      const wanted = request.limit > 0 ? Math.min(pageKeys, request.limit) : pageKeys;
      // Keys spread evenly over shards, so a little more than a share avoids most second calls.
      const share = shards === 1 ? wanted : Math.ceil((wanted / shards) * 1.5) + MIN_PAGE_KEYS;
      const shardBytes = Math.min(scanPageBytes, Math.min(SCAN_BYTES, scanBytes) / shards);
      const whole = {
        // One key more than is asked for shows whether any is left.
        maxKeys: Math.min(share, wanted + 1),
        maxBytes: Math.max(MIN_PAGE_BYTES, Math.ceil(shardBytes)),
        keysOnly: request.keysOnly,
      };
      const end = endOf(limits.signal);
      const { signal } = end;
      const fetchers = asked.map((shard): FetchPage => {
        const freshness = freshnessOf(level, shard);
        return async (range, { memory, isPeek = false }) => {
          const page = isPeek ? FIRST_KEY : whole;
          const pageLimits = { timeoutMs: limits.timeoutMs, signal, trace: limits.trace, memory };
          const fetched = await requests.scan({ shard, range, page, freshness }, pageLimits);
          checkAtLeast(level, shard, fetched.shardRevision);
          return fetched;
        };
      });
      const size = { limit: request.limit, pageKeys, pageBytes: scanPageBytes };
      return endedWith(mergeScan(toShardRange(request), fetchers, size, limits), end);
    },
  };
}

function freshnessOf(level: ReadLevel, shard: number): Freshness {
  if (level.consistency === "linearizable") return { type: "linearizable" };
  const atLeast = level.atLeast.get(shard) ?? 0;
  return { type: "stale", maxStalenessMs: level.maxStalenessMs, atLeast };
}

/** A linearizable read includes every revision that has been acknowledged. */
function checkAtLeast({ atLeast }: ReadLevel, shard: number, revision: number): void {
  const asked = atLeast.get(shard);
  if (asked === undefined || asked <= revision) return;
  throw new KvError({
    code: "TOO_STALE",
    message: `shard ${shard} is at revision ${revision}, but the read requires ${asked}`,
  });
}

/** Cancels the fetches when the consumer stops reading. */
async function* endedWith<Page>(
  pages: AsyncGenerator<Page, void, undefined>,
  end: SharedEnd,
): AsyncGenerator<Page, void, undefined> {
  try {
    yield* pages;
  } finally {
    end.abort();
  }
}
