/** The dependencies that the components of quorum replication share. `Quorum` assembles them. */

import type { Random } from "@titan/platform";
import type { KvError } from "../../model/kv/kv-error.js";
import type { ClusterTime } from "../../model/time/cluster-clock.js";
import type { Epochs, EpochsDeps } from "./epochs.js";
import type { LocalReplica } from "./local-replica.js";
import type { Placement } from "./placement.js";
import type { QuorumStats } from "./quorum-stats.js";
import type { RecordStore } from "./record-store.js";
import type { ReplicaCalls } from "./replica-calls.js";
import type { Salvage } from "./salvage.js";
import type { QuorumEngine } from "./synced-store.js";
import type { ReserveQuota } from "./write-quota.js";

export interface QuorumDeps extends EpochsDeps {
  readonly random: Random;
  readonly clusterClock: Pick<ClusterTime, "nowMs" | "isGuess" | "expiry">;
  readonly settings: {
    readonly maxSiblings: number;
    readonly maxHintBytes: number;
    readonly maxResponseBytes: number;
    readonly requestTimeout: number;
    readonly heartbeatInterval: number;
  };
  readonly openEngine: (onIndexDamage: () => void) => Promise<QuorumEngine>;
  readonly onWriteFailed: (error: unknown) => void;
  /** See `RaftHost.watchWrite`. */
  readonly watchWrite?: (write: Promise<unknown>) => void;
  /** Whether this node has been unable to write for several seconds. @default false */
  readonly isBlocked?: () => boolean;
  /** Counts a coordinated request toward the shard's load, since clients prefer its leader. */
  readonly onRequest?: (shard: number) => void;
  /** Runs before a put, on the replica that coordinates it. @throws KvError to refuse the put */
  readonly admit?: (storeKey: Uint8Array, growth: { keys: number; bytes: number }) => void;
  readonly reserveQuota?: ReserveQuota;
  /** Returns an error if this node has no room for `bytes` more bytes. */
  readonly refusal?: (bytes: number) => KvError | undefined;
}

export interface LocalParts extends QuorumDeps {
  readonly store: RecordStore;
  readonly placement: Placement;
  readonly epochs: Epochs;
  readonly salvage: Salvage;
  readonly stats: QuorumStats;
}

export interface QuorumParts extends LocalParts {
  readonly local: LocalReplica;
  readonly peers: ReplicaCalls;
}
