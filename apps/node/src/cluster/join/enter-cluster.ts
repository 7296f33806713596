/**
 * Makes a node a member of a cluster. After that, its data directory overrides the command line.
 */

import { onTimeoutOrAbort, randomHex, unlessAborted } from "@titan/platform";
import { TcpTransport } from "@titan/raft/transport";
import { type ClusterMap, NO_CLAIM, presentNodes } from "../../model/map/cluster-map.js";
import { isBelowLowestLevel } from "../../model/map/feature-level.js";
import type { Self } from "../../model/map/genesis.js";
import { NodeError } from "../../model/node-error.js";
import type { Settings } from "../../model/settings/settings.js";
import type { NodeTls } from "../../security/tls/node-tls.js";
import { autoJoin } from "./auto-join.js";
import type { StoredClaim } from "./identity-claim.js";
import {
  bootstrapAlone,
  bootstrapWithPeers,
  joinCluster,
  type MembershipDeps,
  refused,
  stopped,
} from "./membership.js";
import type { Membership, NodeDirectory, NodeIdentity } from "./node-identity.js";
import { isLoopback, type ReservedPort } from "./reserved-port.js";
import { confirmSoleHolder } from "./sole-holder.js";

const TOKEN_DIGITS = 32;
const ID_DIGITS = 8;

/**
 * Returns the node's identity, which is generated and stored at its first start.
 * @throws NodeError `NODE_CONFIG_INVALID`, and as `NodeDirectory.read`
 */
export async function loadIdentity(
  directory: NodeDirectory,
  found: NodeIdentity | undefined,
  nodeId: string | undefined,
  random: MembershipDeps["random"],
): Promise<NodeIdentity> {
  const isSame = found !== undefined && (nodeId === undefined || nodeId === found.nodeId);
  if (isSame) return found;
  if (found?.member !== undefined) {
    throw new NodeError(
      "NODE_CONFIG_INVALID",
      `the data in ${directory.path} belongs to node "${found.nodeId}", not "${nodeId ?? ""}": ` +
        "use that --node-id, omit the flag, or choose another --data-dir",
    );
  }
  const drawn: NodeIdentity = {
    nodeId: nodeId ?? `node-${randomHex(random, ID_DIGITS)}`,
    joinToken: randomHex(random, TOKEN_DIGITS),
    member: undefined,
  };
  await directory.write(drawn);
  return drawn;
}

interface Entered {
  readonly member: Membership;
  readonly map: ClusterMap;
  readonly holding: StoredClaim;
}

/**
 * @returns the node's membership, which is on disk by then, and the newest map that it knows
 * @throws NodeError `NODE_CLUSTER_REFUSED`, `NODE_STOPPED`, `NODE_DATA_DAMAGED`
 */
export async function enterCluster(
  directory: NodeDirectory,
  identity: NodeIdentity,
  settings: Settings,
  deps: MembershipDeps,
): Promise<Entered> {
  const entered = await establishMembership(directory, identity, settings, deps);
  // The log is about to receive commands above the level of the saved map, so the map alone would
  // not keep out a release that skips them.
  if (isBelowLowestLevel(entered.map)) await directory.lockOutEarlierReleases();
  return entered;
}

async function establishMembership(
  directory: NodeDirectory,
  identity: NodeIdentity,
  settings: Settings,
  deps: MembershipDeps,
): Promise<Entered> {
  const { member } = identity;
  if (member !== undefined) {
    if (await directory.hasLeft()) {
      const map = (await directory.isForRescue()) ? await directory.readMap() : undefined;
      if (map === undefined) throw hasLeft(identity.nodeId, member.clusterId);
      return { member, map, holding: { claim: undefined, isRestart: false } };
    }
    if (await directory.has("second-cluster")) throw hasWithdrawn(directory.path);
    const map = await directory.readMap();
    if (map !== undefined) {
      if (settings.autoJoin) await recordDeparture(directory, map, deps.self);
      const own = map.nodes.find(({ number }) => number === member.number);
      if (own?.state === "left") throw hasLeft(identity.nodeId, member.clusterId);
      directory.assertMemberOf(map, identity);
      if (!settings.autoJoin) reportUnknownPeers(map, settings, deps);
      reportMissingSeeds(map, settings, deps);
      const seeds = [...settings.join, ...settings.peers.map(({ grpcAddr }) => grpcAddr)];
      const holding = await confirmSoleHolder(directory, map, seeds, deps, settings.peers);
      return { member, map, holding };
    }
    throw new NodeError(
      "NODE_DATA_DAMAGED",
      `data directory ${directory.path}: cluster-map.json is missing; restore it from a copy, or replace the node: ` +
        "remove it from the cluster (titan leave) and start it with an empty --data-dir and --join",
    );
  }
  const map = await unlessAborted(firstMap(directory, settings, deps), deps.signal, stopped);
  if (settings.autoJoin) await recordDeparture(directory, map, deps.self);
  const added = toMember(map, deps.self);
  // The map is written first, so that every member has one.
  await directory.writeMap(map);
  await directory.write({ ...identity, member: added });
  const { clusterId, number } = added;
  const nodes = map.nodes.length;
  deps.logger.info({ clusterId, number, nodes }, "the node is now a member of a cluster");
  return { member: added, map, holding: { claim: NO_CLAIM, isRestart: false } };
}

