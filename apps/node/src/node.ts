/** The composition root: makes every part of a node, in order, and takes them down again. */

import { AccessControl } from "./access/access-control.js";
import { type ClusterDialer, createDialer } from "./cluster/join/cluster-dialer.js";
import { enterCluster, knowSelf } from "./cluster/join/enter-cluster.js";
import { callerFromFormerCluster } from "./cluster/join/former-cluster.js";
import type { NodeDirectory } from "./cluster/join/node-identity.js";
import { usualKeyMemory } from "./cluster/key-memory.js";
import { openCluster } from "./cluster/open-cluster.js";
import { type NodeData, openData } from "./cluster/open-data.js";
import { readClockFile } from "./cluster/time/clock-file.js";
import { withLogSync } from "./cluster/wal-sync.js";
import { withReachableAddress } from "./config/reachable-address.js";
import type { Settings } from "./config/settings.js";
import { raftTicksOf } from "./config/timing-settings.js";
import { type GrpcFrontEnd, openGrpcFrontEnd } from "./grpc-front-end.js";
import type { Logger } from "./logger.js";
import { maxEntryBytes } from "./message-sizes.js";
import { serveLogLevels } from "./monitoring/log-level-service.js";
import { type ComponentLogger, loggingAs } from "./monitoring/log-levels.js";
import { openMonitoring } from "./monitoring/monitoring.js";
import { toNodeError } from "./open-failure.js";
import { RunningNode } from "./running-node.js";
import { StoreFailure } from "./store-failure.js";
import type { StorePorts } from "./store-ports.js";
import { openTls } from "./tls/node-tls.js";
import { VERSION } from "./version.js";
import { holdProcess } from "./waiting.js";
import { whenReady } from "./when-ready.js";

/** What a node asks of the outside world. */
export interface NodeDeps {
  readonly ports: StorePorts;
  readonly logger: ComponentLogger;
  /** Ends a start that waits for other nodes. */
  readonly signal: AbortSignal;
  /** @default over gRPC */
  readonly dialer?: ClusterDialer;
}

/** What was opened so far, in the order in which it is closed. */
class Opened {
  readonly #closers: (() => Promise<unknown>)[] = [];

  add(close: () => Promise<unknown>): void {
    this.#closers.unshift(close);
  }

