/** What the cluster layer needs in order to open. */

import type { GroupLogs, HostObserver } from "@titan/raft";
import type { RaftWal } from "@titan/raft/wal";
import type { PeerMonitor } from "../../model/call-trace.js";
import type { Logger } from "../../model/logger.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import type { Self } from "../../model/map/genesis.js";
import type { MemoryPlan } from "../../model/settings/memory-settings.js";
import type { Settings } from "../../model/settings/settings.js";
import type { StorePorts } from "../../model/store-ports.js";
import type { OpenQuorum } from "../../quorum/open-quorum.js";
import type { DataKeys } from "../../security/encryption/data-keys.js";
import type { SyncableLog } from "../../security/encryption/sealed-log.js";
import type { NodeTls } from "../../security/tls/node-tls.js";
import type { LockWait } from "../../shard/lock-waits.js";
import type { ShardOptions } from "../../shard/shard-options.js";
import type { Cluster } from "../admin/cluster.js";
import type { StoreFailure } from "../control/store-failure.js";
import type { TransactionReporter } from "../control/transaction-report.js";
import type { Forks } from "../integrity/forks.js";
import type { ClusterDialer } from "../join/cluster-dialer.js";
import type { Membership, NodeDirectory } from "../join/node-identity.js";
import type { ReservedPort } from "../join/reserved-port.js";

export interface NodeData {
  readonly path: string;
  readonly directory: NodeDirectory;
  /**
   * The raw Raft log, used only for statistics and syncs. Entries go through `logs`, which encrypts
   * them if there are keys.
   */
  readonly log: RaftWal;
  readonly logs: SyncableLog;
  readonly keys: DataKeys | undefined;
  readonly shard: ShardOptions;
  readonly memory: MemoryPlan;
  /** The file system is bound to this directory, even if another directory later takes its path. */
  readonly ports: StorePorts;
  readonly close: () => Promise<void>;
}

export interface ClusterSetup {
  readonly settings: Settings;
  readonly self: Self;
  readonly member: Membership;
  readonly map: ClusterMap;
  readonly data: NodeData;
  /** The log of all groups, synced as `--sync` says. The caller closes it. */
  readonly log: GroupLogs;
  readonly raftPort: ReservedPort;
  readonly logger: Logger;
  readonly dialer: ClusterDialer;
  readonly tls: NodeTls | undefined;
  readonly monitoring: { readonly calls: PeerMonitor; readonly raft: HostObserver } | undefined;
  readonly failure: StoreFailure;
  /** Registers more handlers for peer calls. It is called before any peer can connect. */
  readonly servePeers: (parts: PeerServices) => void;
  readonly transactionStats: TransactionReporter["stats"];
  readonly onLockWait: (wait: LockWait) => void;
  /** Called when the node has left the cluster permanently. */
  readonly onLeft: () => void;
}

/** The components that exist before the Raft host starts. */
export type PeerServices = Pick<
  Cluster,
  "calls" | "replicas" | "map" | "self" | "clock" | "detector"
> &
  OpenQuorum & {
    readonly forks: Pick<Forks, "has">;
    readonly latestSync: { readonly ms: number };
  };
