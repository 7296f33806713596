/** Takes the store snapshot behind a *pin*, the frozen view of one shard that a backup reads. */

import type { Clock } from "@titan/platform";
import type { ShardPin, ShardToPin } from "@titan/proto";
import type { RequestScope } from "../../model/request-scope.js";
import { replicaOf } from "../../routing/shard-access.js";
import { decodeCommand } from "../../shard/commands/command-codec.js";
import type { OpenShardReplica } from "../../shard/running-replica.js";
import type { Freshness } from "../../shard/shard-replica.js";
import { readShardHead } from "../../shard/state/system-keys.js";
import { lastCommitOf } from "../../shard/state/transaction-records.js";
import type { StoreView } from "../../shard/store/shard-store.js";
import { shardsChanged } from "./pin-calls.js";

type Replica = Pick<OpenShardReplica, "pin" | "status"> & Partial<OpenShardReplica>;

export interface PinSource {
  readonly self: number;
  readonly clock: Clock;
  readonly replica: (shard: number) => Replica | undefined;
}

export type PinTarget = Pick<ShardToPin, "shard" | "shardCount">;

/** The steps that differ between the kinds of pin. They run on the node that keeps the pin. */
export interface PinSteps {
  /** Whether an earlier pin of the same backup and shard serves instead of a new one. */
  canReuse(pin: ShardPin): boolean;
  take(source: PinSource, scope: RequestScope): Promise<ShardSnapshot>;
  /** The fields that only this kind sets. @throws KvError if the snapshot cannot be used */
  describe(snapshot: ShardSnapshot): Partial<ShardPin> & { endToken?: bigint | undefined };
}

type PinView = Pick<StoreView, "entriesSync" | "isOpen" | "release">;

export interface ShardSnapshot {
  readonly view: PinView;
  /** The store's view, with the shard's internal records. Unset if `view` has an overlay. */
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
  /** Returns false if the log shows that no cut was taken at a revision. Unset for a cut. */
  readonly mayBeCut?: (revision: number) => boolean;
  readonly latestChange?: ShardPin["latestChange"];
}

/** @throws KvError those of a read; `CLUSTER_STATE` if the shard has split since `shardCount` */
export async function pinShard(
  source: PinSource,
  wanted: PinTarget,
  freshness: Freshness,
  scope: RequestScope,
): Promise<ShardSnapshot> {
  const { shard, shardCount = 1 } = wanted;
  const replica = replicaOf(source, shard);
  const { view, nowMs, layout } = await replica.pin(freshness, scope);
  try {
    if (layout !== undefined && layout.generation >= shardCount) throw shardsChanged();
    const head = readShardHead(view);
    const { keys, commitIndex } = replica.status();
    return {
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
  } catch (error) {
    view.release();
    throw error;
  }
}