/**
 * Writes a marker file if the map says that this node has left. The next start can then discard the
 * data and join again.
 */
async function recordDeparture(directory: NodeDirectory, map: ClusterMap, self: Self) {
  const own = map.nodes.find(({ joinToken }) => joinToken === self.joinToken);
  if (own?.state === "left") await directory.writeLeft();
}

/** Warns that `--peers` has no effect on an existing cluster. `PeerFinder` checks `--join`. */
function reportUnknownPeers(
  { clusterId, nodes }: ClusterMap,
  { peers }: Settings,
  { logger }: MembershipDeps,
): void {
  const unknown = peers.filter(({ id }) => !nodes.some((node) => node.id === id));
  if (unknown.length === 0) return;
  const fields = {
    clusterId,
    unknown: unknown.map(({ id }) => id),
    nodes: nodes.map(({ id }) => id),
  };
  const message =
    "--peers lists nodes that are not members of this data directory's cluster. The flag only creates new clusters: start " +
    "those nodes with an empty --data-dir and --join";
  // Log an error if the cluster has one node, because its operator wrongly believes that the data
  // is replicated.
  if (presentNodes({ nodes }).length === 1) logger.error(fields, message);
  else logger.warn(fields, message);
}

function reportMissingSeeds(
  map: ClusterMap,
  { peers, join }: Settings,
  { logger }: MembershipDeps,
): void {
  if (presentNodes(map).length === 1 || join.length > 0 || peers.length > 1) return;
  logger.warn(
    {},
    "this node's settings name no other member, so it would create a second cluster after losing its disk: " +
      "set --join in place of --bootstrap or --peers",
  );
}

async function firstMap(
  directory: NodeDirectory,
  settings: Settings,
  deps: MembershipDeps,
): Promise<ClusterMap> {
  if (settings.autoJoin) return autoJoin(settings, await directory.has("join-only"), deps);
  const { peers, join } = settings;
  if (join.length > 0) return joinCluster(join, deps);
  return peers.length > 1 ? bootstrapWithPeers(peers, deps) : bootstrapAlone(deps);
}

function toMember({ clusterId, nodes }: ClusterMap, { joinToken, id }: Self): Membership {
  const own = nodes.find((node) => node.joinToken === joinToken);
  if (own === undefined) {
    throw refused(`node ${id} is not a member of cluster ${clusterId}`);
  }
  if (own.state === "left") throw hasLeft(id, clusterId);
  return { clusterId, number: own.number };
}

function hasLeft(id: string, clusterId: string): NodeError {
  return refused(
    `node ${id} was removed from cluster ${clusterId}: to rejoin, start it with an empty --data-dir, another ` +
      "--node-id and --join",
  );
}

function hasWithdrawn(path: string): NodeError {
  return refused(
    `data directory ${path} belongs to a second cluster, which was created in the place of an existing one. To return ` +
      "to the first cluster, start with an empty --data-dir: with --auto-join that is all, otherwise remove the lost " +
      "member there (titan leave) and use --join. To keep this data, stop the first cluster or give this node other " +
      "addresses, and delete the file second-cluster in the directory",
  );
}

/**
 * How long to listen for a former cluster. Peers dial a lost node every two seconds, and may take
 * three to notice that it is lost.
 */
const LISTEN_MS = 5_000;
const NO_CLUSTER = "none";

type FormerClusterDeps = Pick<MembershipDeps, "clock" | "random" | "logger" | "signal"> & {
  readonly tls?: NodeTls | undefined;
};

/**
 * Finds out whether this node was in a cluster before its disk was emptied: the other members
 * continue dialling its address, so it listens there for a while.
 * @returns the caller's IP address; undefined if nobody called, and at once on loopback
 */
export async function callerFromFormerCluster(
  port: ReservedPort,
  { clock, random, logger, signal, tls }: FormerClusterDeps,
): Promise<string | undefined> {
  const listen = port.address;
  if (isLoopback(listen)) return undefined;
  logger.info({ listen }, "listening for an existing cluster before creating a new one");
  let end: (caller?: string) => void = () => undefined;
  const heard = new Promise<string | undefined>((resolve) => {
    end = resolve;
  });
  const observer = {
    onFault: (fault: string, { address = "an unknown address" }: { readonly address?: string }) => {
      if (fault === "wrong-cluster") end(address);
    },
  };
  const ports = { clock, random };
  // The port stays bound for the transport that follows this one.
  const listener = { ...port, release: async () => port.accept(undefined) };
  const transport = new TcpTransport(
    { nodeId: 1, cluster: NO_CLUSTER, listen, ports },
    { observer, listener, security: tls?.raftSecurity() },
  );
  const cancel = onTimeoutOrAbort(clock, LISTEN_MS, signal, () => end());
  try {
    await transport.start({
      onFrame: () => undefined,
      onPeerState: () => undefined,
      onStream: () => Promise.reject(new Error("this node is not a member of a cluster")),
    });
    return signal.aborted ? undefined : await heard;
  } finally {
    cancel();
    await transport.close();
  }
}
