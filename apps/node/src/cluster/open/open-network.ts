/** Starts the components for peer connections, discovery, the cluster map and the cluster clock. */

import type { RaftHost } from "@titan/raft";
import { loggerOf, loggingAs } from "../../model/logger.js";
import { META_GROUP } from "../../model/map/cluster-map.js";
import { MapSource } from "../../model/map/map-source.js";
import type { Settings } from "../../model/settings/settings.js";
import { askTimeoutOf, probeTimingOf } from "../../model/settings/timing-settings.js";
import { ClusterClock } from "../../model/time/cluster-clock.js";
import { WallClocks } from "../../model/time/wall-clocks.js";
import { openPeers } from "../../peer/open-peers.js";
import type { PeerNetwork } from "../../peer/peer-network.js";
import { RefusedPeers } from "../../peer/refused-peers.js";
import type { Cluster } from "../admin/cluster.js";
import { FailureDetector } from "../control/gossip/failure-detector.js";
import { restPolicy } from "../control/large-cluster.js";
import { NodeCondition } from "../control/node-condition.js";
import { Forks } from "../integrity/forks.js";
import { PeerAddresses } from "../join/peer-addresses.js";
import { PeerFinder } from "../join/peer-finder.js";
import type { ClusterSetup } from "./setup.js";

export interface Network
  extends Pick<
    Cluster,
    | "self"
    | "calls"
    | "clock"
    | "clusterClock"
    | "wallClocks"
    | "detector"
    | "addresses"
    | "condition"
  > {
  readonly map: MapSource;
  readonly forks: Forks;
  readonly finder: PeerFinder;
  readonly refusedPeers: RefusedPeers;
  /** How long the latest sync of the Raft log took. */
  readonly latestSync: { ms: number };
  readonly placement: Settings["leaderPlacement"];
}

interface RaftState {
  readonly groups: RaftHost["groups"];
  /** Whether the meta group has a leader. */
  readonly hasLeader: () => boolean;
}

export async function openNetwork(
  setup: ClusterSetup,
  { groups, hasLeader }: RaftState,
): Promise<Network> {
  const clusterClock = await openClock(setup);
  const { settings, data, logger, dialer } = setup;
  const { clock, random } = data.ports;
  const self = setup.member.number;
  const map = new MapSource(setup.map);
  const refusedPeers = new RefusedPeers(clock);
  const calls: PeerNetwork = openPeers({
    ...setup,
    map,
    refusedPeers,
    ports: data.ports,
    monitor: setup.monitoring?.calls,
    restMs: restPolicy({ map, groups, isAwaiting: (peer) => calls.isAwaiting(peer) }),
  });
  const addresses = new PeerAddresses({ ...setup.self, number: self }, calls.transport, logger);
  addresses.take(map.current);
  map.onChange((next) => addresses.take(next));
  const seeds = [...settings.join, ...settings.peers.map(({ grpcAddr }) => grpcAddr)];
  const search = { self: setup.self, number: self, seeds };
  const finder: PeerFinder = new PeerFinder({
    onLeft: setup.onLeft,
    ...search,
    hasLeader,
    map,
    addresses,
    dialer,
    clock,
    logger,
  });
  const wallClocks = new WallClocks(logger);
  const probing = loggingAs("peer", { self, map, calls, clock, random, logger });
  const leadsAllShards = (): boolean =>
    groups().filter(({ id, role }) => id !== META_GROUP && role === "leader").length >=
    map.current.shards.length;
  const onLinksJudged = (): void => condition.update();
  const detector = new FailureDetector(
    { ...probing, lateMs: settings.electionTimeout / 2, leadsAllShards, onLinksJudged },
    probeTimingOf(settings),
  );
  const condition: NodeCondition = new NodeCondition(clock, detector.remoteness);
  const placement = settings.leaderPlacement;
  const forks = new Forks(data.directory, map, loggerOf(logger, "integrity"));
  const shared = { self, placement, map, forks, calls, clock, clusterClock, wallClocks, detector };
  return { ...shared, addresses, finder, refusedPeers, condition, latestSync: { ms: 0 } };
}

async function openClock({ settings, data, logger }: ClusterSetup): Promise<ClusterClock> {
  const { directory, ports } = data;
  return new ClusterClock({
    clock: ports.clock,
    machine: ports.machineTime,
    kept: await directory.readClock(),
    maxRoundTripMs: askTimeoutOf(settings.electionTimeout),
    trustsWallClock: settings.trustClock,
    keep: (reading) =>
      directory.writeClock(reading).catch((error: unknown) => {
        // A warning is enough. The file only helps to measure how long this node was stopped, and
        // other nodes know that too.
        logger.warn({ error }, "the cluster's time could not be saved in the data directory");
      }),
  });
}
