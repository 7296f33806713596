/**
 * Serves one node's share of a *scan and fetch*, a consistent read of a page and of the keys that its
 * values refer to (`remote-fetch.ts`). The first step scans, and the second validates the scan and
 * reads those keys. This file also defines the peer calls for both (docs/formats/peer-calls.md).
 */

import { traced } from "../../model/call-trace.js";
import {
  flag,
  list,
  sizedBytes,
  struct,
  text,
  trailing,
  union,
  type ValueOf,
  varint,
} from "../../model/layout.js";
import { takeMemory } from "../../model/memory-budget.js";
import { type RequestScope, unlessCancelled } from "../../model/request-scope.js";
import { peerCall } from "../../peer/peer-call.js";
import { OPTIONAL_ENTRY, RANGE, REVISION } from "../../shard/commands/fields.js";
import { keysFootprint } from "../../shard/commands/footprints.js";
import type { CurrentRows, ReadEntry } from "../../shard/shard-replica.js";
import { spanOf } from "../../shard/state/lock-index.js";
import { GROUP_ANSWER, type GroupAnswer } from "../group-bodies.js";
import { GroupReader } from "../group-reader.js";
import type { ClusterView } from "../shard-routes.js";
import { SharedBarriers } from "../shared-barriers.js";
import { MAX_SCANNED_VALUE_BYTES } from "./fetch-query.js";

const SCAN_STEP = struct({
  shards: list(struct({ shard: varint, generation: varint }), 2),
  range: RANGE,
  maxKeys: varint,
  maxBytes: varint,
  keysOnly: flag,
});
export type ScanStep = ValueOf<typeof SCAN_STEP>;

const FETCH_STEP = struct({
  /** `revision` is the one at which the shard was scanned. */
  shards: list(struct({ shard: varint, generation: varint, revision: varint }), 3),
  /** The part of the scanned range that the page depends on. */
  range: RANGE,
  keys: list(struct({ shard: varint, key: sizedBytes }), 2),
  /** No further key is read once the values exceed this size. */
  maxBytes: varint,
  /** For a selection: the sorted spans of store keys that the page depends on, instead of `range`. */
  spans: trailing(list(struct({ from: text, to: text }), 2)),
});
export type FetchStep = ValueOf<typeof FETCH_STEP>;

const READ = struct({ nowMs: varint, shardRevision: REVISION, entry: OPTIONAL_ENTRY });
const FETCH_ANSWER = union(
  [
    [1, { type: "values", reads: list(READ, 3) }],
    // Something has changed since the scan. Another attempt may succeed.
    [2, { type: "changed" }],
    [3, { type: "declined" }],
  ],
  (type) => `unknown answer type ${type}`,
);
export type FetchAnswer = ValueOf<typeof FETCH_ANSWER>;

export const SCAN_PAGE = peerCall(28, "scanPage", "monitored", SCAN_STEP, GROUP_ANSWER);
export const FETCH_PAGE = peerCall(29, "fetchPage", "monitored", FETCH_STEP, FETCH_ANSWER);

export class FetchSteps {
  readonly #view: Pick<ClusterView, "replica">;
  readonly #groups: GroupReader;
  readonly #barriers = new SharedBarriers();

  constructor(view: Pick<ClusterView, "replica">) {
    this.#view = view;
    this.#groups = new GroupReader(view);
  }

  /** Reads whatever the replicas have applied. It leaves barriers and locks to {@link fetch}. */
  scan(step: ScanStep, scope: RequestScope): Promise<GroupAnswer> {
    const call = {
      ...step,
      shards: step.shards.map((one) => ({ ...one, atLeast: 0 })),
      maxValueBytes: MAX_SCANNED_VALUE_BYTES,
      skipsRecords: step.keysOnly,
      isStale: true,
      maxStalenessMs: 0,
      isConfirmed: true,
    };
    return this.#groups.read(call, scope);
  }

  /** Passes the read barriers, and reads the keys if they and the range are as they were at the scan. */
  async fetch(step: FetchStep, scope: RequestScope): Promise<FetchAnswer> {
    const { shards, range } = step;
    const replicas = new Map<number, CurrentRows>();
    for (const { shard } of shards) {
      const rows = this.#view.replica(shard)?.rows;
      if (rows === undefined) return { type: "declined" };
      replicas.set(shard, rows);
    }
    const firstShard = shards[0]?.shard ?? 0;
    const barriers = this.#barriers.join([...replicas.values()], scope.timeoutMs);
    const passing = unlessCancelled(barriers, scope, "not-applied");
    const confirmed = await traced(scope, "raft.read", firstShard, passing);
    const keys = step.keys.map(({ key }) => key);
    const footprint = {
      ...keysFootprint(range.keyspace, keys, false),
      spans: step.spans ?? [spanOf(range)],
    };
    const reading = scope.trace?.begin("store.read", firstShard);
    try {
      const isUnchanged = shards.every(({ shard, generation, revision }, at) => {
        const rows = replicas.get(shard) as CurrentRows;
        const isCurrent = rows.revision >= Math.max(revision, confirmed[at] as number);
        return isCurrent && rows.isUnchanged(footprint, revision, generation);
      });
      if (isUnchanged) return readValues(step, replicas, scope);
    } finally {
      reading?.end();
    }
    // Wait for any locks, since they would make the next attempt fail too.
    await Promise.all([...replicas.values()].map((rows) => rows.awaitLocks(footprint, scope)));
    return { type: "changed" };
  }
}

function readValues(
  { range, keys, maxBytes }: FetchStep,
  replicas: ReadonlyMap<number, CurrentRows>,
  { memory }: RequestScope,
): FetchAnswer {
  const reads: ReadEntry[] = [];
  let bytes = 0;
  for (const { shard, key } of keys) {
    if (bytes > maxBytes) break;
    const read = replicas.get(shard)?.get(range.keyspace, key);
    if (read === undefined) return { type: "declined" };
    reads.push(read);
    bytes += read.entry?.value.length ?? 0;
  }
  takeMemory(memory, bytes);
  return { type: "values", reads };
}
