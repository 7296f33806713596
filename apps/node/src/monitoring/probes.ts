/**
 * The health probes `/livez`, `/readyz` and `/rolloutz`. They answer from memory, without
 * contacting a peer or the disk.
 */

import type { HotSpot } from "@titan/proto";
import type { RaftWal } from "@titan/raft/wal";
import type { Cluster } from "../cluster/admin/cluster.js";
import type { RolloutGate } from "../cluster/admin/rollout-gate.js";
import type { StoreFailure } from "../cluster/control/store-failure.js";
import { type Founding, IS_EMPTY } from "../cluster/join/founding.js";
import type { CutStats } from "../recovery/cuts/cut-stats.js";
import type { SnapshotLeases } from "../recovery/snapshots/snapshot-leases.js";
import type { NodeTls } from "../security/tls/node-tls.js";
import type { Page } from "./http-port.js";

/**
 * The parts of the node that have been opened so far. All are optional, because the HTTP port
 * starts answering first.
 */
export interface WatchedParts {
  readonly nodeId?: string;
  readonly tls?: NodeTls | undefined;
  readonly failure?: StoreFailure;
  readonly founding?: Pick<Founding, "needsInit">;
  readonly health?: { readonly isServing: boolean };
  readonly freeBytes?: () => Promise<number>;
  readonly server?: {
    readonly connections: Readonly<Record<"open" | "direct" | "accepted", number>>;
  };
  readonly log?: RaftWal;
  readonly cluster?: Cluster;
  readonly leases?: SnapshotLeases;
  readonly cuts?: CutStats;
  /**
   * Returns the time up to which a standby has applied its primary's changes, if that can be read
   * within a second.
   */
  readonly standbyMoment?: () => Promise<number | undefined>;
  readonly hotSpots?: () => Promise<readonly HotSpot[]>;
  readonly gate?: RolloutGate | undefined;
}

export function probePages(parts: () => WatchedParts): ReadonlyMap<string, () => Page> {
  return new Map([
    ["/livez", () => liveness(parts())],
    ["/readyz", () => readiness(parts())],
    ["/rolloutz", () => rolloutReadiness(parts())],
  ]);
}

/**
 * Liveness fails only if a restart would help. It passes while the node is starting or has no
 * majority.
 */
export function liveness({ failure }: WatchedParts): Page {
  return pageOf([["disk", failure?.hasFailed !== true, "an I/O error; check the disk, restart"]]);
}

/**
 * A node is ready if any of its Raft groups has a leader, so that one leaderless shard does not
 * make the node unavailable for all other shards.
 */
export function readiness({ health, cluster, founding }: WatchedParts): Page {
  const whyNot = founding?.needsInit === true ? IS_EMPTY : "the node is starting or stopping";
  const groups = cluster === undefined ? [] : [cluster.meta, ...cluster.replicas.replicas()];
  const hasLeader = groups.some(({ leader }) => leader !== undefined);
  // Quorum keyspaces need no leader, so a node in a minority must stay in the load balancer.
  const needsLeader = cluster?.quorum.isServing !== true;
  return pageOf([
    ["serving", health?.isServing === true, whyNot],
    [
      "leader",
      hasLeader || !needsLeader,
      "the node knows no leader; check that it can reach most other nodes",
    ],
  ]);
}

function rolloutReadiness(parts: WatchedParts): Page {
  const pending = parts.gate ? parts.gate.pending : "the node is not in a cluster; see its log";
  const own = pageOf([["caught-up", pending === undefined, pending ?? ""]]);
  const ready = readiness(parts);
  return { status: Math.max(ready.status, own.status), body: ready.body + own.body };
}

function pageOf(checks: readonly [name: string, isOk: boolean, problem: string][]): Page {
  const lines = checks.map(([name, isOk, problem]) =>
    isOk ? `[+]${name} ok\n` : `[-]${name} failed: ${problem}\n`,
  );
  return { status: checks.every(([, isOk]) => isOk) ? 200 : 503, body: lines.join("") };
}
