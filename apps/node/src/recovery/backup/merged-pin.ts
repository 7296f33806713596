/**
 * Supports backup clients of earlier releases, which copy only the shards that their cluster map had,
 * even if one has split since. For such a shard, the *pin* (the frozen store view that the backup
 * reads) is *merged*: it also covers this node's replicas of the shards that were split off.
 */

import type { ClusterMap } from "../../model/map/cluster-map.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import type { KeyRange } from "../../shard/store/shard-store.js";
import { shardsChanged } from "./pin-calls.js";
import type { PinTarget, PinView, ShardSnapshot } from "./shard-pin.js";

/** Revisions are summed modulo this, so that the sums stay exact integers. */
const COMMIT_MODULUS = 2 ** 52;

/**
 * Combines the last commits of several shards into one number for their merged pin. It changes
 * whenever one of them does.
 */
export function mergeCommits(commits: readonly number[]): number {
  return commits.reduce(
    (sum, one) => ((sum % COMMIT_MODULUS) + (one % COMMIT_MODULUS)) % COMMIT_MODULUS,
  );
}

/** @returns each child that the client does not know, with the revision at which it began */
export function childrenToMerge(
  map: Pick<ClusterMap, "shards">,
  { shard, shardCount = 1, merge }: PinTarget,
  generation: number,
): Map<number, number> {
  const children = merge === true ? layoutOf(map).childrenOf(shard) : [];
  const newer = children.filter((child) => child >= shardCount && child <= generation);
  if (newer.at(-1) !== generation) throw shardsChanged();
  return new Map(newer.map((child) => [child, map.shards[child]?.origin?.revision ?? 0]));
}

/**
 * Combines the snapshots of a shard and its children into one.
 * @param all the snapshots, with the parent's first
 */
export function merged(all: readonly ShardSnapshot[], splitRevision: number): ShardSnapshot {
  const views = all.map(({ view }) => view);
  return {
    view: {
      entriesSync: (range) => mergeEntries(views, range),
      get isOpen() {
        return views.every(({ isOpen }) => isOpen);
      },
      release() {
        for (const view of views) view.release();
      },
    },
    revision: (all[0] as ShardSnapshot).revision,
    lastCommit: mergeCommits(all.map(({ lastCommit }) => lastCommit)),
    keys: all.reduce((sum, { keys }) => sum + keys, 0),
    nowMs: Math.max(...all.map(({ nowMs }) => nowMs)),
    logMs: Math.min(...all.map(({ logMs }) => logMs)),
    splitRevision,
  };
}

/** Yields the entries of all views in ascending key order. No key is in more than one view. */
function* mergeEntries(
  views: readonly PinView[],
  range: KeyRange,
): ReturnType<PinView["entriesSync"]> {
  const iterators = views.map((view) => view.entriesSync(range)[Symbol.iterator]());
  try {
    const heads = iterators.flatMap((rest) => {
      const first = rest.next();
      return first.done === true ? [] : { row: first.value, rest };
    });
    while (heads.length > 0) {
      const head = heads.reduce((a, b) => (Buffer.compare(a.row.key, b.row.key) < 0 ? a : b));
      yield head.row;
      const next = head.rest.next();
      if (next.done === true) heads.splice(heads.indexOf(head), 1);
      else head.row = next.value;
    }
  } finally {
    for (const iterator of iterators) iterator.return?.();
  }
}
