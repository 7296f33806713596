/** Logs the events of Raft and its transport. */

import type { Clock } from "@titan/platform";
import type { HostObserver } from "@titan/raft";
import type { TcpFault, TcpTransportObserver } from "@titan/raft/transport";
import type { Logger } from "../../model/logger.js";
import { META_GROUP, shardOfGroup } from "../../model/map/cluster-map.js";

const QUIET_MS = 10_000;
/** Peers cause these faults just by coming and going. */
const ORDINARY: ReadonlySet<TcpFault> = new Set([
  "cut-short",
  "displaced",
  "handshake-timeout",
  "peer-silent",
  "stream-limit",
  "queue-full",
]);
const LATE_MS = 1_000;

export function hostObserver(
  logger: Logger,
  told: Required<Pick<HostObserver, "onLogFailed" | "onGroupFailed">>,
  metrics: HostObserver = {},
): HostObserver {
  return {
    ...metrics,
    onGroupEvent: (group, event) => {
      metrics.onGroupEvent?.(group, event);
      logger.debug({ ...nameOf(group), event }, "Raft event");
    },
    onCompacted: (group, index) => logger.debug({ ...nameOf(group), index }, "log compacted"),
    onLogFailed: (error) => told.onLogFailed(error),
    onGroupFailed: (group, error) => {
      logger.error(
        { ...nameOf(group), error },
        "a replica has stopped on this node, and the others continue without it; see docs/raft/operations.md",
      );
      told.onGroupFailed(group, error);
    },
    onSpace: (isShort) => {
      if (isShort)
        logger.error(
          {},
          "the disk is nearly full: this node gives up leadership until space is freed",
        );
      else logger.info({}, "the disk has enough free space again");
    },
    onDiskStall: (isStalled) => {
      if (isStalled)
        logger.warn(
          {},
          "the disk is not responding: this node gives up leadership until it recovers",
        );
      else logger.info({}, "the disk is responding again");
    },
    onStall: (lateMs) => {
      if (lateMs >= LATE_MS) logger.warn({ lateMs: Math.round(lateMs) }, "this process was paused");
    },
    onSnapshotFailed: (group, error) => {
      metrics.onSnapshotFailed?.(group, error);
      logger.warn({ ...nameOf(group), error }, "could not create or send a snapshot; retrying");
    },
  };
}

/** Anybody who reaches the port can cause faults, so each kind is logged only now and then. */
export function transportObserver(
  logger: Logger,
  clock: Clock,
  onOtherCluster: (dialled: number | undefined) => void,
): TcpTransportObserver {
  const toldMs = new Map<TcpFault, number>();
  return {
    onFault: (fault, detail) => {
      if (fault === "wrong-cluster") onOtherCluster(detail.peer);
      const nowMs = clock.monotonicMs();
      if (nowMs - (toldMs.get(fault) ?? -Infinity) < QUIET_MS) return;
      toldMs.set(fault, nowMs);
      const fields = { fault, ...detail };
      if (fault === "wrong-cluster") {
        logger.error(
          fields,
          "a node of another cluster was refused: two clusters were created, or an address is wrong",
        );
      } else if (fault === "wrong-node") {
        logger.error(fields, "the node at an address does not match the cluster map");
      } else if (ORDINARY.has(fault)) logger.debug(fields, "a peer connection closed");
      else logger.warn(fields, "refused a connection that is not from a node of this cluster");
    },
  };
}

function nameOf(group: number): object {
  return group === META_GROUP ? { group: "meta" } : { shard: shardOfGroup(group) };
}
