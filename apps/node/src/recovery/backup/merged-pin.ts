/**
 * A client of an earlier release copies as many shards as its map had, even if one has split since.
 * Its pin of that shard is *merged*: it also covers the local replicas of the newer shards.
 */

import type { KeyRange } from "../../shard/store/shard-store.js";
import type { PinView, ShardSnapshot } from "./shard-pin.js";

/** Keeps sums of revisions exact. */
const COMMIT_MODULUS = 2 ** 52;

/** The last commit of a pin that covers several shards. It changes with any of theirs. */
export function mergeCommits(commits: readonly number[]): number {
  return commits.reduce(
    (sum, one) => ((sum % COMMIT_MODULUS) + (one % COMMIT_MODULUS)) % COMMIT_MODULUS,
  );
}

export function merged(
  parent: ShardSnapshot,
  children: readonly ShardSnapshot[],
  splitRevision: number,
): ShardSnapshot {
  const all = [parent, ...children];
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
    revision: parent.revision,
    lastCommit: mergeCommits(all.map(({ lastCommit }) => lastCommit)),
    keys: all.reduce((sum, { keys }) => sum + keys, 0),
    nowMs: Math.max(...all.map(({ nowMs }) => nowMs)),
    logMs: Math.min(...all.map(({ logMs }) => logMs)),
    end: undefined,
    splitRevision,
  };
}

/** In ascending order. No key is in two of the views. */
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
