/** Reads one page from several of this node's replicas, merging them row by row. */

import { traced } from "../model/call-trace.js";
import type { MemoryBudget } from "../model/memory-budget.js";
import { checkScope, type RequestScope, unlessCancelled } from "../model/request-scope.js";
import { coveredBy } from "../shard/locked-reads.js";
import type {
  Freshness,
  RowCursor,
  RowScanRequest,
  RowSource,
  TimedEntry,
} from "../shard/shard-replica.js";
import { storeRange } from "../shard/state/buffered-store.js";
import type { GroupAnswer, GroupCall } from "./group-bodies.js";
import { enqueue } from "./key-order.js";
import { ENTRY_OVERHEAD_BYTES } from "./merged-scan.js";
import { SharedBarriers } from "./shared-barriers.js";

const DECLINED: GroupAnswer = { type: "declined", isLarge: false };
/** After this many rows or bytes, it yields to the event loop. */
const SLICE_ROWS = 1024;
const SLICE_BYTES = 512 * 1024;

type GroupRead = GroupCall & Pick<RowScanRequest, "skipsRecords">;

interface Replicas {
  replica(shard: number): { readonly rows?: RowSource | undefined } | undefined;
}

export class GroupReader {
  readonly #view: Replicas;
  readonly #barriers = new SharedBarriers();

  constructor(view: Replicas) {
    this.#view = view;
  }

  /**
   * Reads one merged page. Each shard's rows come from a single state of that shard.
   * @param budget is notified of a large value that was read and dropped
   * @throws KvError if a read barrier fails
   */
  async read(call: GroupRead, scope: RequestScope, budget?: MemoryBudget): Promise<GroupAnswer> {
    const replicas: RowSource[] = [];
    for (const { shard } of call.shards) {
      const rows = this.#view.replica(shard)?.rows;
      if (rows === undefined) return DECLINED;
      replicas.push(rows);
    }
    const [first] = call.shards;
    if (first === undefined) return DECLINED;
    checkScope(scope);
    const confirmed = call.isConfirmed
      ? []
      : await traced(scope, "raft.read", first.shard, this.#confirm(call, replicas, scope));
    const step = scope.trace?.begin("store.read", first.shard);
    const merge = new RowMerge(call, budget);
    try {
      if (!merge.open(replicas, confirmed)) return merge.refusal;
      for (let answer = merge.readSlice(); ; answer = merge.readSlice()) {
        if (answer !== undefined) return answer;
        await replicas[0]?.pause();
        checkScope(scope);
      }
    } catch {
      // The caller then scans each shard separately, which reports damage and tries other replicas.
      return DECLINED;
    } finally {
      merge.close();
      step?.end();
    }
  }

  #confirm(call: GroupCall, replicas: readonly RowSource[], scope: RequestScope) {
    const revisions = call.isStale
      ? Promise.all(replicas.map((rows, at) => rows.confirm(freshnessOf(call, at), scope)))
      : this.#barriers.join(replicas, scope.timeoutMs);
    return unlessCancelled(revisions, scope, "not-applied");
  }
}

function freshnessOf({ isStale, maxStalenessMs, shards }: GroupCall, at: number): Freshness {
  const { generation = 0, atLeast = 0 } = shards[at] ?? {};
  if (!isStale) return { type: "linearizable", generation };
  return { type: "stale", maxStalenessMs, atLeast, generation };
}

/** Builds one page. It reads one row of each shard beyond those that it returns. */
class RowMerge {
  /** The answer once a step has failed. */
  refusal: GroupAnswer = DECLINED;
  readonly #call: GroupRead;
  readonly #budget: MemoryBudget | undefined;
  readonly #scans: RowCursor[] = [];
  readonly #queue: RowCursor[] = [];
  readonly #entries: TimedEntry[] = [];
  #bytes = 0;
  #sliceBytes = 0;

  constructor(call: GroupRead, budget: MemoryBudget | undefined) {
    this.#call = call;
    this.#budget = budget;
  }

  /** @param confirmed the revisions at which the barriers were passed, perhaps some time ago */
  open(replicas: readonly RowSource[], confirmed: readonly number[]): boolean {
    const call = this.#call;
    const { range, keysOnly, skipsRecords } = call;
    const stored = storeRange(range);
    return replicas.every((rows, at) => {
      const freshness = freshnessOf(call, at);
      const scan = rows.open({ range, storeRange: stored, keysOnly, skipsRecords, freshness });
      this.#scans.push(scan);
      const atLeast = Math.max(confirmed[at] ?? 0, call.shards[at]?.atLeast ?? 0);
      return scan.revision >= atLeast && this.#step(scan);
    });
  }

  /** @returns undefined if the page needs another slice */
  readSlice(): GroupAnswer | undefined {
    const { maxKeys, maxBytes } = this.#call;
    const entries = this.#entries;
    for (let rows = 0; rows < SLICE_ROWS && this.#sliceBytes < SLICE_BYTES; rows += 1) {
      const isFull = entries.length > 0 && (entries.length >= maxKeys || this.#bytes >= maxBytes);
      const scan = isFull ? undefined : this.#queue.pop();
      if (scan === undefined) return this.#finish();
      const entry = scan.entry as TimedEntry;
      entries.push(entry);
      this.#bytes += entry.key.length + entry.value.length + ENTRY_OVERHEAD_BYTES;
      if (!this.#step(scan)) return this.refusal;
    }
    this.#sliceBytes = 0;
    return undefined;
  }

  close(): void {
    for (const scan of this.#scans) scan.close();
  }

  #step(scan: RowCursor): boolean {
    const bytes = scan.step();
    if (bytes === undefined) return false;
    if ((scan.entry?.value.length ?? 0) > this.#call.maxValueBytes) {
      this.#budget?.onTaken?.(bytes);
      this.refusal = { type: "declined", isLarge: true };
      return false;
    }
    this.#sliceBytes += bytes;
    enqueue(this.#queue, scan, this.#call.range.reverse);
    return true;
  }

  #finish(): GroupAnswer {
    const entries = this.#entries;
    const isMore = this.#queue.length > 0;
    const covered = coveredBy({ entries, isMore }, this.#call.range);
    if (!this.#scans.every((scan) => scan.isSettled(covered))) return DECLINED;
    const revisions = this.#scans.map(({ revision }) => revision);
    return { type: "page", revisions, isMore, entries };
  }
}
