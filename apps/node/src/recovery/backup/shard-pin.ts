/**
 * The snapshot behind one pin.
 *
 * A client of an earlier release copies as many shards as its map had, even if one has split since.
 * Its pin of that shard is *merged*: it also covers the local replicas of the newer shards.
 */

import type { ShardPin, ShardToPin } from "@titan/proto";
import { decode, struct, text } from "../../model/layout.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import type { RequestScope } from "../../model/request-scope.js";
import { noReplica } from "../../routing/shard-access.js";
import { decodeCommand } from "../../shard/commands/command-codec.js";
import { SHARD_CUT } from "../../shard/cut/cut-types.js";
import type { OpenShardReplica } from "../../shard/running-replica.js";
import type { Freshness } from "../../shard/shard-replica.js";
import { readShardHead } from "../../shard/state/system-keys.js";
import { lastCommitOf } from "../../shard/state/transaction-records.js";
import type { KeyRange, StoreView } from "../../shard/store/shard-store.js";
import { mergeCommits, shardsChanged } from "./gated/backup-gates.js";

/** The `mark` of a `ShardToPin`. */
export const MARK_TO_PIN = struct({ cut: text, part: SHARD_CUT });

type Replica = Pick<OpenShardReplica, "pin" | "status"> & Partial<OpenShardReplica>;

export interface PinSource {
  readonly replica: (shard: number) => Replica | undefined;
  readonly map: () => Pick<ClusterMap, "shards">;
}

export type PinView = Pick<StoreView, "entriesSync" | "isOpen" | "release">;

export interface ShardSnapshot {
  readonly view: PinView;
  /** Set if the view is that of one replica. This one includes the shard's own records. */
  readonly store?: { readonly view: StoreView; readonly committedAtPin: number } | undefined;
  readonly revision: number;
  readonly lastCommit: number;
  readonly keys: number;
  /** The shard's clock when it was pinned. */
  readonly nowMs: number;
  /** The time of the last command, which decides what has expired. */
  readonly logMs: number;
  /** Where the shard's own range ends, if it was ever sealed. */
  readonly end: bigint | undefined;
  /** Set if it is merged: from this revision on, its shards count separately. */
  readonly splitRevision?: number;
  /** False if the log shows that no cut was taken at a revision. Absent if merged or of a cut. */
  readonly mayBeCut?: (revision: number) => boolean;
  readonly ofCut?: Pick<ShardPin, "cut" | "latestChange" | "unrecorded">;
}

/** Claims this node's view of a cut. @throws KvError those of a claim */
export async function pinMark(
  source: PinSource,
  mark: Uint8Array,
  scope: RequestScope,
): Promise<ShardSnapshot> {
  const { cut, part } = decode(MARK_TO_PIN, mark);
  const { shard, revision, nowMs: logMs } = part;
  const replica = source.replica(shard);
  if (replica?.cuts === undefined) throw noReplica(shard);
  const { keys } = replica.status();
  const view = await replica.cuts.claim(part, scope);
  const { nowMs, latestChange } = replica.cuts.describe(part);
  // With `unrecorded`, a client of release 0.2.0 starts over instead of resuming with gates.
  const ofCut = { cut, latestChange, unrecorded: true };
  return { view, revision, lastCommit: 0, keys, nowMs, logMs, end: undefined, ofCut };
}

/** @throws KvError those of a read; `CLUSTER_STATE` if the shard has split and cannot be merged */
export async function pinShard(
  source: PinSource,
  wanted: ShardToPin,
  freshness: Freshness,
  scope: RequestScope,
): Promise<ShardSnapshot> {
  const { shard, shardCount = 1 } = wanted;
  const replica = source.replica(shard);
  if (replica === undefined) throw noReplica(shard);
  const { view, nowMs, layout } = await replica.pin(freshness, scope);
  const children: ShardSnapshot[] = [];
  try {
    const head = readShardHead(view);
    const { keys, commitIndex } = replica.status();
    const own: ShardSnapshot = {
      view,
      store: { view, committedAtPin: commitIndex },
      revision: head.index + (head.revisionOffset ?? 0),
      lastCommit: lastCommitOf(view),
      keys,
      nowMs: Math.max(nowMs, head.nowMs),
      logMs: head.nowMs,
      end: layout?.end,
      mayBeCut(revision) {
        const index = revision - (head.revisionOffset ?? 0);
        const [last] = replica.loggedCommands?.(index) ?? [];
        return !last || (last.index === index && decodeCommand(last.data).body.type === "mark");
      },
    };
    if (layout === undefined || layout.generation < shardCount) return own;
    if (wanted.merge !== true) throw shardsChanged();
    const map = source.map();
    const newer = layoutOf(map)
      .childrenOf(shard)
      .filter((child) => child >= shardCount && child <= layout.generation);
    if (newer.at(-1) !== layout.generation) throw shardsChanged();
    const startOf = (child: number): number => map.shards[child]?.origin?.revision ?? 0;
    for (const child of newer) {
      const snapshot = await pinShard(source, { ...wanted, shard: child }, freshness, scope);
      children.push(snapshot);
      // A replica that waits for its data must not pass for an empty shard.
      if (snapshot.revision < startOf(child)) throw shardsChanged();
    }
    return merged(own, children, Math.min(...newer.map(startOf)));
  } catch (error) {
    for (const one of [{ view }, ...children]) one.view.release();
    throw error;
  }
}

function merged(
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
