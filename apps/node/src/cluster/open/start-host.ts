/** Starts the Raft host, and reacts to its failures. */

import { type HostObserver, type LogWrite, nodeHostPorts, RaftHost } from "@titan/raft";
import { started } from "../../model/kv/kv-error.js";
import { type Logger, loggerOf } from "../../model/logger.js";
import { META_GROUP, shardOfGroup } from "../../model/map/cluster-map.js";
import { forkedMap } from "../../model/map/map-source.js";
import { isDiskError } from "../../model/node-error.js";
import { raftTicksOf } from "../../model/settings/timing-settings.js";
import type { Network } from "./open-network.js";
import type { Storage } from "./open-storage.js";
import type { ClusterSetup } from "./setup.js";

const META_STOPPED = "a disk error stopped the group that stores the cluster map";
/** How much later a follower outside the fastest majority may receive a write. */
const MINORITY_APPEND_DELAY_MS = 20;
const LATE_MS = 1_000;

export async function startHost(
  { settings, member, data, log, logger, monitoring, failure }: ClusterSetup,
  { calls: { transport }, replicas, forks, map, condition, latestSync }: Network & Storage,
  onFreeBytes: (bytes: number) => void,
): Promise<RaftHost> {
  const { directory } = data;
  const { fileSystem } = data.ports;
  let host: RaftHost | undefined;
  /**
   * Stops serving data after the cluster map has forked. Keyspaces, shards and users in this node's
   * map could then be mistaken for different ones in the cluster's.
   */
  const quarantine = (running: RaftHost): void => {
    map.isForked = true;
    failure.quarantine(forkedMap());
    void running.resign(0);
  };
  const freeBytes = async (): Promise<number> => {
    const bytes = await fileSystem.freeBytes(directory.path);
    onFreeBytes(bytes);
    return bytes;
  };
  const handlers = {
    onStall: (lateMs: number) => condition.starvation.notePause(lateMs),
    onWrite: ({ isSynced, ms }: LogWrite) => {
      if (isSynced) latestSync.ms = ms;
    },
    onLogFailed: (error: unknown) => failure.fail(error),
    onGroupFailed: (group: number, error: unknown) => {
      const isNewFork = forks.noteFailure(group, error);
      if (isNewFork && group === META_GROUP) quarantine(started(host));
      failure.failBy(error);
      if (failure.hasFailed || !isDiskError(error)) return;
      // Many components reference the meta group, so only a restart can reopen it.
      if (group === META_GROUP) failure.fail(error, META_STOPPED);
      else replicas.reopen(shardOfGroup(group));
    },
  };
  try {
    host = await RaftHost.start(
      {
        nodeId: member.number,
        log,
        transport,
        ports: nodeHostPorts(),
        freeBytes,
        snapshots: { fileSystem, directory: directory.snapshotPath },
      },
      {
        ...raftTicksOf(settings),
        minorityAppendDelayMs: MINORITY_APPEND_DELAY_MS,
        leaderLease: settings.leaderLease,
        minFreeBytes: settings.minFreeBytes,
        observer: hostObserver(loggerOf(logger, "raft"), handlers, monitoring?.raft),
      },
    );
  } catch (error) {
    await transport.close().catch(() => undefined);
    throw error;
  }
  if (forks.has(META_GROUP)) quarantine(host);
  return host;
}

/** Logs the events of Raft. */
function hostObserver(
  logger: Logger,
  handlers: Required<Pick<HostObserver, "onLogFailed" | "onGroupFailed" | "onStall" | "onWrite">>,
  metrics: HostObserver = {},
): HostObserver {
  return {
    ...metrics,
    onGroupEvent: (group, event) => {
      metrics.onGroupEvent?.(group, event);
      logger.debug({ ...nameOf(group), event }, "Raft event");
    },
    onWrite: (write) => {
      metrics.onWrite?.(write);
      handlers.onWrite(write);
    },
    onCompacted: (group, index) => logger.debug({ ...nameOf(group), index }, "log compacted"),
    onLogFailed: (error) => handlers.onLogFailed(error),
    onGroupFailed: (group, error) => {
      logger.error(
        { ...nameOf(group), error },
        "a replica has stopped on this node, and the others continue without it; see @titan/raft/docs/raft/operations.md",
      );
      handlers.onGroupFailed(group, error);
    },
    onSpace: (isShort) => {
      if (isShort)
        logger.error(
          {},
          "the disk is nearly full: this node gives up leadership until space is freed",
        );
      else logger.info({}, "the disk has enough free space again");
    },
    onDescriptors: (isShort) => {
      if (isShort)
        logger.error({}, "out of file descriptors: raise the open file limit (ulimit -n)");
      else logger.info({}, "file descriptors are available again");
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
      handlers.onStall(lateMs);
      if (lateMs >= LATE_MS) logger.warn({ lateMs: Math.round(lateMs) }, "this process was paused");
    },
    onSnapshotFailed: (group, error) => {
      metrics.onSnapshotFailed?.(group, error);
      logger.warn({ ...nameOf(group), error }, "could not create or send a snapshot; retrying");
    },
  };
}

function nameOf(group: number): object {
  return group === META_GROUP ? { group: "meta" } : { shard: shardOfGroup(group) };
}
