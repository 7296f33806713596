/** Takes the store snapshot behind a *pin*, the frozen view of one shard that a backup reads. */

import type { Clock } from "@titan/platform";
import type { ShardPin, ShardToPin } from "@titan/proto";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import type { RequestScope } from "../../model/request-scope.js";
import { replicaOf } from "../../routing/shard-access.js";
import { decodeCommand } from "../../shard/commands/command-codec.js";
import type { OpenShardReplica } from "../../shard/running-replica.js";
import type { Freshness } from "../../shard/shard-replica.js";
import { readShardHead } from "../../shard/state/system-keys.js";
import { lastCommitOf } from "../../shard/state/transaction-records.js";
import type { StoreView } from "../../shard/store/shard-store.js";
import { childrenToMerge, merged } from "./merged-pin.js";
import { shardsChanged } from "./pin-calls.js";

type Replica = Pick<OpenShardReplica, "pin" | "status"> & Partial<OpenShardReplica>;

export interface PinSource {
  readonly self: number;
  readonly clock: Clock;
  readonly replica: (shard: number) => Replica | undefined;
  readonly map: () => Pick<ClusterMap, "shards">;
}

export type PinTarget = Pick<ShardToPin, "shard" | "shardCount" | "merge">;

/** The steps that differ between the kinds of pin. They run on the node that keeps the pin. */
export interface PinSteps {
  /** Whether an earlier pin of the same backup and shard serves instead of a new one. */
  canReuse(pin: ShardPin): boolean;
  take(source: PinSource, scope: RequestScope): Promise<ShardSnapshot>;
  /** The fields that only this kind sets. @throws KvError if the snapshot cannot be used */
  describe(snapshot: ShardSnapshot): Partial<ShardPin> & { endToken?: bigint | undefined };
}

export type PinView = Pick<StoreView, "entriesSync" | "isOpen" | "release">;

export interface ShardSnapshot {
  readonly view: PinView;
  /**
   * Set if the view comes from a single replica. `store.view` also includes the shard's internal
   * records.
   */
  readonly store?: { readonly view: StoreView; readonly committedAtPin: number } | undefined;
  readonly revision: number;
  readonly lastCommit: number;
  readonly keys: number;
  /** The shard's clock when it was pinned. */
  readonly nowMs: number;
  /** The time of the last command, which decides what has expired. */
  readonly logMs: number;
  /**
   * The token at which the shard's own range ends. It is set only if the shard was ever sealed for
   * a split.
   */
  readonly end?: bigint | undefined;
  /** Set if the view also covers shards that were split off: the revision of the first such split. */
  readonly splitRevision?: number;
  /**
   * Returns false if the log shows that no cut was taken at a revision. Merged snapshots and those
   * of a cut do not have it.
   */
  readonly mayBeCut?: (revision: number) => boolean;
  readonly latestChange?: ShardPin["latestChange"];
}

/** @throws KvError those of a read; `CLUSTER_STATE` if the shard has split and cannot be merged */
export async function pinShard(
  source: PinSource,
  wanted: PinTarget,
  freshness: Freshness,
  scope: RequestScope,
): Promise<ShardSnapshot> {
  const { shard, shardCount = 1 } = wanted;
  const replica = replicaOf(source, shard);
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
    const newer = childrenToMerge(source.map(), wanted, layout.generation);
    for (const [child, firstRevision] of newer) {
      const snapshot = await pinShard(source, { ...wanted, shard: child }, freshness, scope);
      children.push(snapshot);
      // A replica that is still waiting for its data must not be mistaken for an empty shard.
      if (snapshot.revision < firstRevision) throw shardsChanged();
    }
    return merged([own, ...children], Math.min(...newer.values()));
  } catch (error) {
    for (const one of [{ view }, ...children]) one.view.release();
    throw error;
  }
}