  /** For a start that failed: why it failed is what counts. */
  async close(): Promise<void> {
    for (const close of this.#closers) await close().catch(() => undefined);
  }
}

/**
 * Makes the node part of a cluster, and serves.
 * @throws NodeError
 */
export async function runNode(settings: Settings, deps: NodeDeps): Promise<RunningNode> {
  const opened = new Opened();
  try {
    return await holdProcess(start(settings, deps, opened));
  } catch (error) {
    await holdProcess(opened.close());
    throw toNodeError(error, settings.dataDir) ?? error;
  }
}

async function start(given: Settings, deps: NodeDeps, opened: Opened): Promise<RunningNode> {
  const { logger, signal } = deps;
  const local = await openLocalParts(given, deps, opened);
  const { cluster, sync } = await joinCluster(local, deps, opened);
  const { settings, data, front, failure, tls, monitoring } = local;
  const { path: dataDir, ports } = data;
  const { clock } = ports;
  front.open(cluster);
  monitoring?.watch({ cluster, freeBytes: () => ports.fileSystem.freeBytes(dataDir) });
  const closeLog = async (): Promise<void> => {
    tls?.close();
    try {
      await sync.close();
      await data.close();
    } finally {
      await monitoring?.close();
    }
  };
  const node = new RunningNode({
    settings,
    logger,
    clock,
    cluster,
    front,
    failure,
    closeLog,
    httpAddress: monitoring?.httpAddress,
  });
  // It may lead by now: one that is told to stop from here on ends as one that has served.
  opened.add(() => node.close());
  await whenReady(cluster, clock, signal);
  front.health.set("serving");
  const addresses = { address: front.server.address, raft: front.raftPort.address };
  const { clusterId } = cluster.map.current;
  logger.info(
    {
      ...addresses,
      nodeId: node.nodeId,
      dataDir,
      sync: settings.sync,
      clusterId,
      version: VERSION,
    },
    "serving",
  );
  return node;
}

type LocalParts = Awaited<ReturnType<typeof openLocalParts>>;

/** Opens what needs no other node: certificates, the data directory and the ports. */
async function openLocalParts(given: Settings, deps: NodeDeps, opened: Opened) {
  const { logger } = deps;
  const { clock, random } = deps.ports;
  const tls = await openTls(given, { clock, logger: logger.of("tls") });
  opened.add(async () => tls?.close());
  const monitoring = await openMonitoring(given, { clock, logger, tls });
  opened.add(async () => monitoring?.close());
  const { dialer = createDialer(tls) } = deps;
  const data = await openData(given, maxEntryBytes(given), loggingAs("store", deps));
  opened.add(() => data.close());
  const { path: dataDir, directory, log, ports } = data;
  // Read once more: only now nobody else writes there.
  const found = await directory.read();
  if (found?.member === undefined) directory.assertUnused(log.groupIds());
  const identity = await knowSelf(directory, found, given.nodeId, random);
  const others = await directory.addressesOfOthers(identity);
  const settings = await withReachableAddress({ ...given, dataDir }, others);
  const failure = new StoreFailure(logger);
  const access = await AccessControl.load(settings, { clock, logger, tls, directory });
  const front = await openGrpcFrontEnd(settings, {
    access,
    ports,
    logger,
    failure,
    identity,
    dialer,
    tls,
    monitor: monitoring?.calls,
  });
  opened.add(() => front.server.close(0));
  opened.add(() => front.raftPort.release());
  const { self } = front;
  const isAlone = others.length + given.join.length === 0 && given.peers.length <= 1;
  tls?.checkAdvertised([self.grpcAddr, self.raftAddr], isAlone);
  monitoring?.watch({ nodeId: self.id, failure, health: front.health, log });
  return { settings, data, identity, front, failure, access, dialer, tls, monitoring };
}

/** Founds, joins or rejoins the cluster, and starts the Raft groups. */
async function joinCluster(local: LocalParts, { logger, signal }: NodeDeps, opened: Opened) {
  const { settings, data, identity, front, failure, access, dialer, tls, monitoring } = local;
  const { directory, log, ports } = data;
  const { clock, random } = ports;
  const { self } = front;
  const outside = { dialer, tls, clock, random, logger: logger.of("cluster"), signal };
  const formerCaller = () => callerFromFormerCluster(front.raftPort, outside);
  const entryDeps = {
    self,
    shape: settings,
    ...outside,
    dialer: access.joining(dialer),
    formerCaller,
  };
  const entered = await enterCluster(directory, identity, settings, entryDeps);
  const sync = withLogSync(
    data.logs,
    { mode: settings.sync, intervalMs: settings.syncInterval },
    { clock, onFailed: (error) => failure.fail(error) },
  );
  opened.add(() => sync.close());
  const cluster = await openCluster(
    {
      self,
      directory,
      ...entered,
      log: sync.logs,
      syncLog: async () => (settings.sync === "always" ? undefined : log.sync()),
      maxEntryBytes: maxEntryBytes(settings),
      clockReading: await readClockFile(ports.fileSystem, directory.path),
      listen: front.raftPort,
      ...clusterSettings(settings, data),
    },
    {
      ports,
      logger: outside.logger,
      monitoring,
      dialer,
      tls,
      onParts: (parts) => {
        serveLogLevels(parts.calls, logger.levels);
        front.serveParts(parts);
      },
      failure,
      onLeft: leaveOnce(directory, front, logger),
    },
  );
  opened.add(() => cluster.close());
  return { cluster, sync };
}

function clusterSettings(settings: Settings, { shard, keys }: NodeData) {
  return {
    shard,
    keys,
    electionMs: settings.electionTimeout,
    seeds: [...settings.join, ...settings.peers.map(({ grpcAddr }) => grpcAddr)],
    replaceAfterMs: settings.replaceAfter,
    auditEveryMs: settings.auditInterval,
    longestCallMs: settings.requestTimeout,
    maxKeyMemory: settings.maxKeyMemory ?? usualKeyMemory(),
    host: {
      ...raftTicksOf(settings),
      leaderLease: settings.leaderLease,
      minFreeBytes: settings.minFreeBytes,
    },
  };
}

/** Notes that the node has left before it ends: else it would have to be told again at its next start. */
function leaveOnce(directory: NodeDirectory, front: GrpcFrontEnd, logger: Logger): () => void {
  let leaving: Promise<void> | undefined;
  return () => {
    leaving ??= directory
      .writeLeft()
      .catch((error: unknown) => logger.warn({ error }, "that it has left could not be noted"))
      .finally(() => front.leave());
  };
}
