/**
 * Makes a node a member of a cluster. After that, its data directory overrides the command line.
 */

import { randomHex, unlessAborted } from "@titan/platform";
import { type ClusterMap, NO_CLAIM, presentNodes } from "../../model/map/cluster-map.js";
import { isBelowLowestLevel } from "../../model/map/feature-level.js";
import type { Self } from "../../model/map/genesis.js";
import { NodeError } from "../../model/node-error.js";
import type { Settings } from "../../model/settings/settings.js";
import { firstMap } from "./first-map.js";
import type { StoredClaim } from "./identity-claim.js";
import { type MembershipDeps, refused, stopped } from "./membership.js";
import type { Membership, NodeDirectory, NodeIdentity } from "./node-identity.js";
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
    if (await directory.has("second-cluster")) throw inSecondCluster(directory.path);
    const map = await directory.readMap();
    if (map !== undefined) {
      if (settings.autoJoin) await recordDeparture(directory, map, deps.self);
      const own = map.nodes.find(({ number }) => number === member.number);
      if (own?.state === "left") throw hasLeft(identity.nodeId, member.clusterId);
      directory.assertMemberOf(map, identity);
      if (!settings.autoJoin) reportUnknownPeers(map, settings, deps);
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
  const hasLeftOne = settings.autoJoin && (await directory.has("join-only"));
  const search = firstMap(settings, hasLeftOne, deps);
  const map = await unlessAborted(search, deps.signal, stopped).finally(() => deps.founding.end());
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

function inSecondCluster(path: string): NodeError {
  return refused(
    `data directory ${path} belongs to a second cluster, which was created in the place of an existing one. To return ` +
      "to the first cluster, start with an empty --data-dir: with --auto-join that is all, otherwise remove the lost " +
      "member there (titan leave) and use --join. To keep this data, delete the file second-cluster in the directory",
  );
}
